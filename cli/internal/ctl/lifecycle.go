package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"lockstep/protocol/admin"
	"lockstep/protocol/perr"
	"lockstep/protocol/wire"
)

func (c *mirrorsCommand) pause(ctx context.Context, w io.Writer, cl *admin.Client) error {
	return c.setPaused(ctx, w, cl, true)
}

func (c *mirrorsCommand) resume(ctx context.Context, w io.Writer, cl *admin.Client) error {
	return c.setPaused(ctx, w, cl, false)
}

// setPaused skips the topics that are stopped or already as requested, so that the command can be repeated.
func (c *mirrorsCommand) setPaused(ctx context.Context, w io.Writer, cl *admin.Client, paused bool) error {
	verb, did, send := "resume", "Resumed", cl.ResumeTopics
	reached := func(t topicInfo) bool { return settled(t, t.DesiredMirrorType) }
	if paused {
		verb, did, send = "pause", "Paused", cl.PauseTopics
		reached = func(t topicInfo) bool { return !t.Reporting }
	}
	topics, err := c.matchingTopics(ctx, cl)
	if err != nil {
		return err
	}
	topics = slices.DeleteFunc(topics, func(t topicInfo) bool { return verbOf(t) != "" })
	active := namesOf(topics)
	results, err := send(ctx, c.Mirror, namesOf(slices.DeleteFunc(topics, func(t topicInfo) bool { return t.Paused == paused })))
	if err != nil {
		return err
	}
	progress := c.progress(w)
	done, err := report(progress, results)
	switch {
	case len(done) > 0:
		fmt.Fprintf(progress, "%s mirroring for topics %s in mirror %s\n", did, bracketed(done), c.Mirror)
	case err == nil:
		fmt.Fprintf(progress, "Nothing to do: mirror %s has no matching topic to %s\n", c.Mirror, verb)
	}
	if err == nil && c.Wait {
		err = c.until(ctx, progress, cl, active, goesOn, reached)
	} else if err == nil && paused {
		err = c.checkUnregistered(ctx, cl, done)
	}
	return c.ended(ctx, w, cl, verb, results, err)
}

// changedMirror is the JSON result of --delete, and of an --alter of settings or patterns.
type changedMirror struct {
	Mirror   string   `json:"mirror"`
	Verb     string   `json:"verb"`
	Stopped  []string `json:"stoppedTopics"`
	Warnings []string `json:"warnings"`
}

func (c *mirrorsCommand) printChanged(w io.Writer, verb string, stopped, warnings []string) error {
	if c.JSON {
		return printJSON(w, changedMirror{c.Mirror, verb, append([]string{}, stopped...), append([]string{}, warnings...)})
	}
	printWarnings(w, warnings)
	return nil
}

// deleteMirror withdraws the mirror's patterns first, because a deleted mirror can no longer tell its source.
func (c *mirrorsCommand) deleteMirror(ctx context.Context, w io.Writer, cl *admin.Client) error {
	m, err := c.info(ctx, cl)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(m.Topics, func(t topicInfo) bool { return t.Phase != "STOPPED" }) {
		if _, err := cl.EndTopics(ctx, c.Mirror, nil, []string{allTopics}, admin.Stop); err != nil {
			return err
		}
		if m, err = c.awaitPatterns(ctx, cl, patternGrace); err != nil {
			return err
		}
	}
	if err := cl.DeleteMirror(ctx, c.Mirror); err != nil {
		return err
	}
	fmt.Fprintf(c.progress(w), "Deleted mirror %s\n", c.Mirror)
	var warnings []string
	if len(m.Topics) > 0 {
		warnings = append(warnings, fmt.Sprintf("its %d topic(s) remain, but --failback is no longer possible: use --pair to protect them again", len(m.Topics)))
	}
	if len(m.DeletedTopics) > 0 {
		warnings = append(warnings, fmt.Sprintf("its %d copies of deleted topics remain as topics named __old.NAME.ID, and keep their records until you delete them or set their retention.ms", len(m.DeletedTopics)))
	}
	if m.PatternsUnconfirmed || slices.ContainsFunc(m.Topics, func(t topicInfo) bool { return t.TellingSource }) {
		warnings = append(warnings, fmt.Sprintf("cluster %s did not respond and may still wait for this mirror: if it is to take writes again, run --release-sync --forget --mirror %s there", m.SourceClusterId, wire.ShellQuote(c.Mirror)))
	}
	return c.printChanged(w, "delete", nil, warnings)
}

// altersMirror reports whether --alter is about the mirror's settings or patterns, and not about the type of topics.
func (c *mirrorsCommand) altersMirror() bool {
	return c.MirrorConfig != "" || len(c.DeleteConfig) > 0 || c.altersPatterns()
}

func (c *mirrorsCommand) altersPatterns() bool {
	return len(c.Include)+len(c.Exclude)+len(c.DropPatterns) > 0
}

func (c *mirrorsCommand) checkAlter() error {
	typed := c.Sync || c.Async
	switch {
	case !c.altersMirror() && len(c.Topics) == 0:
		return errors.New("--alter needs --topics with --sync or --async, or one of --mirror-config, --delete-config, --include, --exclude and --drop-patterns")
	case c.altersMirror() && len(c.Topics) > 0:
		return errors.New("--alter changes either the type of --topics or the mirror's settings and patterns: run it once for each")
	case len(c.Topics)+len(c.Include) > 0 && !typed:
		return errors.New("--alter needs --sync or --async")
	case len(c.Topics)+len(c.Include) == 0 && typed:
		return errors.New("--sync and --async need --topics or --include")
	}
	return nil
}

func (c *mirrorsCommand) alterMirror(ctx context.Context, w io.Writer, cl *admin.Client, kind int8) error {
	progress := c.progress(w)
	if c.MirrorConfig != "" || len(c.DeleteConfig) > 0 {
		if err := c.alterConfig(ctx, progress, cl); err != nil {
			return err
		}
	}
	if !c.altersPatterns() {
		return c.printChanged(w, "alter", nil, nil)
	}
	results, err := cl.AlterPatterns(ctx, c.Mirror, admin.PatternChange{Drop: c.DropPatterns, Include: c.Include, Exclude: c.Exclude, Type: kind, KeepRole: true})
	if err != nil {
		return err
	}
	names, err := report(progress, results)
	if len(names) > 0 {
		fmt.Fprintf(progress, "Stopped mirroring for excluded topics %s\n", bracketed(names))
	}
	if err == nil && c.Wait {
		err = c.until(ctx, progress, cl, names, goesOn, stopped)
	}
	if err != nil {
		return err
	}
	warnUnmatched(c.warnings, c.Exclude, names, "that is being mirrored; it applies to new topics")
	m, err := c.confirmPatterns(ctx, cl)
	if len(c.Include) > 0 && len(m.IncludePatterns) == 0 && slices.Contains(m.RetiredPatterns, c.Include[0]) {
		fmt.Fprintf(progress, "This site takes the writes. Cluster %s mirrors %q once it has rejoined\n", m.SourceClusterId, m.RetiredPatterns)
	} else {
		fmt.Fprintln(progress, patternSummary(m))
	}
	return errors.Join(err, c.printChanged(w, "alter", names, m.PatternGaps))
}

func (c *mirrorsCommand) alterConfig(ctx context.Context, w io.Writer, cl *admin.Client) (err error) {
	set := map[string]string{}
	if c.MirrorConfig != "" {
		if set, err = propertiesOf("--mirror-config", c.MirrorConfig); err != nil {
			return err
		}
	}
	for name := range strings.FieldsSeq(strings.Join(c.DeleteConfig, " ")) {
		set[name] = ""
	}
	if err := cl.ConfigureMirror(ctx, c.Mirror, set); err != nil {
		return err
	}
	fmt.Fprintf(w, "Updated %q of mirror %s; other settings are unchanged\n", slices.Sorted(maps.Keys(set)), c.Mirror)
	c.warnOfOneSidedFilters(ctx, cl, set)
	return nil
}

// retypePatterns gives the patterns that --topics covers the type that their topics were just given.
func (c *mirrorsCommand) retypePatterns(ctx context.Context, cl *admin.Client, kind int8) error {
	_, err := cl.AlterPatterns(ctx, c.Mirror, admin.PatternChange{Retype: c.Topics, Type: kind})
	if refused, ok := errors.AsType[*admin.Error](err); ok && refused.Code == perr.UnsupportedVersion {
		return nil // an older clusterd has no type per pattern
	}
	return err
}

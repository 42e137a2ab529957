package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"lockstep/actors/core/pattern"
	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

type (
	mirrorInfo = messages.DescribeClusterMirrorsResponseMirror
	topicInfo  = messages.DescribeClusterMirrorsResponseTopic
)

const (
	allTopics = ".*"
	// patternGrace is how long a command without --wait gives the source to confirm changed patterns.
	patternGrace = 3 * time.Second
)

// patternsRow is the part of a mirror's JSON that says what happens to new source topics.
type patternsRow struct {
	Patterns        []string `json:"patterns"`
	SyncPatterns    []string `json:"syncPatterns"`
	ExcludePatterns []string `json:"excludePatterns"`
	StoppedPatterns []string `json:"stoppedPatterns"`
	PatternGaps     []string `json:"patternGaps"`
}

func patternsOf(m mirrorInfo) patternsRow {
	list := func(items []string) []string { return append([]string{}, items...) }
	return patternsRow{list(m.IncludePatterns), list(m.SyncPatterns), list(m.ExcludePatterns), list(m.StoppedPatterns), list(m.PatternGaps)}
}

func (c *mirrorsCommand) info(ctx context.Context, cl *admin.Client) (mirrorInfo, error) {
	mirrors, err := cl.Describe(ctx, c.Mirror)
	if err != nil {
		return mirrorInfo{}, err
	}
	if len(mirrors) != 1 {
		return mirrorInfo{}, fmt.Errorf("the cluster described %d mirrors named %s, expected 1", len(mirrors), c.Mirror)
	}
	return mirrors[0], nil
}

// mirrorToMove is info for a switchover or failover. If the named mirror is missing or idle and its failback mirror copies
// topics, the command goes on with that one, so that a runbook can use one name at both sites.
func (c *mirrorsCommand) mirrorToMove(ctx context.Context, cl *admin.Client) (mirrorInfo, error) {
	copies := func(m mirrorInfo) bool {
		return slices.ContainsFunc(m.Topics, func(t topicInfo) bool { return !stopped(t) && c.matches(t.TopicName) })
	}
	named, err := c.info(ctx, cl)
	refused, _ := errors.AsType[*admin.Error](err)
	missing := refused != nil && refused.Code == perr.UnknownClusterMirror
	if !c.Failover && !c.Switchover || err != nil && !missing || copies(named) || len(named.IncludePatterns) > 0 {
		return named, err
	}
	reverse, failed := cl.Describe(ctx, admin.Failback{Mirror: c.Mirror}.ReverseMirror())
	// A refusal is usual, because most sites have no such mirror.
	if refusal, _ := errors.AsType[*admin.Error](failed); failed != nil && refusal == nil {
		return named, failed
	}
	if len(reverse) != 1 || !copies(reverse[0]) || !missing && reverse[0].SourceClusterId != named.SourceClusterId {
		return named, err
	}
	printWarnings(c.warnings, []string{fmt.Sprintf("mirror %s copies nothing at this site, so the command applies to mirror %s", c.Mirror, reverse[0].MirrorName)})
	c.Mirror = reverse[0].MirrorName
	return reverse[0], nil
}

// awaitPatterns describes the mirror once the source has responded to its patterns, or after the timeout.
func (c *mirrorsCommand) awaitPatterns(ctx context.Context, cl *admin.Client, timeout time.Duration) (mirrorInfo, error) {
	for deadline := c.host.Env.Now().Add(timeout); ; c.host.Env.WaitFor(50 * time.Millisecond) {
		m, err := c.info(ctx, cl)
		if err != nil || !m.PatternsUnconfirmed || c.host.Env.Now().After(deadline) {
			return m, err
		}
	}
}

// confirmPatterns waits for the source after a change of patterns. Only with --wait is a silent source an error.
func (c *mirrorsCommand) confirmPatterns(ctx context.Context, cl *admin.Client) (mirrorInfo, error) {
	if !c.Wait {
		return c.awaitPatterns(ctx, cl, patternGrace)
	}
	m, err := c.awaitPatterns(ctx, cl, c.Timeout)
	if err == nil && m.PatternsUnconfirmed {
		err = fmt.Errorf("%w after %s: the source has not confirmed the patterns of mirror %s\n%s", errUnwanted, c.Timeout, c.Mirror, goesOn)
	}
	return m, err
}

// reportPatterns ends a --start or a change of type with what the patterns do not cover.
func (c *mirrorsCommand) reportPatterns(ctx context.Context, cl *admin.Client) error {
	m, err := c.confirmPatterns(ctx, cl)
	printWarnings(c.warnings, m.PatternGaps)
	excluded := pattern.NewList(c.Exclude)
	for _, t := range m.Topics {
		if excluded.Match(t.TopicName) && verbOf(t) == "" {
			printWarnings(c.warnings, []string{fmt.Sprintf("topic %q matches --exclude but is already mirrored: use --stop to end that", t.TopicName)})
		}
	}
	return err
}

// endedPatterns are the patterns that a stop, switchover or failover ends.
func (c *mirrorsCommand) endedPatterns() []string {
	if len(c.Topics) == 0 {
		return []string{allTopics}
	}
	return c.Topics
}

// namesPattern reports whether --topics covers a pattern of the mirror, which may have no topic yet.
func (c *mirrorsCommand) namesPattern(m mirrorInfo) bool {
	named := c.endedPatterns()
	return slices.ContainsFunc(m.IncludePatterns, func(p string) bool { return slices.Contains(named, p) || slices.Contains(named, allTopics) })
}

func patternSummary(m mirrorInfo) string {
	async := slices.DeleteFunc(slices.Clone(m.IncludePatterns), func(p string) bool { return slices.Contains(m.SyncPatterns, p) })
	var parts []string
	add := func(label string, patterns []string) {
		if len(patterns) > 0 {
			parts = append(parts, label+" "+printable(strings.Join(patterns, ", ")))
		}
	}
	add("synchronous", m.SyncPatterns)
	add("asynchronous", async)
	add("stopped", m.StoppedPatterns)
	add("excluded", m.ExcludePatterns)
	if len(m.IncludePatterns) == 0 {
		parts = append(parts, "new source topics are not mirrored")
	}
	return indented(fmt.Sprintf("Patterns of mirror %s: %s", printable(m.MirrorName), strings.Join(parts, "; ")))
}

func printPatterns(w io.Writer, mirrors []mirrorInfo) {
	for _, m := range mirrors {
		fmt.Fprintln(w, patternSummary(m))
		printWarnings(w, m.PatternGaps)
	}
}

func printWarnings(w io.Writer, warnings []string) {
	for _, text := range warnings {
		fmt.Fprintln(w, indented("Warning: "+printable(text)))
	}
}

func indented(text string) string { return strings.Join(wrap(text, screen-4), "\n    ") }

package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"lockstep/protocol/admin"
)

// failback runs against the cluster that has the mirror, and finds the old source through the mirror's settings.
func (c *mirrorsCommand) failback(ctx context.Context, w io.Writer, cl *admin.Client) error {
	m, err := c.info(ctx, cl)
	if err != nil {
		return err
	}
	if err := c.awaitMoves(ctx, c.progress(w), cl, m); err != nil {
		return err
	}
	source, err := c.host.dial(strings.Fields(strings.ReplaceAll(m.SourceBootstrap, ",", " ")), "--source-config", c.SourceConfig)
	if err != nil {
		return err
	}
	defer source.Close()
	here, err := cl.ClusterID(ctx)
	if err != nil {
		return err
	}
	home := printable(m.SourceClusterId)
	run := admin.Failback{
		Source: source, Destination: cl, Mirror: c.Mirror, AcceptSource: c.AcceptSource, Prepare: c.Prepare, Now: c.host.Env.Now,
		ReverseConfig: map[string]string{"bootstrap.servers": c.BootstrapServer},
		Progress:      c.failbackProgress(c.progress(w), home, c.Mirror),
	}
	if err := run.FindReverse(ctx); err != nil {
		return err
	}
	notices := w
	if c.JSON {
		notices = c.warnings // the result comes too late to act on them
	}
	run.Notify = func(n admin.FailbackNotice) { printNotice(notices, n, run) }
	if c.MirrorConfig != "" {
		chosen, err := propertiesOf("--mirror-config", c.MirrorConfig)
		if err != nil {
			return err
		}
		maps.Copy(run.ReverseConfig, chosen)
	}
	if len(c.Topics) > 0 {
		run.Select = c.matches
	}
	ctx, cancel := c.host.Env.WithTimeout(ctx, c.Timeout)
	defer cancel()
	result, err := run.Run(ctx)
	switch {
	case errors.Is(err, context.DeadlineExceeded) && c.AcceptSource:
		return fmt.Errorf("%w after --timeout %s: %w; to continue, run the command again without --accept-source, so that it asks about any other records", errUnwanted, c.Timeout, err)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%w after --timeout %s: %w; run the same command again to continue", errUnwanted, c.Timeout, err)
	case err != nil:
		return err
	case c.JSON:
		err = printJSON(w, result)
	default:
		printFailback(w, result, home, printable(here), c.Mirror)
	}
	if len(result.Conflicts) > 0 {
		return errors.Join(err, fmt.Errorf("%w: topics %q differ between the sites and are not protected", errUnwanted, result.Conflicts))
	}
	if !movedAny(result) && (len(result.Skipped) > 0 || len(c.Topics) > 0) {
		return errors.Join(err, fmt.Errorf("no topic of mirror %s was failed back: use --topics to name topics that are STOPPED", c.Mirror))
	}
	return err
}

// failbackProgress prints every new step, and what a long step is waiting for every few seconds.
func (c *mirrorsCommand) failbackProgress(w io.Writer, home, mirror string) func(admin.FailbackStep, string) {
	titles := map[admin.FailbackStep]string{
		admin.FailbackRejoin:  "Making " + home + " a mirror of this cluster",
		admin.FailbackCatchUp: "Waiting for " + home + " to catch up and become SYNC",
		admin.FailbackSwitch:  "Switching writes over to " + home,
		admin.FailbackProtect: "Point clients at " + home + " now. Waiting for mirror " + mirror + " to become SYNC",
	}
	var last admin.FailbackStep
	var printed time.Time
	return func(step admin.FailbackStep, detail string) {
		if step != admin.FailbackDone && (step != last || c.host.Env.Since(printed) >= 2*time.Second) {
			fmt.Fprintf(w, "[%d/%d] %s: %s\n", step, len(titles), titles[step], printable(detail))
			last, printed = step, c.host.Env.Now()
		}
	}
}

func movedAny(result admin.FailbackResult) bool {
	return len(result.Partitions)+len(result.Reopened) > 0
}

// printNotice shows the first differences of each kind. JSON has them all.
func printNotice(w io.Writer, n admin.FailbackNotice, run admin.Failback) {
	const most = 20
	for _, s := range n.Inherited {
		if s.Removed {
			printNote(w, "Mirror %s drops %s, which mirror %s does not set", run.ReverseMirror(), s.Name, run.Mirror)
		} else {
			printNote(w, "Mirror %s inherits %s=%s", run.ReverseMirror(), s.Name, s.Value)
		}
	}
	for _, t := range n.Tails {
		printNote(w, "%s", t.Quarantining())
	}
	nouns := map[admin.DifferenceKind]string{
		admin.DifferentTopic: "topic", admin.DifferentSettings: "topic", admin.DifferentOffsets: "group", admin.DifferentMembers: "group",
		admin.DifferentACL: "ACL", admin.DifferentQuota: "quota", admin.DifferentUser: "user",
	}
	count := map[admin.DifferenceKind]int{}
	for _, d := range n.Differences {
		subject := strings.ReplaceAll(string(d.Kind), "_", " ")
		if d.Name != "" {
			subject = cmp.Or(nouns[d.Kind], subject) + " " + d.Name
		}
		if count[d.Kind]++; count[d.Kind] <= most {
			printNote(w, "Warning: %s: %s", subject, d.Text)
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(count)) {
		if count[kind] > most {
			printNote(w, "Warning: %d more differences in %s; --json lists them", count[kind]-most, kind)
		}
	}
}

func printFailback(w io.Writer, result admin.FailbackResult, home, here, mirror string) {
	for _, name := range slices.Sorted(maps.Keys(result.Skipped)) {
		fmt.Fprintln(w, indented("Skipped topic "+printable(name)+": "+printable(result.Skipped[name])))
	}
	if len(result.Partitions) > 0 {
		printFailbackRanges(w, result.Partitions, home, here)
	}
	printMovedTransactions(w, result.Transactions, result.UnlistedTransactions)
	switch {
	case result.MovedClients:
		fmt.Fprintf(w, "Failback complete: %s takes the writes. Mirror %s has no topics yet\n", home, mirror)
	case !movedAny(result) && len(result.Patterns) > 0:
		fmt.Fprintf(w, "Mirror %s has no topic to fail back. Its patterns %q apply again\n", mirror, result.Patterns)
	case !movedAny(result) && len(result.Conflicts) == 0:
		fmt.Fprintf(w, "Nothing to fail back in mirror %s\n", mirror)
	case len(result.Prepared) > 0:
		fmt.Fprintf(w, "Failback prepared: %s is SYNC, and %s still takes the writes. Repeat without --prepare to move them\n", home, here)
	case len(result.Conflicts) == 0:
		fmt.Fprintf(w, "Failback complete: %s takes the writes and mirror %s is SYNC\n", home, mirror)
	}
}

func printFailbackRanges(w io.Writer, partitions []admin.FailbackPartition, home, here string) {
	quarantined := map[string]bool{}
	offsets := func(from, to int64) string {
		if from >= to {
			return "-"
		}
		return fmt.Sprintf("%d-%d", from, to-1)
	}
	t := table{heads: []string{"TOPIC", "PARTITION", "COPIED", "QUARANTINED AT " + home, "QUARANTINED AT " + here}, names: []int{0}}
	topics := map[string]bool{}
	for _, p := range partitions {
		topics[p.Topic] = true
	}
	many := len(topics) > maxListed
	for _, p := range partitions {
		if many && p.QuarantinedFrom >= p.QuarantinedTo && p.DestinationQuarantinedFrom >= p.DestinationQuarantinedTo {
			continue
		}
		t.add(p.Topic, fmt.Sprint(p.Partition), offsets(p.CopiedFrom, p.CopiedTo), offsets(p.QuarantinedFrom, p.QuarantinedTo),
			offsets(p.DestinationQuarantinedFrom, p.DestinationQuarantinedTo))
		quarantined[home] = quarantined[home] || p.QuarantinedFrom < p.QuarantinedTo
		quarantined[here] = quarantined[here] || p.DestinationQuarantinedFrom < p.DestinationQuarantinedTo
	}
	if len(t.rows) > 0 {
		t.print(w)
	}
	if many {
		fmt.Fprintf(w, "%d topics with %d partitions; %d partitions have quarantined records\n", len(topics), len(partitions), len(t.rows))
	}
	for _, cluster := range []string{home, here} {
		if quarantined[cluster] {
			fmt.Fprintf(w, "To find the quarantined records, run clusterctl journal quarantine on the data directories of %s\n", cluster)
		}
	}
}

package ctl

import (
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
	mirrors, err := cl.Describe(ctx, c.Mirror)
	if err != nil {
		return err
	}
	if len(mirrors) == 0 {
		return fmt.Errorf("the cluster did not describe mirror %s", c.Mirror)
	}
	opts, err := clientOptions("--source-config", c.SourceConfig)
	if err != nil {
		return err
	}
	source, err := admin.New(strings.Fields(strings.ReplaceAll(mirrors[0].SourceBootstrap, ",", " ")), opts...)
	if err != nil {
		return err
	}
	defer source.Close()
	home := printable(mirrors[0].SourceClusterId)
	run := admin.Failback{
		Source: source, Destination: cl, Mirror: c.Mirror, AcceptSource: c.AcceptSource,
		ReverseConfig: map[string]string{"bootstrap.servers": c.BootstrapServer},
		Progress:      failbackProgress(c.progress(w), home, c.Mirror),
	}
	if c.MirrorConfig != "" {
		if run.ReverseConfig, err = propertiesOf("--mirror-config", c.MirrorConfig); err != nil {
			return err
		}
	}
	if len(c.Topics) > 0 {
		run.Select = c.matches
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	result, err := run.Run(ctx)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%w after --timeout %s: %w; run the same command again to continue", errUnwanted, c.Timeout, err)
	case err != nil:
		return err
	case c.JSON:
		err = printJSON(w, result)
	default:
		printFailback(w, result, home, c.Mirror)
	}
	if len(result.Conflicts) > 0 {
		return errors.Join(err, fmt.Errorf("%w: topics %q differ between the sites and are not protected", errUnwanted, result.Conflicts))
	}
	if len(result.Partitions) == 0 && (len(result.Skipped) > 0 || len(c.Topics) > 0) {
		return errors.Join(err, fmt.Errorf("no topic of mirror %s was failed back: use --topics to name topics that are STOPPED", c.Mirror))
	}
	return err
}

// failbackProgress prints every new step, and what a long step is waiting for every few seconds.
func failbackProgress(w io.Writer, home, mirror string) func(admin.FailbackStep, string) {
	titles := map[admin.FailbackStep]string{
		admin.FailbackRejoin:  "Making " + home + " a mirror of this cluster",
		admin.FailbackCatchUp: "Waiting for " + home + " to catch up and become SYNC",
		admin.FailbackSwitch:  "Switching writes over to " + home,
		admin.FailbackProtect: "Point clients at " + home + " now. Waiting for mirror " + mirror + " to become SYNC",
	}
	var last admin.FailbackStep
	var printed time.Time
	return func(step admin.FailbackStep, detail string) {
		if step != admin.FailbackDone && (step != last || time.Since(printed) >= 2*time.Second) {
			fmt.Fprintf(w, "[%d/%d] %s: %s\n", step, len(titles), titles[step], printable(detail))
			last, printed = step, time.Now()
		}
	}
}

func printFailback(w io.Writer, result admin.FailbackResult, home, mirror string) {
	for _, name := range slices.Sorted(maps.Keys(result.Skipped)) {
		fmt.Fprintln(w, indented("Skipped topic "+printable(name)+": "+printable(result.Skipped[name])))
	}
	if len(result.Partitions) == 0 {
		fmt.Fprintf(w, "Nothing to fail back in mirror %s\n", mirror)
		return
	}
	offsets := func(from, to int64) string {
		if from >= to {
			return "-"
		}
		return fmt.Sprintf("%d-%d", from, to-1)
	}
	t := table{heads: []string{"TOPIC", "PARTITION", "COPIED", "QUARANTINED"}, names: []int{0}}
	quarantined := false
	for _, p := range result.Partitions {
		t.add(p.Topic, fmt.Sprint(p.Partition), offsets(p.CopiedFrom, p.CopiedTo), offsets(p.QuarantinedFrom, p.QuarantinedTo))
		quarantined = quarantined || p.QuarantinedFrom < p.QuarantinedTo
	}
	t.print(w)
	if quarantined {
		fmt.Fprintf(w, "To find the quarantined records, run clusterctl journal quarantine on the data directories of %s\n", home)
	}
	if len(result.SourceOnly) > 0 {
		printWarnings(w, []string{fmt.Sprintf("only %s had the topics %q, which are mirrored again: if you deleted them here, delete them there too", home, result.SourceOnly)})
	}
	if len(result.Conflicts) > 0 {
		return
	}
	fmt.Fprintf(w, "Failback complete: %s takes the writes and mirror %s is SYNC\n", home, mirror)
}

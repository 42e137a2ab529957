package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"lockstep/actors/core"
	"lockstep/protocol/admin"
	"lockstep/protocol/perr"
)

const (
	deletedState = "DELETED"
	pruneBatch   = 500
	// deletedShown is how many copies --describe lists unless --topics selects some.
	deletedShown = 10
)

// prunedRow is one copy of --prune, as JSON.
type prunedRow struct {
	Mirror      string `json:"mirror"`
	Topic       string `json:"topic"`
	SourceTopic string `json:"sourceTopic"`
	DeletedAt   string `json:"deletedAt"`
	Removed     bool   `json:"removed"`
	Error       string `json:"error"`
}

// deletedCopies selects by the name of a copy, or by the name that its topic had at the source.
func (c *mirrorsCommand) deletedCopies(m mirrorInfo) (copies []admin.DeletedCopy) {
	for _, kept := range m.DeletedTopics {
		if c.matches(kept.TopicName) || c.matches(kept.SourceName) {
			copies = append(copies, kept)
		}
	}
	return copies
}

func namesOfCopies(copies []admin.DeletedCopy) (names []string) {
	for _, kept := range copies {
		names = append(names, kept.TopicName, kept.SourceName)
	}
	return names
}

// namedCopies are the copies of deleted topics that a stop, failover or recovery applies to: those that --topics names in full.
func (c *mirrorsCommand) namedCopies(m mirrorInfo) (topics []topicInfo) {
	for _, kept := range m.DeletedTopics {
		if (c.Stop || c.Failover || c.Recover) && slices.Contains(c.Topics, kept.TopicName) {
			topics = append(topics, topicInfo{TopicName: kept.TopicName, TopicId: kept.TopicId, Phase: deletedState, State: deletedState})
		}
	}
	return topics
}

func (c *mirrorsCommand) prune(ctx context.Context, w io.Writer, cl *admin.Client) error {
	m, err := c.info(ctx, cl)
	if err != nil {
		return err
	}
	copies, orphans, progress := c.deletedCopies(m), c.orphanedCopies(m), c.progress(w)
	if c.Force {
		copies = append(copies, orphans...)
	} else if len(orphans) > 0 {
		printWarnings(c.warnings, []string{fmt.Sprintf("%d ORPHANED copies stay, because the source has not confirmed their deletion: "+
			"if it was intended, add --force and --topics", len(orphans))})
	}
	warnUnmatched(c.warnings, c.Topics, namesOfCopies(copies), "whose deletion the source of mirror "+c.Mirror+" has confirmed")
	rows := make([]prunedRow, len(copies))
	for i, kept := range copies {
		rows[i] = prunedRow{Mirror: c.Mirror, Topic: kept.TopicName, SourceTopic: kept.SourceName, DeletedAt: instant(kept.DeletedMs)}
	}
	switch {
	case len(copies) == 0:
		fmt.Fprintf(progress, "Nothing to do: mirror %s has no matching copy of a deleted topic\n", c.Mirror)
	case c.DryRun:
		printCopies(progress, copies)
		fmt.Fprintf(progress, "Would remove %d copies of deleted topics from mirror %s\n", len(copies), c.Mirror)
	default:
		if c.Force {
			err = c.discardOrphans(ctx, progress, cl, orphans)
		}
		if err == nil {
			err = c.removeCopies(ctx, progress, cl, copies, rows)
		}
	}
	if c.JSON {
		return errors.Join(err, printJSON(w, rows))
	}
	return err
}

// orphanedCopies have no time of deletion.
func (c *mirrorsCommand) orphanedCopies(m mirrorInfo) (copies []admin.DeletedCopy) {
	for _, t := range m.Topics {
		former := t.TopicName
		if core.IsOldCopy(former) {
			former, _ = core.FormerName(former)
		}
		if t.Phase == "ORPHANED" && (c.matches(t.TopicName) || c.matches(former)) {
			copies = append(copies, admin.DeletedCopy{TopicName: t.TopicName, SourceName: former, TopicId: t.TopicId, DeletedMs: -1})
		}
	}
	return copies
}

// discardOrphans leaves the patterns alone. A release before 0.4 only stops the copies, which lets removeCopies delete them.
func (c *mirrorsCommand) discardOrphans(ctx context.Context, w io.Writer, cl *admin.Client, orphans []admin.DeletedCopy) error {
	if len(orphans) == 0 {
		return nil
	}
	var names []string
	for _, orphan := range orphans {
		names = append(names, orphan.TopicName)
	}
	results, err := cl.EndTopics(ctx, c.Mirror, names, nil, admin.Discard)
	refused, isRefusal := errors.AsType[*admin.Error](err)
	mustStop := isRefusal && refused.Code == perr.InvalidRequest
	if mustStop {
		results, err = cl.EndTopics(ctx, c.Mirror, names, nil, admin.Stop)
	}
	if err != nil {
		return err
	}
	if _, err := report(io.Discard, results); err != nil || !mustStop {
		return err
	}
	fmt.Fprintf(w, "Stopping %d ORPHANED copies\n", len(names))
	return c.until(ctx, io.Discard, cl, names, "the copies become writable; remove them with clusterctl topics delete", stopped)
}

// forgetDeleted ends the wait for topics that were deleted at the source meanwhile.
func forgetDeleted(w io.Writer, m mirrorInfo, awaited map[string]bool) {
	for _, kept := range m.DeletedTopics {
		if awaited[kept.TopicName] {
			delete(awaited, kept.TopicName)
			fmt.Fprintf(w, "%s: %s at the source\n", printable(kept.TopicName), deletedState)
		}
	}
}

// removeCopies notes the result for each copy in its row.
func (c *mirrorsCommand) removeCopies(ctx context.Context, w io.Writer, cl *admin.Client, copies []admin.DeletedCopy, rows []prunedRow) error {
	var refused []error
	removed := 0
	for batch := range slices.Chunk(copies, pruneBatch) {
		results, err := cl.PruneDeleted(ctx, batch)
		if err != nil {
			return fmt.Errorf("%w; repeat the command to remove the remaining copies", err)
		}
		for i, r := range results {
			rows[i].Removed, rows[i].Error = r.Err == nil, textOfError(r.Err)
		}
		done, err := report(w, results)
		rows, removed, refused = rows[len(batch):], removed+len(done), append(refused, err)
		fmt.Fprintf(w, "Removed %d of %d copies of deleted topics from mirror %s\n", removed, len(copies), c.Mirror)
	}
	return errors.Join(refused...)
}

func printCopies(w io.Writer, copies []admin.DeletedCopy) {
	t := table{heads: []string{"COPY", "SOURCE-TOPIC", "DELETED-AT"}, names: []int{0}, spare: []int{2, 1}}
	for _, kept := range copies {
		t.add(kept.TopicName, kept.SourceName, instant(kept.DeletedMs))
	}
	t.print(w)
}

func (c *mirrorsCommand) printDeleted(w io.Writer, mirrors []mirrorInfo) {
	for _, m := range mirrors {
		copies := c.deletedCopies(m)
		if len(copies) == 0 {
			continue
		}
		fmt.Fprintf(w, "\n%s\n", indented(fmt.Sprintf("Mirror %s keeps %d read-only copies of topics that were %s at the source; --prune removes them",
			printable(m.MirrorName), len(copies), deletedState)))
		if len(c.Topics) > 0 || len(copies) <= deletedShown {
			printCopies(w, copies)
			continue
		}
		printCopies(w, copies[:deletedShown])
		fmt.Fprintf(w, "and %d more; --prune --dry-run lists all\n", len(copies)-deletedShown)
	}
}

// deletedRows describes the partitions of the copies. Nothing is mirrored into them, so their offsets are unknown.
func (c *mirrorsCommand) deletedRows(mirrors []mirrorInfo) (rows []describeRow) {
	for _, m := range mirrors {
		for _, kept := range c.deletedCopies(m) {
			for index := range kept.PartitionCount {
				rows = append(rows, describeRow{
					Mirror: m.MirrorName, Topic: kept.TopicName, Partition: index, State: deletedState, TopicState: deletedState, Phase: deletedState,
					SourceTopic: kept.SourceName, DeletedAt: instant(kept.DeletedMs), DesiredType: typeName(admin.Async), EffectiveType: typeName(admin.Async),
					SourceOffset: -1, DestinationOffset: -1, Lag: -1, ZeroRPOFrom: -1, LastMirrorEpoch: -1, SourceEpoch: -1, Floor: -1, SourceEnd: -1,
				})
			}
		}
	}
	return rows
}

// noteFreedNames tells whoever ends patterns what becomes of the deleted copies that they cover.
func (c *mirrorsCommand) noteFreedNames(w io.Writer, m mirrorInfo) {
	freed := slices.DeleteFunc(c.deletedCopies(m), func(kept admin.DeletedCopy) bool {
		return kept.TopicName != kept.SourceName || slices.Contains(c.Topics, kept.TopicName)
	})
	if len(freed) > 0 {
		fmt.Fprintln(w, indented(fmt.Sprintf("%d copies of topics that were deleted at the source stay read-only and move to __old.NAME.ID; --describe lists them", len(freed))))
	}
}

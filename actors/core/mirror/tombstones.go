package mirror

import (
	"fmt"

	"lockstep/actors/core"
)

// A source keeps a tombstone for delete.retention.ms and does not wait for ASYNC mirrors. A mirror that falls further
// behind than that can miss the tombstone of a key it has already copied. It cannot tell which records compaction
// removed, so it warns when it meets removed offsets while it is that far behind.

// catchUp tracks how far behind its source a partition is, in time.
type catchUp struct {
	reachedMs int64       // the copy has everything that the source had committed at this time
	target    core.Offset // the source's high watermark at targetMs
	targetMs  int64
}

func (c *catchUp) advance(r ReportProgress, nowMs int64) {
	if r.LEO >= r.SourceHW {
		c.target, c.targetMs = r.SourceHW, nowMs
	}
	if r.LEO >= c.target {
		c.reachedMs, c.target, c.targetMs = c.targetMs, r.SourceHW, nowMs
	}
}

// checkTombstones runs before a progress report is applied.
func (w *turn) checkTombstones(r ReportProgress) {
	if !r.Compacted {
		return
	}
	p, l := w.t.Partitions[r.ID.Index], &w.t.live[r.ID.Index]
	ev := TombstonesChecked{
		Topic: w.t.Topic, Partition: r.ID.Index, CaughtUpMs: max(p.CaughtUpMs, l.catchUp.reachedMs), Missed: p.TombstonesMissed,
	}
	if ev.CaughtUpMs == 0 {
		ev.CaughtUpMs = w.now.Wall // the copy starts now, so earlier deletions cannot affect it
	}
	if r.GapEnd > l.progress.GapEnd && w.now.Wall-ev.CaughtUpMs > r.DeleteRetentionMs {
		ev.Missed = true
	}
	// A coarse checkpoint keeps the journal small. After a restart it errs toward a warning.
	checkpointDue := p.CaughtUpMs == 0 || ev.CaughtUpMs-p.CaughtUpMs > max(r.DeleteRetentionMs/16, minCatchUpCheckpointMs)
	if checkpointDue || ev.Missed != p.TombstonesMissed {
		w.happen(ev)
	}
}

const minCatchUpCheckpointMs = 10_000

func (t *topic) describeTombstones(d *PartitionDescription) {
	if !t.Partitions[d.Partition].TombstonesMissed {
		return
	}
	if d.ErrorMessage != "" {
		d.ErrorMessage += "; "
	}
	d.ErrorMessage += fmt.Sprintf("keys deleted at the source may remain here: the mirror was more than delete.retention.ms behind "+
		"while the source compacted. To copy %q again: --stop it, delete it on this cluster, then --start it", t.Name)
}

package witness

import (
	"maps"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/orders"
	"lockstep/actors/shell"
)

// A source's own entry misses what it acknowledged after its last beat. If it is restored to that moment and the link is down,
// only the standby's entry can show the loss before the source releases the standby (V21).

// copyWatch is the standby's memory of its log ends.
type copyWatch struct {
	ends      map[core.TopicID][]core.Offset
	movedLast orders.WitnessCopy
}

// sampleCopies returns the position that a standby states in its entry, if any.
func (l *loop) sampleCopies(b observation, img *image.Image) orders.WitnessCopy {
	w := &l.copies
	if b.mirror.Alone {
		*w = copyWatch{}
		return orders.WitnessCopy{}
	}
	if w.ends == nil {
		w.ends = map[core.TopicID][]core.Offset{}
	}
	maps.DeleteFunc(w.ends, func(id core.TopicID, _ []core.Offset) bool { return img.Topics[id] == nil })
	for id, topic := range shell.Entries(l.env, img.Topics) {
		if m := img.Mirrors[id]; m.Mirror != l.Mirror || m.State != image.MirrorMirroring || m.Deleted {
			continue
		}
		if len(w.ends[id]) != len(topic.Partitions) {
			w.ends[id] = make([]core.Offset, len(topic.Partitions))
		}
		for i, before := range w.ends[id] {
			at := core.PartitionID{Topic: id, Index: int32(i)}
			status, led := l.Site.LeaderStatus(at)
			if led && status.View != nil && status.View.IsLeader && (status.View.LEO != before || at == w.movedLast.Committed.ID) {
				w.ends[id][i], w.movedLast = status.View.LEO, orders.CopiedIn(at, *status.View)
			}
		}
	}
	// While records flow, a multi-node source could compare a newer position with an older status of its own leader.
	if b.mirror.Silence < 2*period(b.mirror.Timeout) {
		return orders.WitnessCopy{}
	}
	return w.movedLast
}

// lacksCopied reports whether a source that has not heard from its standby in this run has lost records that the standby has.
func (l *loop) lacksCopied(b observation, img *image.Image) bool {
	var reported bool
	l.locked(func() { reported = l.mirrorReported })
	copied := b.peer.History.Copied
	if reported || b.next.Source.Alone || !b.peer.CopyIsReady() || !l.gates(img, copied.Committed.ID.Topic) || !standbyShowsRecentRestore {
		return false
	}
	status, led := l.Site.LeaderStatus(copied.Committed.ID)
	return led && status.View != nil && status.View.IsLeader && copied.IsAheadOf(*status.View)
}

// discountOldDivergence lets a source release a standby whose backup has records that an operator has given up since. The
// source has lost nothing, because that standby confirmed its logs later, in this run. A restored standby takes nothing over.
func (l *loop) discountOldDivergence(b *observation, key core.MirrorKey) {
	h, standby := &l.history, &b.peer.Destination
	switch {
	case !b.mirror.Alone || h.Behind:
		h.confirmed = false
	case !h.confirmed:
		h.confirmed = h.compared && !standby.Alone && standby.Problem == "" && l.allArmed(l.Site.Newest(), key)
	case standby.Diverged && b.peer.Restored && oldDivergenceIsReleased:
		standby.Alone, standby.Diverged, standby.Ahead = false, false, false
	}
}

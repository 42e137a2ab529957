package node

import (
	"sync/atomic"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/journal"
	"lockstep/protocol/batch"
)

// consumerEnds remembers the last two results of ConsumerEnd, for the HW and the LSO, so that an idle log is read once.
type consumerEnds [2]atomic.Pointer[consumerEnd]

type consumerEnd struct {
	bound core.Offset
	epoch core.LeaderEpoch // of the batch below bound, which a truncation may replace
	end   core.Offset
}

// ConsumerEnd is bound, the HW or LSO of view, without the private batches right below it. Consumers are not given those,
// and so could not reach an end that lies behind one. It may block on the disk.
func (r *Replica) ConsumerEnd(view *partition.View, bound core.Offset) core.Offset {
	if bound <= view.LogStart {
		return bound
	}
	epoch := core.NoEpoch
	for i := len(view.Epochs) - 1; i >= 0 && epoch == core.NoEpoch; i-- {
		if view.Epochs[i].Start < bound {
			epoch = view.Epochs[i].Epoch
		}
	}
	slot := &r.consumerEnds[0]
	if bound < view.HW {
		slot = &r.consumerEnds[1]
	}
	if known := slot.Load(); known != nil && known.bound == bound && known.epoch == epoch {
		return max(known.end, view.LogStart)
	}
	end := bound
	for ; end > view.LogStart; end-- {
		private, err := r.isPrivate(end - 1)
		if err != nil {
			return end // whoever reads that batch gets the error
		}
		if !private {
			break
		}
	}
	slot.Store(&consumerEnd{bound, epoch, end})
	return end
}

func (r *Replica) isPrivate(at core.Offset) (bool, error) {
	list, cached := r.tail.read(at, at+1, 0)
	if !cached {
		// A private batch has one offset, so the index spares most logs the read.
		single := false
		err := r.store.Extents(r.stream, at, func(e journal.Extent) bool {
			single = e.Base == at && e.Last == at
			return false
		})
		if err == nil && single {
			list, err = r.Read(at, at+1, 0)
		}
		if len(list) == 0 {
			return false, err
		}
	}
	b, _, err := batch.Parse(list[0].Bytes)
	return b.IsPrivate(), err
}

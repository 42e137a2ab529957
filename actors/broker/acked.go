package broker

import (
	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/partition"
)

// ackedOffset is the high watermark under which a leader last released acks.
type ackedOffset struct {
	epoch core.LeaderEpoch
	hw    core.Offset
}

// noteAcked must run before the partition actor hears of the advance, because that actor sends the acks at once.
func (r *Replica) noteAcked(e highwater.Advance) {
	if len(e.Confirmed) > 0 {
		r.acked.Store(&ackedOffset{e.Epoch, e.HW})
	}
}

// withAcked adds the acks that have overtaken a view. Views wait for the sync of newer batches, and acks do not.
func (r *Replica) withAcked(v partition.View) partition.View {
	if a := r.acked.Load(); a != nil && a.epoch == v.Epoch && v.IsLeader && v.Role == partition.Writable && viewsIncludeAcks {
		v.Coming = max(v.Coming, min(a.hw, v.LEO))
	}
	return v
}

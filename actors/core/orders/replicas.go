package orders

import (
	"math"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
)

// Assigned reports whether img puts a replica of a partition on a broker.
func Assigned(img *image.Image, id core.PartitionID, broker core.ReplicaID) bool {
	p, known := img.Partition(id)
	return known && slices.Contains(p.Replicas, broker)
}

// MayCreate reports whether a broker may create a replica. Its own image is not enough: a stale one would bring a
// deleted partition back with an empty log, as the leader of an epoch that a mirror knows to be longer.
func MayCreate(newest *image.Image, id core.PartitionID, broker core.ReplicaID) bool {
	return Assigned(newest, id, broker) || !bringBackOnlyCurrent
}

// EpochAfterRestart is the first epoch in which a restarted replica may lead. It has forgotten what it promised in the
// epoch that it led last.
func EpochAfterRestart(led core.LeaderEpoch) core.LeaderEpoch {
	if !raiseEpochAfterPanic {
		return led
	}
	return led + 1
}

// Inherit returns the high watermark of a new leader whose predecessors acknowledged everything below acked, and the
// offset from which their watermarks are void because the records were lost.
func Inherit(started highwater.LeaderStarted, acked core.Offset) (hw, void core.Offset) {
	hw, void = started.HW, started.LEO
	if Inheritable(started.Mode == highwater.Mirroring) {
		hw = max(hw, min(acked, started.LEO))
	}
	if !lossLowersHW {
		void = math.MaxInt64
	}
	return hw, void
}

// Inheritable reports whether a high watermark passes between leaders. That of a mirror comes from its source instead.
func Inheritable(mirroring bool) bool { return !mirroring || !mirrorsForgetTheirHW }

// Acked is the high watermark under which a leader last released acks.
type Acked struct {
	Epoch core.LeaderEpoch
	HW    core.Offset
}

// AddTo adds the acks that have overtaken a view. Views wait for the sync of newer batches, and acks do not.
func (a *Acked) AddTo(v *partition.View) {
	if a != nil && a.Epoch == v.Epoch && v.IsLeader && v.Role == partition.Writable && viewsIncludeAcks {
		v.Coming = max(v.Coming, min(a.HW, v.LEO))
	}
}

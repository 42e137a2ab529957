package front

import (
	"slices"

	"lockstep/actors/core"
)

// deposed reports whether another broker has led the partition since this one. The replica's own view says so late, or
// never if its volume is lost, and its stale log end would make consumers reset their positions.
func (f *Front) deposed(id core.PartitionID) bool {
	switch p, known := f.cluster.Newest().Partition(id); {
	case !known || !deposedLeaderRefuses:
		return false
	case p.Leader == core.NoReplica:
		return !slices.Contains(p.ISR, f.broker.ID())
	default:
		return p.Leader != f.broker.ID()
	}
}

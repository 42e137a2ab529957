package orders

import (
	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
)

// RetentionLimit is the offset below which a leader may delete records: they are committed, and every registered mirror
// has them. It is core.Unknown until the leader has applied all registrations.
func RetentionLimit(applied highwater.PublishGates, registered []image.Gate, leader partition.View) core.Offset {
	if !retentionWaitsForMirrors {
		return leader.HW
	}
	if applied.Epoch != leader.Epoch {
		applied.Gates = nil
	}
	if len(applied.Gates) < len(registered) {
		return core.Unknown
	}
	limit := leader.HW
	for _, g := range applied.Gates {
		limit = min(limit, g.Floor)
	}
	return limit
}

// CompactionLimit is the same limit for compaction on any replica, given the state of its leader.
func CompactionLimit(applied highwater.PublishGates, registered []image.Gate, leader partition.View) core.Offset {
	switch {
	case !leader.IsLeader:
		return core.Unknown
	case leader.Role == partition.Mirroring && !leader.Mirroring:
		// The log has not been compared with the source's, whose settings do not cover records that belong in quarantine.
		return core.Unknown
	case !compactionWaitsForMirrors:
		return leader.HW
	default:
		return RetentionLimit(applied, registered, leader)
	}
}

// HasTombstones reports whether a replica has the leader's log up to end, given the last report of each, or nil. A log
// from another epoch or term may be long enough but hold other records.
func HasTombstones(replica, leader *partition.ReportDurable, end core.Offset) bool {
	return !tombstonesWaitForReplicas ||
		replica != nil && leader != nil && replica.Epoch == leader.Epoch && replica.Term == leader.Term && replica.LEO >= end
}

package control

import (
	"lockstep/actors/core/group"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/registration"
)

// routineMirrorEvent selects what recurs every second, and the per-partition steps that an event of the topic sums up.
func routineMirrorEvent(ev mirror.Event) bool {
	switch ev.(type) {
	case mirror.ClaimConfirmed, mirror.PartitionArmed, mirror.PartitionGated, mirror.PartitionRaised, mirror.PartitionReset:
		return true
	default:
		return false
	}
}

// routineGroupEvent selects offset commits, of which there can be thousands a second.
func routineGroupEvent(ev group.Event) bool {
	_, commit := ev.(group.OffsetsStored)
	return commit
}

func routineRegistrationEvent(ev registration.Event) bool {
	_, perPartition := ev.(registration.GateApplied)
	return perPartition
}

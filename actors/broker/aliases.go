package broker

import (
	"lockstep/actors/internal/control"
	"lockstep/actors/internal/node"
	"lockstep/actors/internal/stats"
)

// These types are documented where they are defined.
type (
	Broker   = node.Broker
	Replica  = node.Replica
	Revision = node.Revision
	Volume   = node.Volume

	Bus          = control.Bus
	Evidence     = control.Evidence
	Fetchers     = control.Fetchers
	FloorWatcher = control.FloorWatcher
	MetadataSync = control.MetadataSync

	AckMode   = stats.AckMode
	AckStage  = stats.AckStage
	AckWait   = stats.AckWait
	Elections = stats.Elections
	MirrorLag = stats.MirrorLag
)

// These constants are documented where they are defined.
const (
	NoTail    = node.NoTail
	OtherTail = node.OtherTail

	AckLocal       = stats.AckLocal
	AckSync        = stats.AckSync
	AckReleased    = stats.AckReleased
	AckUnprotected = stats.AckUnprotected

	StageLeader         = stats.StageLeader
	StageISR            = stats.StageISR
	StageMirrors        = stats.StageMirrors
	StageTotal          = stats.StageTotal
	StageDestinationISR = stats.StageDestinationISR

	RejectedReleased        = stats.RejectedReleased
	RejectedFailing         = stats.RejectedFailing
	RejectedVersionMismatch = stats.RejectedVersionMismatch
)

// AckModes are all modes.
func AckModes() []AckMode { return []AckMode{AckLocal, AckSync, AckReleased, AckUnprotected} }

// AckStages are all stages that a cluster measures.
func AckStages() []AckStage {
	return []AckStage{StageLeader, StageISR, StageMirrors, StageTotal, StageDestinationISR}
}

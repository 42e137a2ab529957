package seam

import "lockstep/actors/core"

// Cleaning asks another replica how far records are, or may be, removed. The response repeats Request.
type Cleaning struct {
	Request  core.RequestID
	Response bool

	Epoch    core.LeaderEpoch
	LogStart core.Offset
	// A leader states how far all registered mirrors have its log, and how far all replicas have it too.
	Mirrored, Everywhere core.Offset
}

package mirror

import "lockstep/actors/core"

// ClaimTime is a source's instant: its clock when the evidence was composed, and its control journal's index.
type ClaimTime struct {
	Clock int64 // Unix milliseconds
	Index int64
}

// ReportEvidence is what a source leader states of our gate, in a fetch answer or over the bus. It is
// positive only: no evidence says nothing (F13).
type ReportEvidence struct {
	ID          core.PartitionID
	Sent        int64 // mono ns when the request or floor it answers was sent; 0: unknown, proves no contact
	Epoch       core.RegistrationEpoch
	SourceEpoch core.LeaderEpoch
	GateStart   core.Offset // Unknown: not stated here
	Floor       core.Offset // accepted by the leader in SourceEpoch under Epoch; Unknown: none
	T           ClaimTime
	Era         core.Era // under which the source takes the writes; 0: not stated
	// LeaseMs is how long a release after the lease withholds acks at the source; 0: not stated. Promised: every release
	// there does, counted from when the evidence was composed (C4).
	LeaseMs  int64
	Promised bool
	// Partitions is how many the topic had at the source at T; 0: not stated.
	Partitions int32
	LogEnd     core.Offset // the leader's, if it is above Floor; otherwise 0
	// Behind is nil if the local log durably holds everything that the source has committed or accepted as a floor.
	Behind *Shortfall
}

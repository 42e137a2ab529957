//go:build !mutants

package confirm

const (
	evidenceNeedsConfirmation = true // N1: a leader that is cut off does not hear of a release or of its successor
	ageFromRequest            = true // N1: a response can be delayed for longer than the lease
	leaseCoversAge            = true // N2: a release may be as old as the confirmation in use
	timeOfSlowerClock         = true // N2: the leader's clock dates acks, and the controller's dates releases
	refusalNeedsConfirmation  = true // N1: a registration that a lagging node does not know may exist
)

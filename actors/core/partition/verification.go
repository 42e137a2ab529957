package partition

import (
	"fmt"
	"maps"

	"lockstep/protocol/perr"
)

// The coordinator's verification of a batch and its markers reach a leader by different paths. So the leader holds a
// guard from before the request until the append, and a marker of the producer or an election removes it (KIP-890).

// Guard identifies one verification on one broker. Zero is none.
type Guard uint64

// BeginVerification must be sent before the coordinator is asked. An AppendBatch or an EndVerification follows it.
type BeginVerification struct {
	Guard    Guard
	Producer int64
}

// EndVerification removes the guard of a batch that was not verified.
type EndVerification struct {
	Guard Guard
	// Retry is set if the client will send the batch again.
	Retry *FirstBatchRefused
}

// VerificationBegan adds a guard.
type VerificationBegan BeginVerification

// VerificationEnded removes a guard.
type VerificationEnded struct{ Guard Guard }

// MarkerReceived removes the guards of a producer. It also occurs for a marker that need not be appended.
type MarkerReceived struct {
	Producer         int64
	CoordinatorEpoch int32 // 0 for an operator's marker
}

func (BeginVerification) isCommand()  {}
func (EndVerification) isCommand()    {}
func (VerificationBegan) isEvent()    {}
func (VerificationBegan) isVolatile() {}
func (VerificationEnded) isEvent()    {}
func (VerificationEnded) isVolatile() {}
func (MarkerReceived) isEvent()       {}
func (MarkerReceived) isVolatile()    {}

// verifications is a leader's state for one leader epoch.
type verifications struct {
	guards map[Guard]int64 // the producer of each; nil in a draft
	// coordinatorEpoch is the highest that has sent a marker. It need not outlive the leader epoch, because markers
	// name that too. The log is no use here: it also holds the markers of operators and of a mirror's source.
	coordinatorEpoch int32
}

func (s *State) addGuard(e VerificationBegan) {
	if !s.draft {
		put(&s.guards, e.Guard, e.Producer)
	}
}

func (s *State) markerReceived(e MarkerReceived) {
	s.coordinatorEpoch = max(s.coordinatorEpoch, e.CoordinatorEpoch)
	maps.DeleteFunc(s.guards, func(_ Guard, producer int64) bool { return producer == e.Producer })
}

func (d *decision) endVerification(c EndVerification) {
	d.emit(VerificationEnded{Guard: c.Guard})
	if c.Retry != nil {
		d.expectRetry(*c.Retry)
	}
}

// expectRetry keeps the batches in flight behind a producer's first one from taking its place.
func (d *decision) expectRetry(first FirstBatchRefused) {
	if s := &d.s; len(d.was.producers[first.Producer]) == 0 && len(s.refused) < maxRefusedProducers && s.refusedFirst(first.Producer) < 0 {
		d.emit(first)
	}
}

// checkGuard refuses a batch whose verification is stale. The error is retriable, because only the coordinator knows
// whether the batch belongs to the transaction that has ended.
func (d *decision) checkGuard(c AppendBatch) (perr.Code, string) {
	if _, held := d.was.guards[c.Guard]; held || c.Guard == 0 || !verificationGuard {
		return perr.None, ""
	}
	d.expectRetry(FirstBatchRefused{Producer: c.Batch.ProducerID, Epoch: c.Batch.ProducerEpoch, Sequence: c.Batch.BaseSequence})
	return perr.NotEnoughReplicas, fmt.Sprintf("a transaction of producer %d ended, or the leader changed, while the batch was being verified: retry", c.Batch.ProducerID)
}

// admitMarker refuses the delayed marker of a former coordinator, which would end the producer's next transaction.
func (d *decision) admitMarker(c WriteMarker) (perr.Code, string) {
	received := MarkerReceived{Producer: c.ProducerID}
	if c.FromCoordinator {
		if c.CoordinatorEpoch < d.s.coordinatorEpoch && fenceOldCoordinators {
			return perr.TransactionCoordinatorFenced, fmt.Sprintf("coordinator epoch %d is older than %d", c.CoordinatorEpoch, d.s.coordinatorEpoch)
		}
		received.CoordinatorEpoch = c.CoordinatorEpoch
	}
	if len(d.was.guards) > 0 || received.CoordinatorEpoch > d.s.coordinatorEpoch {
		d.emit(received)
	}
	return perr.None, ""
}

package partition

import (
	"testing"

	"lockstep/protocol/perr"
)

// verified appends a batch of producer 9 under a guard, and checks the result.
func (b *bench) verified(guard Guard, sequence int32, want perr.Code) {
	b.t.Helper()
	b.ref++
	before := b.s.leo
	b.do(AppendBatch{Ref: b.ref, Batch: transactional(9, 0, sequence), Acks: -1, InTxn: true, Guard: guard})
	if refused, _ := effect[RefuseProduce](b); refused.Code != want || (b.s.leo > before) != (want == perr.None) {
		b.t.Fatalf("sequence %d: code %v, want %v; LEO went from %d to %d", sequence, refused.Code, want, before, b.s.leo)
	}
	if _, held := b.s.guards[guard]; held {
		b.t.Fatalf("guard %d outlives its batch", guard)
	}
}

func TestAMarkerInvalidatesAVerification(t *testing.T) {
	b := leader(t)
	// The second abort appends nothing, because the log already ends with a marker of this producer epoch.
	for _, guard := range []Guard{1, 2} {
		b.do(BeginVerification{Guard: guard, Producer: 9}).mark(9, 0, false).commit().verified(guard, 0, perr.NotEnoughReplicas)
	}
	b.do(BeginVerification{Guard: 3, Producer: 9}).mark(8, 0, false).verified(3, 0, perr.None)
}

func TestAnElectionInvalidatesAVerification(t *testing.T) {
	b := leader(t).do(BeginVerification{Guard: 1, Producer: 9})
	b.do(Lead{Epoch: b.s.epoch + 2}).verified(1, 0, perr.NotEnoughReplicas)
}

func TestABatchDoesNotOvertakeOneThatFailedVerification(t *testing.T) {
	b := leader(t).do(BeginVerification{Guard: 1, Producer: 9}).do(BeginVerification{Guard: 2, Producer: 9})
	b.do(EndVerification{Guard: 1, Retry: &FirstBatchRefused{Producer: 9}}).verified(2, 1, perr.OutOfOrderSequenceNumber)
	b.do(BeginVerification{Guard: 3, Producer: 9}).verified(3, 0, perr.None)
	b.do(BeginVerification{Guard: 4, Producer: 9}).verified(4, 1, perr.None)
	if len(b.s.guards) > 0 {
		t.Fatalf("guards are left: %v", b.s.guards)
	}
}

func TestAFormerCoordinatorCannotEndTheNextTransaction(t *testing.T) {
	b := leader(t).begun(9, 0, 0)
	commit := func(coordinator int32) *bench {
		b.ref++
		return b.do(WriteMarker{Ref: b.ref, Epoch: b.s.epoch, ProducerID: 9, Commit: true, CoordinatorEpoch: coordinator, FromCoordinator: true})
	}
	commit(1)
	commit(2).commit().begun(9, 0, 1) // the successor finds the marker in the log and appends none
	if written, _ := effect[MarkerWritten](commit(1)); written.Code != perr.TransactionCoordinatorFenced || !b.s.txns.Has(9, 0) {
		t.Fatalf("the delayed marker got %v; open transactions: %v", written.Code, b.s.txns.Open)
	}
	b.mark(8, 0, false) // an operator's, with coordinator epoch 4
	if commit(2); b.s.txns.Has(9, 0) {
		t.Fatal("an operator's marker fenced the coordinator")
	}
}

package highwater

import (
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

// A partition added to a gated topic refuses every write until the mirror reports of it; then it opens at once, and
// the ledger hears of it so that the next leader opens, too (C11, F36).
func TestAnAddedPartitionIsClosedUntilTheMirrorHasIt(t *testing.T) {
	added := gateOf(mirrorA)
	added.Missing = true
	b := source(t, 0, added)
	if a, ok := newest[ChangeAdmission](b); !ok || !a.Closed || a.Code != perr.LeaderNotAvailable || !a.Gated {
		t.Fatalf("admission %+v", a)
	}
	// A node that gets a new controller confirms the additions whose gates have a report.
	if p, _ := newest[PublishGates](b); p.Gates[0].LastReport != 0 {
		t.Fatalf("before any report: %+v", p.Gates[0])
	}
	b.floor(mirrorA, 0)
	if a, _ := newest[ChangeAdmission](b); a.Closed || a.Code != 0 {
		t.Fatalf("with the mirror's report: %+v", a)
	}
	if c, ok := in[ConfirmAddition](b); !ok || c.Key != mirrorA || c.Epoch != 1 {
		t.Fatalf("the ledger hears %+v, %v", c, ok)
	}
	if b.floor(mirrorA, 0); len(ofType[ConfirmAddition](b.effects)) > 0 {
		t.Fatal("the ledger hears of it again")
	}
	b.do(LeaderStarted{Epoch: epoch + 1, Self: self, Replicas: []core.ReplicaID{1, 2, 3}})
	b.image(func(img *AppliedImage) { img.Gates = []Gate{added} })
	if a, _ := newest[ChangeAdmission](b); !a.Closed {
		t.Fatalf("a new leader has heard nobody: %+v", a)
	}
	added.Missing = false
	b.image(func(img *AppliedImage) { img.Gates = []Gate{added} })
	if a, _ := newest[ChangeAdmission](b); a.Closed || a.Code != 0 {
		t.Fatalf("the ledger knows that the mirror has it: %+v", a)
	}
}

func TestAwaitedTopicAcknowledgesNothing(t *testing.T) {
	b := source(t, 0).image(func(img *AppliedImage) { img.Awaited = []core.MirrorKey{mirrorA} })
	if a, _ := newest[ChangeAdmission](b); !a.Closed || a.Code != perr.LeaderNotAvailable {
		t.Fatalf("admission %+v", a)
	}
	// A batch can reach the log before the partition learns that it is closed.
	b.await(1, 5).report(1, 5).report(2, 5).report(3, 5).wantHW(0)
	if r := refusal(b.after(time.Minute)); len(r.Refs) != 1 || !r.Code.Retriable() {
		t.Fatalf("the waiting produce got %+v", r)
	}
	b.image(func(img *AppliedImage) { img.Awaited, img.Gates = nil, []Gate{gateOf(mirrorA)} }).wantHW(0)
	if a, _ := newest[ChangeAdmission](b.floor(mirrorA, 5).wantHW(5)); a.Closed {
		t.Fatalf("after the registration: %+v", a)
	}
}

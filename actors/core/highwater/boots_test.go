package highwater

import (
	"slices"
	"testing"

	"lockstep/actors/core"
)

func TestReportOfAnEarlierProcessAdmitsNobody(t *testing.T) {
	before, after := core.Incarnation{1}, core.Incarnation{2}
	b := source(t, 100)
	report := func(boot core.Incarnation, leo core.Offset) {
		b.do(ReportReplica{Replica: 3, Epoch: epoch, LEO: leo, Boot: boot})
	}
	report(before, 100)
	b.image(func(img *AppliedImage) {
		img.PartitionEpoch, img.ISR, img.Boots = 9, []core.ReplicaID{1, 2}, []ReplicaBoot{{3, after}}
	})
	report(before, 100)
	report(after, 0)
	if p, ok := newest[ProposeISR](b); ok {
		t.Fatalf("proposed %v although replica 3 restarted with an empty log", p.ISR)
	}
	b.report(1, 110).report(2, 110).wantHW(110) // acks do not wait for the refill
	if report(after, 110); !slices.Equal(proposed(b), []core.ReplicaID{1, 2, 3}) {
		t.Fatalf("proposed %v after the refill", proposed(b))
	}
}

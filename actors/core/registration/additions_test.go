package registration

import (
	"testing"

	"lockstep/actors/core"
)

// wantGated checks how many partitions the leaders are told the mirror has.
func (l *ledger) wantGated(when string, want int32) {
	l.t.Helper()
	if gates := l.s.registrations()[topicA].Gates; len(gates) != 1 || gates[0].Partitions != want {
		l.t.Fatalf("%s: gates %+v, want one of %d partitions", when, gates, want)
	}
}

// Added partitions open in the order of their numbers, however the mirror reports of them, and stay open over a
// restart and under the same registration only (C11, F36).
func TestAddedPartitionsOpenWhenTheMirrorHasThem(t *testing.T) {
	l := newLedger(t)
	re := l.register(register(1, 0)).Epoch
	report := func(index int32, epoch core.RegistrationEpoch) {
		l.do(ReportAddition{Key: dst, ID: core.PartitionID{Topic: topicA, Index: index}, Epoch: epoch})
	}
	l.wantGated("registered", 2)
	report(4, re)
	report(3, re+1) // of another registration
	l.wantGated("partition 2 was never reported of", 2)
	report(2, re)
	l.wantGated("after partition 2", 3)
	if !has[Publish](l.effects) {
		t.Fatal("leaders are not told")
	}
	report(3, re)
	l.wantGated("after partitions 2, 3 and 4", 5)
	l.restart()
	l.wantGated("after a restart", 5)
	other := register(2, 0)
	other.Incarnation, other.Partitions = data2, 1
	l.register(other)
	l.wantGated("a destination that has 1 partition", 1)
}

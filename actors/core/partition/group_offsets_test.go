package partition

import (
	"slices"
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

func TestLeaderLowersGroupOffsetsBeforeItWritesAfterALoss(t *testing.T) {
	lead := Lead{Epoch: 6, Unclean: 7, Replicas: []core.ReplicaID{1}}
	b := leader(t).produce(-1, -1, -1, 3).restarted().do(lead)
	for _, failed := range []bool{true, false} {
		if ask, _ := effect[LowerOffsets](b); ask != (LowerOffsets{Epoch: 6, End: 3}) {
			t.Fatalf("asked for %+v", ask)
		}
		if b.produce(-1, -1, -1, 1).refusal() != perr.LeaderNotAvailable || b.do(WriteMarker{Epoch: 6, ProducerID: 9}).s.leo != 3 {
			t.Fatalf("the log grew to %d before the offsets were lowered", b.s.leo)
		}
		b.do(OffsetsLowered{Epoch: 6, Failed: failed}).do(Tick{})
	}
	if b.produce(-1, -1, -1, 1).s.leo != 4 {
		t.Fatalf("still refused: %v", b.refusal())
	}
	lead.Epoch++
	if ask, again := effect[LowerOffsets](b.restarted().do(lead)); again {
		t.Errorf("the next leader asked for %+v", ask)
	}
}

func TestLossIsRepairedAgainWhenTheWritesReturn(t *testing.T) { // X25
	lead := Lead{Epoch: 6, Unclean: 7, Replicas: []core.ReplicaID{1}, Fence: Fence{Number: 1, Code: perr.NotLeaderOrFollower, Final: true}}
	b := leader(t).produce(-1, -1, -1, 3).restarted().do(lead).do(OffsetsLowered{Epoch: 6})
	lead.Fence = Fence{}
	if _, asked := effect[LowerOffsets](b.do(lead)); !asked {
		t.Error("the transactions that the loss has opened stay open")
	}
}

func TestTakeoverOfAnUnfinishedRecopyLowersGroupOffsets(t *testing.T) {
	b := mirrored(t, 7, 7, 7).after(LogTruncated{From: 3, To: 1})
	lead := Lead{Epoch: 1024, Role: Mirroring, Session: 2, Replicas: []core.ReplicaID{1}}
	if ask, early := effect[LowerOffsets](b.do(lead)); early {
		t.Fatalf("a mirror asked for %+v", ask)
	}
	lead.Role = Stopping
	if ask, _ := effect[LowerOffsets](b.do(lead)); ask.End != 1 || b.do(WritePidReset{MinEpoch: 1024}).s.leo != 1 {
		t.Fatalf("asked for %+v, and the log ends at %d", ask, b.s.leo)
	}
}

func TestMirrorKeepsReportedRecordsThatTheirWriterLost(t *testing.T) {
	b := mirrored(t, 7, 7, 7).restarted().do(Lead{Epoch: 101, Role: Mirroring, Session: 1, Replicas: []core.ReplicaID{1}})
	b.do(AdoptSource{Session: 1, SourceEpoch: 8, EndEpoch: 7, EndOffset: 2, Stated: true, LastUnclean: core.NoEpoch, SourceWroteTail: true})
	if a := b.answer(); a.Outcome != MirrorDiverged {
		t.Errorf("got %+v", a)
	}
}

func TestMirrorKeepsReportedRecordsOfASourceThatMayBeRestored(t *testing.T) {
	for restored, want := range map[bool]MirrorOutcome{true: MirrorDiverged, false: MirrorOK} {
		b := mirrored(t, 7, 7, 7).restarted().do(Lead{Epoch: 101, Role: Mirroring, Session: 1, Replicas: []core.ReplicaID{1}})
		b.do(AdoptSource{Session: 1, SourceEpoch: 8, EndEpoch: 7, EndOffset: 2, Stated: true, LastUnclean: core.NoEpoch, SourceMayBeRestored: restored})
		if _, cuts := effect[QuarantineRange](b); cuts {
			b.do(Quarantined{Session: 1, From: 2, To: 3})
		}
		if a := b.answer(); a.Outcome != want || restored && a.ListedFrom != 2 {
			t.Errorf("may be restored %v: got %+v", restored, a)
		}
	}
}

func TestOnlyAGapAtASourceThatLostItsHistoryNeedsConsent(t *testing.T) { // R11
	gap := AdoptSource{Session: 1, SourceEpoch: 8, EndEpoch: core.NoEpoch, SourceStart: 10, Stated: true, LastUnclean: core.NoEpoch, SourceMayBeRestored: true}
	if _, ok := effect[QuarantineRange](mirrored(t, 7, 7, 7).do(gap)); !ok {
		t.Error("the copy does not follow a source that has only restarted")
	}
	gap.SourceMayReuseEpochs = true
	b := mirrored(t, 7, 7, 7).restarted().do(Lead{Epoch: 101, Role: Mirroring, Session: 1, Replicas: []core.ReplicaID{1}})
	if a := b.do(gap).answer(); a.Outcome != MirrorDiverged || !strings.Contains(a.Text, "offsets 0 to 2") {
		t.Fatalf("got %+v", a)
	}
	adjacent := gap
	adjacent.SourceStart, adjacent.EndEpoch, adjacent.EndOffset = 3, 7, 3
	if a := b.do(adjacent).answer(); a.Outcome != MirrorDiverged {
		t.Errorf("with a source that starts where the copy ends: %+v", a)
	}
	gap.Accept = true
	if q, ok := effect[QuarantineRange](b.do(gap)); !ok || q.From != 0 || q.To != 3 {
		t.Errorf("after the acceptance: quarantine %+v (%v)", q, ok)
	}
}

func TestEveryDivergenceListsWhatItWouldGiveUp(t *testing.T) {
	for name, c := range map[string]AdoptSource{
		"a lower epoch":  {SourceEpoch: 6, EndEpoch: 7, EndOffset: 2},
		"a reused epoch": {SourceEpoch: 8, EndEpoch: 7, EndOffset: 3, Differs: true, Compared: true, Matched: 2},
	} {
		c.Session, c.Stated, c.LastUnclean = 1, true, core.NoEpoch
		if a := mirrored(t, 7, 7, 7).do(c).answer(); a.Outcome != MirrorDiverged || a.ListedFrom != 2 || !strings.Contains(a.Text, "offsets 2 to 2") {
			t.Errorf("%s: got %+v", name, a)
		}
	}
}

func TestWholeEpochsEndWithATruncation(t *testing.T) {
	b := leader(t).produce(-1, -1, -1, 3).restarted().do(Lead{Epoch: 6, Replicas: []core.ReplicaID{1}})
	if got := Describe(b.s).WholeEpochs; !slices.Equal(got, []core.LeaderEpoch{5, 6}) {
		t.Errorf("after a restart: %v", got)
	}
	if got := Describe(b.after(LogTruncated{From: 3}).s).WholeEpochs; got != nil {
		t.Errorf("after a truncation: %v", got)
	}
}

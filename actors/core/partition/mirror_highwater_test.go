package partition

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/protocol/batch"
)

func expectServedAfterRestart(t *testing.T, b *bench, want core.Offset) {
	t.Helper()
	b.restarted().do(Lead{Epoch: b.s.led + 200, Role: Mirroring, Mirror: "dr", Session: 1, Replicas: []core.ReplicaID{1, 2}})
	if v := Describe(b.s); v.HW != want || !v.Confirms {
		t.Fatalf("high watermark %d, confirmed %t; want %d, confirmed", v.HW, v.Confirms, want)
	}
}

func TestMirrorHighWatermarkSurvivesRestart(t *testing.T) {
	expectServedAfterRestart(t, mirrored(t, 7, 7, 7).do(Advanced{Epoch: 100, HW: 2, Shown: true}), 2)

	follower := newBench(t).do(Follow{Epoch: 100, Leader: 2})
	follower.do(Aligned{From: 2, Epoch: 100, LastEpoch: core.NoEpoch, Adopted: 7, Under: 7})
	follower.do(Replicate{From: 2, Epoch: 100, Adopted: 7, Batches: []batch.Batch{record(1).Stamped(0, 7), record(2).Stamped(1, 7)}})
	expectServedAfterRestart(t, follower.do(Replicate{From: 2, Epoch: 100, Adopted: 7, HW: 1}), 1)
}

func TestNewMirrorLeaderTakesHighWatermarkOfMatchingFollower(t *testing.T) {
	b := mirrored(t, 7, 7, 7)
	expectServedAfterRestart(t, b, 0)
	b.do(JoinLeader{From: 2, Epoch: b.s.epoch, LastEpoch: 6, LEO: 3, MirrorHW: 3}) // a divergent log proves nothing
	b.do(JoinLeader{From: 2, Epoch: b.s.epoch, LastEpoch: 7, LEO: 3, MirrorHW: 2})
	expectServedAfterRestart(t, b, 2)
}

func TestMirrorKeepsWhatItHasShown(t *testing.T) { // R11
	b := mirrored(t, 7, 7, 7).do(Advanced{Epoch: 100, HW: 3, Shown: true}).restarted()
	b.do(Lead{Epoch: 101, Role: Mirroring, Session: 1, Replicas: []core.ReplicaID{1}})
	b.do(AdoptSource{Session: 1, SourceEpoch: 8, EndEpoch: 7, EndOffset: 2, Stated: true, LastUnclean: core.NoEpoch})
	if _, cuts := effect[QuarantineRange](b); cuts || b.answer().Outcome != MirrorDiverged {
		t.Errorf("a record that consumers could read is given up: %+v", Describe(b.s))
	}
}

func TestCopyKnowsThatItIsIncomplete(t *testing.T) { // R11
	for name, c := range map[string]struct {
		view View
		want bool
	}{
		"behind its source":          {View{Role: Mirroring, LEO: 5, SourceHW: 9}, true},
		"new":                        {View{Role: Mirroring, LogStart: 3, LEO: 3, SourceHW: core.Unknown}, true},
		"caught up":                  {View{Role: Mirroring, LEO: 5, SourceHW: 5}, false},
		"behind, with other records": {View{Role: Mirroring, LEO: 7, SourceHW: 9}, false},
		"emptied by a rejoin":        {View{Role: Mirroring, SourceHW: core.Unknown, Rejoined: RejoinMark{Session: 2}}, false},
		"writable":                   {View{Role: Writable, SourceHW: core.Unknown}, false},
	} {
		if got := c.view.IncompleteAfter(4); got != c.want {
			t.Errorf("%s: incomplete is %t", name, got)
		}
	}
}

func TestIdleCopyPublishesThatItHasCaughtUp(t *testing.T) { // R11
	b := mirrored(t, 7, 7, 7).after(LogTruncated{From: 3, To: 2}).do(Lead{Epoch: 101, Role: Mirroring, Session: 1, Replicas: []core.ReplicaID{1}})
	b.do(AdoptSource{Session: 1, SourceEpoch: 7, EndEpoch: 7, EndOffset: 2, Stated: true, LastUnclean: core.NoEpoch})
	if !Describe(b.s).Refills() {
		t.Fatal("the copy has caught up before its source has responded")
	}
	b.do(AppendMirrored{Session: 1, SourceEpoch: 7, SourceHW: 2})
	if published, ok := effect[PublishView](b); !ok || published.View.Refills() {
		t.Errorf("published %v: %+v", ok, published.View)
	}
	if Describe(b.restarted().do(Lead{Epoch: 102, Role: Mirroring, Session: 1, Replicas: []core.ReplicaID{1}}).s).Refills() {
		t.Error("a restart forgets that the copy has caught up")
	}
}

func TestCopyRefillsUntilItHasCaughtUp(t *testing.T) { // R11
	for name, c := range map[string]struct {
		view View
		want bool
	}{
		"emptied by a rejoin":    {View{Role: Mirroring, Recopying: true, SourceHW: core.Unknown}, true},
		"half filled":            {View{Role: Mirroring, Recopying: true, LEO: 5, SourceHW: 9}, true},
		"its source has no more": {View{Role: Mirroring, Recopying: true, LEO: 5, SourceHW: 5}, false},
		"never truncated":        {View{Role: Mirroring, LEO: 5, SourceHW: 9}, false},
		"opened meanwhile":       {View{Role: Writable, Recopying: true, LEO: 5, SourceHW: 9}, false},
	} {
		if got := c.view.Refills(); got != c.want {
			t.Errorf("%s: refills is %t", name, got)
		}
	}
}

package partition

import (
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/protocol/batch"
)

// after returns the replica restarted with more events in its journal.
func (b *bench) after(events ...Event) *bench {
	for _, ev := range events {
		entry, _ := encode(ev)
		b.entries = append(b.entries, entry)
	}
	return b.restarted()
}

func TestRejoinCopiesAgainWhatAnyReplicaRemoved(t *testing.T) {
	compacts := Compaction{Enabled: true, MinLagMs: 10, DeleteRetentionMs: 10}
	compacted := []Event{BatchCleaned{Batch: batch.Nothing(0, 0, 1), Limit: 3}, LogCleaned{To: 3, Horizon: -1, Under: compacts}}
	for name, c := range map[string]struct {
		removal []Event
		writer  Compaction
		kept    bool
	}{
		"head":                        {removal: []Event{LogStartAdvanced{To: 2}}},
		"everything":                  {removal: []Event{LogStartAdvanced{To: 4}}},
		"writer does not compact":     {removal: compacted},
		"writer waits longer":         {removal: compacted, writer: Compaction{Enabled: true, MinLagMs: 11, DeleteRetentionMs: 10}},
		"writer keeps its tombstones": {removal: compacted, writer: Compaction{Enabled: true, MinLagMs: 10, DeleteRetentionMs: 11}},
		"writer compacts alike":       {removal: compacted, writer: compacts, kept: true},
	} {
		for id, role := range map[core.ReplicaID]string{1: "leader", 2: "follower"} {
			t.Run(name+" at the "+role, func(t *testing.T) {
				site := newRejoinSite(t, history(1, 1, 2, 2, 2))
				site.writer = c.writer
				site.replicas[id] = site.replicas[id].after(c.removal...)
				copied := site.catchUp(1, 2000)
				if all := copied == len(site.source); all != (id == 1 && !c.kept) {
					t.Errorf("%d batches were copied from the source", copied)
				}
				b := site.replicas[id]
				if whole := b.s.logStart == 0 && b.s.emptied == 0 && slices.EqualFunc(journaledLog(b), site.source, sameBatch); whole == c.kept {
					t.Errorf("the log starts at %d with %d batches; whole: %v", b.s.logStart, len(journaledLog(b)), whole)
				}
			})
		}
	}
}

func TestOnlyAnAcceptedSourceLowersAMirrorsLogStart(t *testing.T) {
	for accept, want := range map[bool]core.Offset{false: 3, true: 0} {
		b := mirrored(t, 7, 7, 7).after(LogStartAdvanced{To: 2})
		b.do(Lead{Epoch: 101, Role: Mirroring, Session: 2, Replicas: []core.ReplicaID{1}})
		b.do(AdoptSource{Session: 2, SourceEpoch: 8, EndEpoch: 7, EndOffset: 3, Stated: true, LastUnclean: core.NoEpoch, Accept: accept})
		if a := b.answer(); a.Outcome != MirrorOK || a.LEO != want {
			t.Errorf("accept=%v: %+v, want to fetch from %d", accept, a, want)
		}
	}
}

func TestMirrorCopiesItsHeadAgainAfterTheWritesHaveMoved(t *testing.T) {
	for epoch, want := range map[core.LeaderEpoch]core.Offset{8: 3, 2 * takeoverEpochs: 0} {
		b := mirrored(t, 7, 7, 7).after(LogStartAdvanced{To: 2})
		b.do(Lead{Epoch: 3000, Role: Mirroring, Session: 2, Replicas: []core.ReplicaID{1}})
		b.do(AdoptSource{Session: 2, SourceEpoch: epoch, EndEpoch: 7, EndOffset: 3, Stated: true, LastUnclean: core.NoEpoch})
		if a := b.answer(); a.Outcome != MirrorOK || a.LEO != want {
			t.Errorf("source epoch %d: %+v, want to fetch from %d", epoch, a, want)
		}
	}
}

func TestRejoinEndsAPassOfCompaction(t *testing.T) {
	site := newRejoinSite(t, history(1, 1, 2, 2))
	b := site.replicas[1].do(Lead{Epoch: 2000, Replicas: []core.ReplicaID{1, 2}})
	if !b.pass().OK {
		t.Fatal("no pass began")
	}
	site.catchUp(1, 2000)
	if b.clean(CleanBatches{Batches: []batch.Batch{batch.Nothing(0, 0, 1)}}) || b.pass().OK {
		t.Error("a pass that was planned before the rejoin goes on")
	}
}

func TestRejoinLowersGroupsInATailThatRetentionRemoved(t *testing.T) {
	b := replicaWith(t, 1, history(1, 1, 2, 2, 3, 3)).after(LogStartAdvanced{To: 5})
	b.do(Lead{Epoch: 2000, Role: Mirroring, Session: 7, Replicas: []core.ReplicaID{1}})
	b.do(AdoptSource{Session: 7, SourceEpoch: 1024, EndEpoch: core.NoEpoch, Rejoin: Rejoin{Session: 7, Epoch: 2, End: 3, MaxLEO: 5}})
	if q, _ := effect[QuarantineRange](b); q.From != 5 || q.To != 5 || q.Dropped != 2 {
		t.Errorf("got %+v, want nothing saved and the groups lowered to 3", q)
	}
}

func TestMirrorThatOnlySkippedFollowsARestoredSourceBack(t *testing.T) {
	for restored, want := range map[bool]core.Offset{false: 11, true: 7} {
		b := mirrored(t, 7).restarted().do(Lead{Epoch: 101, Role: Mirroring, Session: 2, Replicas: []core.ReplicaID{1}})
		adopt := AdoptSource{Session: 2, SourceEpoch: 8, EndEpoch: core.NoEpoch, SourceStart: 11, Stated: true, LastUnclean: core.NoEpoch}
		b.do(adopt).do(Quarantined{Session: 2, To: 1})
		adopt.SourceEpoch, adopt.SourceStart, adopt.SourceMayBeRestored = 9, 7, restored
		if a := b.do(adopt).answer(); a.Outcome != MirrorOK || a.LEO != want {
			t.Errorf("restored=%v: %+v, want to fetch from %d", restored, a, want)
		}
	}
}

func TestMirrorThatOnlySkippedFollowsAnAcceptedLossBack(t *testing.T) { // R11
	b := mirrored(t, 7).restarted().do(Lead{Epoch: 101, Role: Mirroring, Session: 2, Replicas: []core.ReplicaID{1}})
	adopt := AdoptSource{Session: 2, SourceEpoch: 8, EndEpoch: core.NoEpoch, SourceStart: 11, Stated: true, LastUnclean: core.NoEpoch}
	b.do(adopt).do(Quarantined{Session: 2, To: 1})
	adopt.SourceEpoch, adopt.SourceStart, adopt.LastUnclean = 9, 7, 9
	if a := b.do(adopt).answer(); a.Outcome != MirrorOK || a.LEO != 7 {
		t.Errorf("got %+v, want to fetch from 7", a)
	}
}

func TestClaimedMirrorThatOnlySkippedDivergesFromARestoredSource(t *testing.T) { // R11
	b := mirrored(t, 7).restarted().do(Lead{Epoch: 101, Role: Mirroring, Session: 2, Replicas: []core.ReplicaID{1}})
	adopt := AdoptSource{Session: 2, SourceEpoch: 8, EndEpoch: core.NoEpoch, SourceStart: 11, Stated: true, LastUnclean: core.NoEpoch}
	b.do(adopt).do(Quarantined{Session: 2, To: 1})
	adopt.SourceEpoch, adopt.SourceStart, adopt.SourceMayBeRestored, adopt.Claimed = 9, 7, true, true
	if a := b.do(adopt).answer(); a.Outcome != MirrorDiverged {
		t.Errorf("got %+v", a)
	}
}

func TestEmptiedMirrorNoticesARestoredSourceThatHasFilledItsOffsets(t *testing.T) { // R11
	for _, claimed := range []bool{true, false} {
		var s State
		s.mirroring, s.adopted, s.logStart, s.leo, s.epochs = true, 1, 2, 2, []EpochStart{{Epoch: 1, Start: 2}}
		adopt := AdoptSource{SourceEpoch: 1, EndEpoch: 1, EndOffset: 2, Stated: true, LastUnclean: core.NoEpoch, Claimed: claimed}
		if s.sourceRegainedPurged(adopt) || s.copiesAgain(adopt, 2) {
			t.Error("an election that lowers the source's log start counts as a restore")
		}
		if adopt.SourceMayBeRestored = true; s.sourceRegainedPurged(adopt) != claimed || !s.copiesAgain(adopt, 2) {
			t.Errorf("claimed %t: the copy goes on without the source's first records", claimed)
		}
	}
}

func TestPartialCopyOfACompactedLogStartsAgainAfterARestore(t *testing.T) { // C14
	for name, c := range map[string]struct {
		statedHW, want          core.Offset
		restored, accept, relay bool
	}{
		"election at a copy": {statedHW: 9, relay: true},
		"election":           {statedHW: 9, want: 3},
		"restore":            {statedHW: 9, restored: true},
		"accepted restore":   {statedHW: 9, accept: true},
		"copy had caught up": {statedHW: 3, restored: true, want: 3},
	} {
		compacted := []batch.Batch{batch.Nothing(0, 1, 7), record(1).Stamped(2, 7)}
		b := mirrored(t).do(AppendMirrored{Session: 1, SourceEpoch: 7, Batches: compacted, SourceHW: 3, StatedHW: c.statedHW}).restarted()
		b.do(Lead{Epoch: 101, Role: Mirroring, Session: 2, Replicas: []core.ReplicaID{1}})
		b.do(AdoptSource{Session: 2, SourceEpoch: 8, EndEpoch: 7, EndOffset: 5, Stated: true, LastUnclean: core.NoEpoch,
			SourceMayBeRestored: c.restored, Accept: c.accept, SourceIsCopy: c.relay, SourceCompaction: Compaction{Enabled: true}})
		if a := b.answer(); a.Outcome != MirrorOK || a.LEO != c.want {
			t.Errorf("%s: %+v, want to fetch from %d", name, a, c.want)
		}
	}
}

func TestLogWithoutSharedRecordsForgetsItsEpochs(t *testing.T) { // C14
	for name, c := range map[string]AdoptSource{
		"rejoin":     {Rejoin: Rejoin{Session: 2, Epoch: 6, End: 9, MaxLEO: 2}},
		"acceptance": {Accept: true, ListedFrom: 2},
	} {
		b := mirrored(t, 5, 6).do(Lead{Epoch: 101, Role: Mirroring, Session: 2, Replicas: []core.ReplicaID{1}})
		c.Session, c.SourceEpoch, c.EndEpoch, c.EndOffset, c.SourceStart = 2, 8, 6, 9, 2
		b.do(c).do(AppendMirrored{Session: 2, SourceEpoch: 8, Batches: []batch.Batch{record(1).Stamped(2, 5)}, SourceHW: core.Unknown})
		if a := b.answer(); a.Outcome != MirrorOK || b.s.logStart != 2 || b.s.leo != 3 {
			t.Errorf("%s: %+v with a log from %d to %d, want the source's first record", name, a, b.s.logStart, b.s.leo)
		}
	}
}

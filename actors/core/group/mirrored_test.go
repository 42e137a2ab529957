package group

import (
	"testing"

	"lockstep/actors/core"
)

func fromSource(offset core.Offset, fresh bool) MirrorOffsets {
	return MirrorOffsets{Topics: map[string]bool{"t": true}, Groups: []SourceGroup{
		{Group: "g", Offsets: []SourceOffset{{Topic: "t", Offset: offset, Fresh: fresh}}}}}
}

func asFinal(c MirrorOffsets) MirrorOffsets { c.Final = true; return c }

func (w *world) wantOffset(want core.Offset) {
	w.t.Helper()
	reply := w.do(OffsetFetch{Group: "g", Topics: []TopicPartitions{{Topic: "t", Partitions: []int32{0}}}})[0].(OffsetsFetched)
	if got := reply.Offsets[0].Offset; got != want {
		w.t.Fatalf("offset %d, want %d", got, want)
	}
}

func (w *world) mirror(c MirrorOffsets, want core.Offset, reason SkipReason) {
	w.t.Helper()
	if got := w.do(c)[0].(OffsetsMirrored).Skipped["g"]; got != reason {
		w.t.Fatalf("skip reason %d, want %d", got, reason)
	}
	w.wantOffset(want)
}

func (w *world) commitLocally(offset core.Offset) {
	w.do(OffsetCommit{Group: "g", Generation: -1, Offsets: []OffsetToCommit{{Topic: "t", Offset: offset}}})
}

func TestMirrorNeverRewindsALiveGroup(t *testing.T) {
	for protocol, join := range map[string]func(*world){
		"classic":  func(w *world) { w.join("g", "a", 0) },
		"consumer": func(w *world) { w.hear("g", "a", nil) },
	} {
		t.Run(protocol, func(t *testing.T) {
			w := small(t)
			w.topics("t:1")
			w.mirror(fromSource(50, true), 50, 0)
			join(w)
			w.mirror(fromSource(10, true), 50, SkippedLiveMembers)
			w.mirror(fromSource(60, true), 50, SkippedLiveMembers)
			w.mirror(MirrorOffsets{Topics: map[string]bool{"t": true}, Groups: []SourceGroup{{Group: "g"}}}, 50, 0)
			w.mirror(asFinal(fromSource(10, true)), 50, SkippedLiveMembers)
			w.mirror(asFinal(fromSource(60, true)), 60, 0)
		})
	}
}

func TestMembersThatReadOtherTopicsKeepNoOffset(t *testing.T) {
	w := small(t)
	w.topics("t:1")
	w.hear("g", "a", nil)
	offsetAfter := func(offsets ...SourceOffset) core.Offset {
		w.do(MirrorOffsets{Topics: map[string]bool{"other": true}, Groups: []SourceGroup{{Group: "g", Offsets: offsets}}})
		return w.do(OffsetFetch{Group: "g", Topics: []TopicPartitions{{Topic: "other", Partitions: []int32{0}}}})[0].(OffsetsFetched).Offsets[0].Offset
	}
	for _, offset := range []core.Offset{50, 10} {
		if got := offsetAfter(SourceOffset{Topic: "other", Offset: offset, Fresh: true}); got != offset {
			t.Errorf("offset %d, and the source has %d", got, offset)
		}
	}
	if got := offsetAfter(); got != core.Unknown {
		t.Errorf("offset %d, and the source has deleted it", got)
	}
}

func TestOnlyANewSourceCommitRewindsALocalOne(t *testing.T) {
	w := small(t)
	w.commitLocally(90)
	w.mirror(fromSource(50, false), 90, SkippedLocalCommit)
	w.mirror(fromSource(51, true), 51, 0)
}

func TestLaggingHighWatermarkDoesNotRewindAMirroredOffset(t *testing.T) {
	w := small(t)
	w.mirror(fromSource(50, true), 50, 0)
	lagging := fromSource(0, true)
	lagging.Groups[0].Offsets[0].KeepUpTo = 50
	w.mirror(lagging, 50, 0)
	lagging.Groups[0].Offsets[0].KeepUpTo = 49
	w.mirror(lagging, 0, 0)
}

func TestMirrorDeletesOnlyOffsetsThatItCopied(t *testing.T) {
	w := small(t)
	deleted := MirrorOffsets{Topics: map[string]bool{"t": true}, Groups: []SourceGroup{{Group: "g"}}}
	w.mirror(fromSource(50, true), 50, 0)
	w.mirror(MirrorOffsets{Topics: map[string]bool{"other": true}, Groups: deleted.Groups}, 50, 0)
	w.mirror(deleted, core.Unknown, 0)
	w.commitLocally(7)
	w.mirror(deleted, 7, 0)
}

func TestMirroredOffsetsExpireOnlyAfterTheMirrorLetsGo(t *testing.T) {
	for _, release := range []MirrorOffsets{asFinal(fromSource(50, false)), {Topics: map[string]bool{"t": true}, Complete: true}} {
		w := newWorld(t)
		w.settings.RetentionMs, w.settings.RetentionCheckMs = 1000, 100
		w.do(Resume{Settings: w.settings})
		w.mirror(fromSource(50, true), 50, 0)
		w.restart()
		w.wait(5000)
		w.wantOffset(50)
		w.mirror(release, 50, 0)
		w.wait(800)
		w.wantOffset(50)
		w.wait(400)
		w.wantOffset(core.Unknown)
	}
}

func TestUnchangedSourceOffsetsWriteNothing(t *testing.T) {
	w := small(t)
	w.mirror(fromSource(50, true), 50, 0)
	before := len(w.entries)
	if w.mirror(fromSource(50, true), 50, 0); len(w.entries) != before {
		t.Errorf("%d new journal entries", len(w.entries)-before)
	}
}

func TestMirroredOffsetsRespectTheShardLimit(t *testing.T) {
	w := small(t)
	c := fromSource(50, true)
	c.Groups[0].Offsets[0].Metadata = string(make([]byte, w.settings.MaxShardBytes))
	w.mirror(c, core.Unknown, SkippedShardFull)
	c.Unlimited = true
	w.mirror(c, 50, 0)
}

func TestTruncationLowersOffsetsBeyondTheCut(t *testing.T) {
	w := small(t)
	w.commitLocally(90)
	w.do(TruncateOffsets{Topic: "t", End: 95})
	w.do(TruncateOffsets{Topic: "t", Partition: 1, End: 5})
	w.wantOffset(90)
	w.do(TruncateOffsets{Topic: "t", End: 80})
	w.restart()
	w.wantOffset(80)
}

func TestTruncationLowersOffsetsOfOpenTransactions(t *testing.T) {
	w := small(t)
	w.commitLocally(70)
	w.do(TxnOffsetCommit{Group: "g", ProducerID: 7, Generation: -1, Offsets: []OffsetToCommit{{Topic: "t", Offset: 90}}})
	w.do(TruncateOffsets{Topic: "t", End: 80})
	w.restart()
	w.do(EndTxnOffsets{Group: "g", ProducerID: 7, Commit: true})
	w.wantOffset(80)
}

func TestTruncationNamesTheGroupsWhoseTransactionsMustAbort(t *testing.T) {
	w := small(t)
	w.do(TxnOffsetCommit{Group: "g", ProducerID: 7, Generation: -1, Offsets: []OffsetToCommit{{Topic: "t", Offset: 90}}})
	w.do(TxnOffsetCommit{Group: "below", ProducerID: 8, Generation: -1, Offsets: []OffsetToCommit{{Topic: "t", Offset: 80}}})
	// The second request follows a crash before the abort.
	for range 2 {
		skipped := w.do(TruncateOffsets{Topic: "t", End: 80, KeepPending: true})[0].(OffsetsMirrored).Skipped
		if len(skipped) != 1 || skipped["g"] != SkippedOpenTransaction {
			t.Fatalf("skipped %v, want only group g", skipped)
		}
		w.restart()
	}
}

func TestMembersFromBeforeARejoinDoNotBlockARewind(t *testing.T) {
	w := small(t)
	w.topics("t:1")
	w.wait(10)
	w.commitLocally(100)
	w.hear("g", "a", nil)
	committedAt := w.s.groups["g"].offsets[position{"t", 0}].CommittedAt
	rewind := func(offset core.Offset, rejoinedAt int64) MirrorOffsets {
		c := fromSource(offset, true)
		c.Groups[0].Offsets[0].RejoinedAt = rejoinedAt
		return c
	}
	w.mirror(rewind(20, committedAt-1), 100, SkippedLiveMembers)
	w.mirror(rewind(20, committedAt+1), 20, 0)
	w.mirror(rewind(10, committedAt-1), 10, 0) // the group has not committed here since
}

func TestOffsetsOfADeletedTopicAreRemoved(t *testing.T) {
	w := small(t)
	w.commitLocally(90)
	w.do(TruncateOffsets{Topic: "t", Deleted: core.TopicID{0xff}})
	w.wantOffset(90)
	w.do(OffsetCommit{Group: "g", Generation: -1, Offsets: []OffsetToCommit{{Topic: "t", TopicID: core.TopicID{7}, Offset: 90}}})
	w.do(TruncateOffsets{Topic: "t", Deleted: core.TopicID{7}, Further: 3})
	w.restart()
	w.wantOffset(core.Unknown)
	w.do(OffsetCommit{Group: "g", Generation: -1, Offsets: []OffsetToCommit{{Topic: "t", TopicID: core.TopicID{7}, Offset: 90}}})
	w.do(TruncateOffsets{Topic: core.OldCopyName("t", core.TopicID{7}), Deleted: core.TopicID{7}})
	w.wantOffset(core.Unknown)
}

func TestACopiedGroupHasTheSourcesTypeAndGoesWithItsOffsets(t *testing.T) {
	w := small(t)
	copied := fromSource(50, true)
	copied.Groups[0].HadConsumers = true
	w.mirror(copied, 50, 0)
	if got := w.do(DescribeGroup{Group: "g"})[0].(Described); got.Description.ProtocolType != consumerType || got.Description.State != Empty {
		t.Errorf("copied: %+v", got)
	}
	w.do(OffsetCommit{Group: "g", Generation: -1, Offsets: []OffsetToCommit{{Topic: "other", TopicID: core.TopicID{7}}}})
	deleted := MirrorOffsets{Topics: copied.Topics, Groups: []SourceGroup{{Group: "g", Deleted: true}}, Existing: map[core.TopicID]bool{{7}: true}}
	if w.mirror(deleted, core.Unknown, 0); !w.do(DescribeGroup{Group: "g"})[0].(Described).Found {
		t.Error("the group has lost the offset of a local topic")
	}
	deleted.Existing = map[core.TopicID]bool{}
	w.mirror(deleted, core.Unknown, 0)
	if got := w.do(DescribeGroup{Group: "g"})[0].(Described); got.Found {
		t.Errorf("deleted at the source: %+v", got)
	}
}

func TestMembersFromBeforeANewCopyDoNotBlockItsOffsets(t *testing.T) { // X19
	for protocol, join := range map[string]func(*world){
		"classic":  func(w *world) { w.join("g", "a", 0) },
		"consumer": func(w *world) { w.hear("g", "a", nil) },
	} {
		t.Run(protocol, func(t *testing.T) {
			w := small(t)
			w.topics("t:1")
			join(w)
			w.wait(1000)
			since := map[string]int64{"t": w.now * ms}
			followed := func(c MirrorOffsets) MirrorOffsets { c.FollowedSince = since; return c }
			w.mirror(followed(fromSource(50, true)), 50, 0)
			w.mirror(followed(MirrorOffsets{Topics: map[string]bool{"t": true}, Groups: []SourceGroup{{Group: "g"}}}), -1, 0)
			w.mirror(followed(fromSource(60, true)), 60, 0)
			join(w)
			w.mirror(followed(fromSource(70, true)), 60, SkippedLiveMembers)

			w.mirror(asFinal(fromSource(80, true)), 80, 0)
			w.wait(1000)
			since["t"] = w.now * ms
			w.mirror(followed(fromSource(10, true)), 80, SkippedLiveMembers)
		})
	}
}

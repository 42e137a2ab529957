package group

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

func moveOf(topic string, away bool) MirrorOffsets {
	return MirrorOffsets{Move: Move{Topics: map[string]bool{topic: true}, Groups: []string{"g"}, Away: away}}
}

func TestMoveDropsTheMembersOfOtherProtocols(t *testing.T) { // X19
	w := small(t)
	worker := joinOf("g", "a", 0)
	worker.ProtocolType = "connect"
	w.do(worker)
	hasMembers := func() bool {
		return w.do(ExportOffsets{Groups: []string{"g"}})[0].(OffsetsExported).Groups[0].HasMembers
	}
	before := hasMembers()
	if w.do(moveOf("t", true)); !before || hasMembers() {
		t.Errorf("the group has members before the move: %t, and after it: %t", before, hasMembers())
	}
}

func TestMoveDropsTheMembersThatReadItsTopics(t *testing.T) {
	for protocol, join := range map[string]func(*world, string){
		"classic": func(w *world, group string) {
			c := joinOf(group, "a", 0)
			c.InstanceID, c.Protocols[0].Metadata = new("static"), []byte{0, 0, 0, 0, 0, 1, 0, 1, 't'}
			w.do(c)
		},
		"consumer": func(w *world, group string) { w.hear(group, "a", nil) },
	} {
		t.Run(protocol, func(t *testing.T) {
			w := small(t)
			w.topics("t:1")
			join(w, "g")
			join(w, "excluded")
			hasMembers := func(group string) bool {
				return w.do(ExportOffsets{Groups: []string{group}})[0].(OffsetsExported).Groups[0].HasMembers
			}
			if w.do(moveOf("other", false)); !hasMembers("g") {
				t.Fatal("the move of another topic dropped the members")
			}
			if w.do(moveOf("t", false)); hasMembers("g") || !hasMembers("excluded") {
				t.Fatalf("members of the group that moved: %v, of the excluded one: %v", hasMembers("g"), hasMembers("excluded"))
			}
			if w.restart(); hasMembers("g") {
				t.Fatal("the members are back after a restart")
			}
		})
	}
}

func TestNewWriterDeletesTheOffsetsOfAFormerWriter(t *testing.T) {
	w := small(t)
	deleted := MirrorOffsets{Topics: map[string]bool{"t": true}, Groups: []SourceGroup{{Group: "g"}}}
	w.commitLocally(7)
	w.mirror(moveOf("other", true), 7, 0)
	w.mirror(deleted, 7, 0)
	w.mirror(moveOf("t", true), 7, 0)
	w.restart()
	w.mirror(deleted, core.Unknown, 0)
}

func TestUnfinishedTransactionDoesNotKeepAFormerWritersOffset(t *testing.T) { // X20
	w := small(t)
	w.commitLocally(7)
	w.do(TxnOffsetCommit{Group: "g", ProducerID: 1, Generation: -1, Offsets: []OffsetToCommit{{Topic: "t", Offset: 9}}})
	w.do(moveOf("t", true))
	w.do(MirrorOffsets{Topics: map[string]bool{"t": true}, Groups: []SourceGroup{{Group: "g", Deleted: true}}})
	w.do(EndTxnOffsets{Group: "g", ProducerID: 1, Commit: true})
	w.wantOffset(core.Unknown)
}

func TestOffsetOfATransactionIsUnstableAtASupersededSite(t *testing.T) {
	w := small(t)
	want := func(superseded bool, code perr.Code) {
		t.Helper()
		c := OffsetFetch{Group: "g", RequireStable: true, Topics: []TopicPartitions{{Topic: "t", Partitions: []int32{0}, Superseded: superseded}}}
		if got := w.do(c)[0].(OffsetsFetched).Offsets[0]; got.Code != code {
			t.Fatalf("%+v, want %v", got, code)
		}
	}
	w.commitLocally(7)
	want(true, perr.None)
	w.do(TxnOffsetCommit{Group: "g", ProducerID: 7, Generation: -1, Offsets: []OffsetToCommit{{Topic: "t", Offset: 9}}})
	w.do(EndTxnOffsets{Group: "g", ProducerID: 7, Commit: true})
	want(false, perr.None)
	want(true, perr.UnstableOffsetCommit)
}

func TestOffsetFromAnAsyncCopyIsUnstableAtASupersededSite(t *testing.T) {
	w := small(t)
	fetch := func(superseded bool) perr.Code {
		c := OffsetFetch{Group: "g", RequireStable: true, Topics: []TopicPartitions{{Topic: "t", Partitions: []int32{0}, Superseded: superseded}}}
		return w.do(c)[0].(OffsetsFetched).Offsets[0].Code
	}
	copied := MirrorOffsets{Topics: map[string]bool{"t": true}, Groups: versioned(20, OffsetVersion{Revision: 1, Transactional: true})}
	copied.Groups[0].Offsets[0].Async = true
	w.mirror(copied, 20, 0)
	asCopy := fetch(false)
	w.mirror(MirrorOffsets{Topics: copied.Topics, Final: true}, 20, 0) // the source is not read again
	if asWriter, superseded := fetch(false), fetch(true); asCopy != perr.None || asWriter != perr.None || superseded != perr.UnstableOffsetCommit {
		t.Fatalf("as a copy %v, at the writer %v, at the former writer %v", asCopy, asWriter, superseded)
	}
}

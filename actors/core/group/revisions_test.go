package group

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

func versioned(offset core.Offset, version OffsetVersion) []SourceGroup {
	groups := fromSource(offset, true).Groups
	groups[0].Offsets[0].OffsetVersion = version
	return groups
}

func TestFinalCopyTakesTheHighestRevision(t *testing.T) {
	for feedRevision, want := range map[int64]core.Offset{4: 50, 5: 50, 6: 20} {
		for _, feedSurvives := range []bool{false, true} {
			w := small(t)
			copied := MirrorOffsets{Topics: map[string]bool{"t": true}, Groups: versioned(20, OffsetVersion{Revision: feedRevision})}
			w.mirror(copied, 20, 0)
			copied.Final, copied.Logged = true, versioned(50, OffsetVersion{Revision: 5, Transactional: true})
			if !feedSurvives {
				copied.Groups = nil
			}
			w.mirror(copied, want, 0)
		}
	}
}

func TestLocalCommitOutranksEveryCopiedRevision(t *testing.T) {
	const future = int64(1) << 60
	w := small(t)
	w.mirror(MirrorOffsets{Topics: map[string]bool{"t": true}, Final: true, Groups: versioned(20, OffsetVersion{Revision: future})}, 20, 0)
	w.commitLocally(10)
	if exported := w.do(ExportOffsets{})[0].(OffsetsExported); exported.Groups[0].Versions[0].Revision <= future {
		t.Fatalf("exported %+v", exported)
	}
}

func TestCopiedOffsetOfATransactionIsUnstableUntilTheMove(t *testing.T) {
	w := small(t)
	stable := func() perr.Code {
		return w.do(OffsetFetch{Group: "g", RequireStable: true, Topics: []TopicPartitions{{Topic: "t", Partitions: []int32{0}}}})[0].(OffsetsFetched).Offsets[0].Code
	}
	copied := MirrorOffsets{Topics: map[string]bool{"t": true}, Groups: versioned(20, OffsetVersion{Revision: 1, Transactional: true})}
	w.mirror(copied, 20, 0)
	before := stable()
	w.mirror(asFinal(copied), 20, 0)
	if after := stable(); before != perr.UnstableOffsetCommit || after != perr.None {
		t.Fatalf("before the move %v, after it %v", before, after)
	}
}

func TestCommitOutranksTheMarkersOfDeletedOffsets(t *testing.T) { // X7
	const future = int64(1) << 60
	w := small(t)
	w.do(MirrorOffsets{Topics: map[string]bool{"t": true}, Final: true, MinRevision: future})
	w.restart()
	w.commitLocally(10)
	if exported := w.do(ExportOffsets{})[0].(OffsetsExported); len(exported.Groups) != 1 || exported.Groups[0].Versions[0].Revision <= future {
		t.Fatalf("exported %+v", exported)
	}
}

package transaction

import (
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/protocol/records"
)

func (w *world) addGroup(p producer) PartitionsAnswered {
	ref := w.next()
	w.do(AddPartitions{Ref: ref, ID: p.id, ProducerID: p.pid, Epoch: p.epoch, Groups: []string{"g"}, WantNote: true})
	a, _ := reply[PartitionsAnswered](w, ref)
	return a
}

// carriers settles the stage in flight, and lists how many offsets each of its partition markers carried.
func (w *world) carriers() (counts []int) {
	for _, e := range w.markers {
		if m, ok := e.(WriteMarker); ok && m.Note != nil {
			counts = append(counts, len(m.Note.Offsets))
		} else if ok {
			counts = append(counts, 0)
		}
	}
	w.settle(MarkerCommitted)
	return counts
}

func TestOnlyTheFirstTransactionWithOffsetsAnnouncesThem(t *testing.T) {
	w := newWorld(t)
	p := w.init("a")
	w.add(p, part(0, 0))
	first := w.addGroup(p)
	if len(first.Unannounced) != 1 || !first.Note.UsesOffsets {
		t.Fatalf("the first transaction: %+v", first)
	}
	w.end(p, true, false)
	w.settle(MarkerCommitted)
	w.restart()
	w.add(p, part(0, 0))
	if second := w.addGroup(p); second.Unannounced != nil || !second.Note.UsesOffsets || second.Note.Number <= first.Note.Number {
		t.Fatalf("the second transaction, after %+v: %+v", first.Note, second)
	}
}

func TestMarkersCarryOffsets(t *testing.T) {
	for _, c := range []struct {
		offsets int
		stages  [][]int
	}{{2, [][]int{{2, 2, 2}}}, {100, [][]int{{100}, {0, 0}}}} {
		for _, restart := range []bool{false, true} {
			w := newWorld(t)
			w.offsets = make([]records.TransactionNoteOffset, c.offsets)
			p := w.init("a")
			w.add(p, part(1, 0), part(1, 1), part(2, 0))
			w.addGroup(p)
			w.do(EndTxn{Ref: w.next(), ID: p.id, ProducerID: p.pid, Epoch: p.epoch, Commit: true, Topics: fixedClasses{gated: true}})
			if restart {
				w.restart()
			}
			for _, want := range c.stages {
				if got := w.carriers(); !slices.Equal(got, want) {
					t.Fatalf("%d offsets, restart %t: markers carry %v, want %v", c.offsets, restart, got, want)
				}
			}
			if _, last := w.markers[0].(EndOffsets); !last {
				t.Fatalf("the group must come last: %+v", w.markers)
			}
		}
	}
}

func TestSwitchoverNamesWhatTheDestinationCanFinish(t *testing.T) {
	for name, c := range map[string]struct {
		gated, offsets bool
		want           Phase
	}{"covered": {true, false, Ongoing}, "with offsets": {true, true, PrepareAbort}, "not gated": {false, false, PrepareAbort}} {
		w := newWorld(t)
		p := w.init("a")
		w.add(p, part(1, 3))
		if c.offsets {
			w.addGroup(p)
		}
		id := core.PartitionID{Topic: part(1, 3).Topic, Index: 3}
		w.do(AbortOpen{Topic: id.Topic, Index: id.Index, Producers: []int64{p.pid}, Topics: fixedClasses{gated: c.gated}})
		if len(w.named) != 1 || w.named[0].Partition != id || w.phase("a") != c.want {
			t.Fatalf("%s: %s, named %+v", name, w.phase("a"), w.named)
		}
		if note := w.named[0].Note; (note.Partial || note.UsesOffsets) != (c.want == PrepareAbort) {
			t.Errorf("%s: the destination would end %+v differently", name, note)
		}
	}
}

func TestSwitchoverThatWasCalledOffAbortsNothing(t *testing.T) {
	for moving, want := range map[core.TopicID]Phase{part(1, 0).Topic: PrepareAbort, {}: Ongoing} {
		w := newWorld(t)
		p := w.init("a")
		w.add(p, part(1, 0))
		w.do(AbortOpen{Topic: part(1, 0).Topic, IfUnprotected: []int64{p.pid}, Topics: handingOver{fixedClasses{}, moving}})
		if w.phase("a") != want {
			t.Errorf("while topic %s moves: %s, want %s", moving, w.phase("a"), want)
		}
	}
}

// Clients add partitions one by one, so the cost of one must not depend on those before it.
func BenchmarkAddPartitionsOneByOne(b *testing.B) {
	for b.Loop() {
		s := newState()
		apply(s, ProducerInitialized{ID: "a", TimeoutMs: 60_000})
		for i := range int32(5000) {
			add := AddPartitions{ID: "a", Partitions: []PartitionRecord{part(1, i)}, Topics: handingOver{allBut(part(9, 0).Topic), part(2, 0).Topic}}
			for _, ev := range decide(s, core.Now{}, add).Events {
				apply(s, ev)
			}
		}
		if n := len(s.txns["a"].Partitions); n != 5000 {
			b.Fatalf("the transaction has %d partitions", n)
		}
	}
}

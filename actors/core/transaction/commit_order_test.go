package transaction

import (
	"slices"
	"testing"

	"lockstep/actors/core"
)

type fixedClasses struct {
	gated     bool
	compacted core.TopicID
}

func (c fixedClasses) Gated(core.TopicID) bool        { return c.gated }
func (c fixedClasses) Compacted(id core.TopicID) bool { return id == c.compacted }

func TestGatedCommitRecordsProgressAfterOutput(t *testing.T) {
	changelog, output, offsets := Target{Partition: core.PartitionID{Topic: part(0, 0).Topic}}, Target{Partition: core.PartitionID{Topic: part(1, 0).Topic}}, Target{Group: "g"}
	for name, c := range map[string]struct {
		gated, restart bool
		stages         [][]Target
	}{
		"gated":           {true, false, [][]Target{{output}, {changelog}, {offsets}}},
		"not gated":       {false, false, [][]Target{{changelog, output, offsets}}},
		"after a restart": {true, true, [][]Target{{changelog, output}, {offsets}}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			p := w.init("a")
			w.add(p, part(0, 0), part(1, 0))
			w.do(AddPartitions{Ref: w.next(), ID: p.id, ProducerID: p.pid, Epoch: p.epoch, Groups: []string{offsets.Group}})
			w.do(EndTxn{Ref: w.next(), ID: p.id, ProducerID: p.pid, Epoch: p.epoch, Commit: true,
				Topics: fixedClasses{c.gated, changelog.Partition.Topic}})
			if c.restart {
				w.restart()
			}
			for _, want := range c.stages {
				w.settle(MarkerAgain) // a retry must not open the next stage
				w.wait(retryMax / ms)
				var got []Target
				for _, marker := range w.markers {
					got = append(got, answerTo(marker, MarkerCommitted).Target)
				}
				if !slices.Equal(got, want) || w.phase(p.id) != PrepareCommit {
					t.Fatalf("%s with markers %v in flight, want %v", w.phase(p.id), got, want)
				}
				w.settle(MarkerCommitted)
			}
			if w.phase(p.id) != CompleteCommit {
				t.Fatalf("%s after the last stage", w.phase(p.id))
			}
		})
	}
}

// allTakenOver has no SYNC mirror yet.
type allTakenOver struct{ fixedClasses }

func (allTakenOver) TakenOver(core.TopicID) bool { return true }

func TestCommitCarriesItsOffsetsBeforeTheOldSourceHasRejoined(t *testing.T) { // X5
	var l live
	r := TransactionRecord{Phase: int8(PrepareCommit), Partitions: []PartitionRecord{part(1, 0)}, Groups: []string{"g"}}
	l.orderCommit(&r, allTakenOver{}, 0)
	if _, reads := l.due[Target{Offsets: true}]; !reads || l.carried.unprotected != "" {
		t.Errorf("due: %v; the markers carry %+v", l.due, l.carried)
	}
}

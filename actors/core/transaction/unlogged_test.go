package transaction

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/protocol/perr"
)

// carrierSet has the topics with a SYNC mirror.
type carrierSet struct{ gatedSet }

func (s carrierSet) NamesProducers(id core.TopicID) bool { return s.Gated(id) }
func (carrierSet) IsCopy(core.TopicID) bool              { return false }
func (carrierSet) HandsOver(core.TopicID) bool           { return false }

// useAsOlderClient adds places to a transaction, and returns the answer to the verification of their first write.
func (w *world) useAsOlderClient(p producer, c AddPartitions) (a PartitionsAnswered) {
	c.ID, c.ProducerID, c.Epoch, c.Topics = p.id, p.pid, p.epoch, carrierSet{gatedSet{part(1, 0).Topic}}
	for _, c.Verify = range []bool{false, true} {
		c.Ref = w.next()
		w.do(c)
		a, _ = reply[PartitionsAnswered](w, c.Ref)
	}
	return a
}

func TestUnloggedTransactionIsNotTakenForTheOneBefore(t *testing.T) { // X32
	for name, places := range map[string]AddPartitions{"offsets": {Groups: []string{"g"}}, "unmirrored topic": {Partitions: []PartitionRecord{part(2, 0)}}} {
		t.Run(name, func(t *testing.T) {
			east, west := newWorld(t), newWorld(t)
			p := east.commitTo(part(1, 0))
			logged := partition.TxnNote{TransactionNote: *east.s.txns[p.id].note(), Outcome: partition.Committed}
			a := east.useAsOlderClient(p, places)
			if a.Unlogged == nil || a.Unlogged.Note.Number <= logged.Number || a.Unlogged.Note.Number >= east.s.txns[p.id].Number {
				t.Fatalf("between the numbers %d and %d comes %+v", logged.Number, east.s.txns[p.id].Number, a.Unlogged)
			}
			west.inherit(Log{Partition: part(1, 1), Opening: true, Armed: true, Notes: []partition.TxnNote{logged}}, logWith(t, Initialized{Announce: a.Unlogged}))
			if code := west.code(west.end(p, true, false)); code != perr.ProducerFenced {
				t.Errorf("after a move, the commit got %v", code)
			}
			if _, code := west.reinit(p); code != perr.None {
				t.Errorf("after a move, the request for a new epoch got %v", code)
			}
		})
	}
}

// movedSet has the topics that a SYNC mirror has taken over. They keep their gates until the site has rejoined.
type movedSet struct {
	gatedSet
	rejoined bool
}

func (movedSet) NamesProducers(core.TopicID) bool { return false }
func (s movedSet) Gated(id core.TopicID) bool     { return s.HandsOver(id) }
func (s movedSet) HandsOver(id core.TopicID) bool { return s.gatedSet.Gated(id) && !s.rejoined }
func (s movedSet) IsCopy(id core.TopicID) bool    { return s.gatedSet.Gated(id) && s.rejoined }

func TestFormerWriterStoresNoUnloggedTransactionUnderTheOldEpoch(t *testing.T) { // X32
	for _, rejoined := range []bool{false, true} {
		moved := movedSet{gatedSet{part(1, 0).Topic}, rejoined}
		ask := func(w *world, p producer, c AddPartitions, want perr.Code) {
			t.Helper()
			c.Ref, c.ID, c.ProducerID, c.Epoch, c.Groups, c.Topics = w.next(), p.id, p.pid, p.epoch, []string{"g"}, moved
			w.do(c)
			if a, _ := reply[PartitionsAnswered](w, c.Ref); a.Code != want {
				t.Errorf("%+v got %v, want %v", c, a.Code, want)
			}
		}
		begin, store := AddPartitions{Explicit: true}, AddPartitions{Verify: true}

		w := newWorld(t)
		p := w.commitTo(part(1, 0))
		w.useAsOlderClient(p, AddPartitions{Groups: []string{"g"}})
		ask(w, p, store, perr.CoordinatorLoadInProgress)

		w = newWorld(t)
		ask(w, w.commitTo(part(1, 0)), AddPartitions{}, perr.None) // a newer client has a new epoch already

		w = newWorld(t)
		p = w.commitTo(part(1, 0))
		ask(w, p, begin, perr.InvalidProducerIdMapping)
		w.do(InitProducerID{Ref: w.next(), ID: p.id, TimeoutMs: 60_000, ExpectedID: p.pid, ExpectedEpoch: p.epoch, Topics: moved})
		p.epoch++
		for range 2 {
			ask(w, p, begin, perr.None)
			ask(w, p, store, perr.None)
			w.end(p, true, false)
			w.settle(MarkerCommitted)
			w.restart() // one new epoch is enough
		}

		// The writes come back, and leave again.
		w.add(p, part(1, 0))
		w.end(p, true, false)
		w.settle(MarkerCommitted)
		ask(w, p, begin, perr.InvalidProducerIdMapping)
	}
}

func TestCommitCountsAsLoggedAlthoughItsTopicHasNoGateAtTheEnd(t *testing.T) { // X32
	w := newWorld(t)
	p := w.init("app")
	w.useAsOlderClient(p, AddPartitions{Partitions: []PartitionRecord{part(1, 0)}, WantNote: true})
	w.do(EndTxn{Ref: w.next(), ID: p.id, ProducerID: p.pid, Epoch: p.epoch, Commit: true, Topics: gatedSet{}})
	w.settle(MarkerCommitted)
	if a := w.useAsOlderClient(p, AddPartitions{Groups: []string{"g"}}); a.Code != perr.None || a.Unlogged == nil {
		t.Errorf("the next transaction, which has only offsets, gets %+v", a)
	}
}

func TestOnlyTheFirstUnloggedTransactionAfterACommitIsAnnounced(t *testing.T) {
	w := newWorld(t)
	p := w.commitTo(part(1, 0))
	offsets, mirrored := AddPartitions{Groups: []string{"g"}}, AddPartitions{Partitions: []PartitionRecord{part(1, 0)}}
	for i, step := range []struct {
		places            AddPartitions
		announced, commit bool
	}{{offsets, true, false}, {offsets, true, true}, {offsets, false, true}, {mirrored, false, true}, {offsets, true, true}} {
		if a := w.useAsOlderClient(p, step.places); (a.Unlogged != nil) != step.announced {
			t.Errorf("transaction %d is announced by %+v", i, a.Unlogged)
		}
		w.end(p, step.commit, false)
		w.settle(MarkerCommitted)
	}
}

func TestTransactionAbortsWhenItsOffsetsMove(t *testing.T) { // X20
	for moved, want := range map[string]perr.Code{"g": perr.ProducerFenced, "another": perr.None} {
		w := newWorld(t)
		p := w.init("app")
		w.useAsOlderClient(p, AddPartitions{Groups: []string{"g"}})
		w.do(AbortInGroups{Ref: w.next(), Groups: map[string]bool{moved: true}})
		w.settle(MarkerCommitted)
		commit := w.end(p, true, false)
		if w.settle(MarkerCommitted); w.code(commit) != want {
			t.Errorf("after a move of group %s, the commit did not get %v", moved, want)
		}
	}
}

func TestSuccessorElsewhereFencesAnUnloggedTransaction(t *testing.T) { // X23
	w := newWorld(t)
	own := w.init(sink.id)
	w.add(own, part(2, 0))
	w.inherit(logOf(1, partition.Committed, numbered(1<<60)))
	commit := w.end(own, true, true)
	if w.settle(MarkerCommitted); w.code(commit) != perr.ProducerFenced {
		t.Error("the replaced producer's commit was not fenced")
	}
	if _, code := w.reinit(own); code != perr.ProducerFenced {
		t.Errorf("its request for a new epoch got %v", code)
	}
}

func TestCommitOfOffsetsWaitsForStartingLeaders(t *testing.T) { // R12
	for _, c := range []struct {
		places AddPartitions
		commit bool
		want   perr.Code
	}{
		{AddPartitions{Groups: []string{"g"}}, true, perr.CoordinatorLoadInProgress},
		{AddPartitions{Groups: []string{"g"}}, false, perr.None},
		{AddPartitions{Partitions: []PartitionRecord{part(1, 0)}}, true, perr.None},
	} {
		w := newWorld(t)
		p := w.init("app")
		w.useAsOlderClient(p, c.places)
		ref := w.next()
		w.do(EndTxn{Ref: ref, ID: p.id, ProducerID: p.pid, Epoch: p.epoch, Commit: c.commit, LeadersStarting: true})
		if w.settle(MarkerCommitted); w.code(ref) != c.want {
			t.Errorf("%+v: got %v", c, w.code(ref))
		}
		retry := w.end(p, c.commit, false)
		if w.settle(MarkerCommitted); w.code(retry) != perr.None {
			t.Errorf("%+v: the retry got %v", c, w.code(retry))
		}
	}
}

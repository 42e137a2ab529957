package transaction

import (
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/protocol/perr"
	"lockstep/protocol/records"
)

// topicStates has the topics with a SYNC mirror, and whether each is being handed over.
type topicStates map[core.TopicID]bool

func (s topicStates) NamesProducers(id core.TopicID) bool { _, listed := s[id]; return listed }
func (topicStates) IsCopy(core.TopicID) bool              { return false }
func (s topicStates) HandsOver(id core.TopicID) bool      { return s[id] }

func (w *world) start(topics topicStates, moving bool) Initialized {
	w.t.Helper()
	ref := w.next()
	w.do(InitProducerID{Ref: ref, ID: sink.id, Fresh: w.fresh, TimeoutMs: 60_000, ExpectedID: -1, ExpectedEpoch: -1, Topics: topics, Moving: moving})
	started, _ := reply[Initialized](w, ref)
	return started
}

func (w *world) commitTo(parts ...PartitionRecord) producer {
	p := w.init(sink.id)
	w.add(p, parts...)
	w.end(p, true, false)
	w.settle(MarkerCommitted)
	return p
}

// logWith is the copy of a partition whose last record names a new producer.
func logWith(t *testing.T, started Initialized) Log {
	t.Helper()
	if started.Announce == nil {
		t.Fatalf("the new producer is not named: %+v", started)
	}
	return Log{Partition: PartitionRecord{Topic: started.Announce.Topics[0]}, Opening: true, Armed: true,
		Notes: []partition.TxnNote{{TransactionNote: *started.Announce.Note, Outcome: partition.Aborted}}}
}

func TestProducerWithAnIdleSuccessorStaysFenced(t *testing.T) { // X28
	local, protected := part(1, 0), part(2, 0)
	topics, east, west := topicStates{protected.Topic: false}, newWorld(t), newWorld(t)
	west.fresh = 1000
	first := east.commitTo(local, protected)
	east.restart()
	second := east.start(topics, false)
	if second.Announce == nil || !slices.Equal(second.Announce.Topics, []core.TopicID{protected.Topic}) {
		t.Fatalf("the new producer is named by %+v", second.Announce)
	}
	west.inherit(logWith(t, second))
	if _, code := west.reinit(first); code != perr.ProducerFenced {
		t.Errorf("after a move, the first producer got %v", code)
	}

	east.inherit(logWith(t, west.start(topics, false)))
	if _, code := east.reinit(producer{sink.id, second.ProducerID, second.Epoch}); code != perr.ProducerFenced {
		t.Errorf("after the move back, the second producer got %v", code)
	}
}

func TestIdleSuccessorGoesOnAfterAMove(t *testing.T) {
	east, west := newWorld(t), newWorld(t)
	east.commitTo(part(1, 0))
	second := east.start(topicStates{part(1, 0).Topic: false}, false)
	west.inherit(logWith(t, second))
	if _, code := west.reinit(producer{sink.id, second.ProducerID, second.Epoch}); code != perr.None {
		t.Errorf("the successor got %v", code)
	}
}

func TestRequestForAnEpochCanBeRepeatedAfterASecondMove(t *testing.T) {
	topics, east, west := topicStates{part(1, 0).Topic: false}, newWorld(t), newWorld(t)
	west.fresh = 1000
	east.commitTo(part(1, 0))
	started := east.start(topics, false)
	only, first := producer{sink.id, started.ProducerID, started.Epoch}, logWith(t, started)
	west.inherit(first)
	ref := west.next()
	west.do(InitProducerID{Ref: ref, ID: only.id, Fresh: west.fresh, TimeoutMs: 60_000, ExpectedID: only.pid, ExpectedEpoch: only.epoch, Topics: topics})
	lost, _ := reply[Initialized](west, ref)
	east.inherit(first, logWith(t, lost))
	if _, code := east.reinit(only); code != perr.None {
		t.Errorf("the retry got %v", code)
	}
}

func TestProducerWithoutASyncTopicIsNotNamed(t *testing.T) {
	w := newWorld(t)
	w.commitTo(part(1, 0))
	if started := w.start(topicStates{part(2, 0).Topic: false}, true); started.Code != perr.None || started.Announce != nil {
		t.Errorf("got %+v", started)
	}
}

func TestFormerWriterGivesNoEpochDuringAMove(t *testing.T) { // X28
	for moving, want := range map[bool]perr.Code{true: perr.NotCoordinator, false: perr.None} {
		w := newWorld(t)
		w.commitTo(part(1, 0))
		w.commitTo(part(2, 0)) // has no mirror
		if code := w.start(topicStates{part(1, 0).Topic: true}, moving).Code; code != want {
			t.Errorf("during the move: %v; got %v, want %v", moving, code, want)
		}
	}
}

func TestRequestForAnEpochThatWaitedThroughAMoveIsRefused(t *testing.T) { // X28
	for moved, want := range map[bool]perr.Code{true: perr.NotCoordinator, false: perr.None} {
		w, protected := newWorld(t), part(1, 0)
		w.add(w.commitTo(protected), part(2, 0)) // has no mirror, so its marker says nothing of the move
		ref := w.next()
		w.do(InitProducerID{Ref: ref, ID: sink.id, Fresh: w.fresh, TimeoutMs: 60_000, ExpectedID: -1, ExpectedEpoch: -1, Topics: topicStates{protected.Topic: false}})
		answered := answerTo(w.markers[0], MarkerCommitted)
		answered.Topics = topicStates{protected.Topic: moved}
		w.do(answered)
		if started, ok := reply[Initialized](w, ref); !ok || started.Code != want {
			t.Errorf("moved: %v; got %+v, want %v", moved, started, want)
		}
	}
}

// The isolated site has a fast clock, and its client never got the epoch.
func TestStartAtAnIsolatedWriterDoesNotFenceLaterProducers(t *testing.T) { // X23
	w := newWorld(t)
	w.commitTo(part(1, 0))
	w.start(topicStates{part(1, 0).Topic: false}, false)
	found, _ := Resolve([]Log{logOf(1, partition.Committed)})
	w.do(Inherit{Ref: w.next(), Transactions: found, RejoinedMs: w.now + 1})
	if _, code := w.reinit(sink); code != perr.None {
		t.Errorf("the producer of the other site got %v", code)
	}
}

func (s topicStates) Exists(id core.TopicID) bool { return s.NamesProducers(id) }

func TestIDWhoseTopicsAreDeletedIsNamedInAnother(t *testing.T) { // X31
	w := newWorld(t)
	own, other := part(1, 0).Topic, part(2, 0).Topic
	unnamed := func(topics topicStates) []*records.TransactionNote {
		ref := w.next()
		w.do(FindUnnamed{Ref: ref, Topics: topics})
		found, _ := reply[UnnamedFound](w, ref)
		return found.Notes
	}
	p := w.commitTo(part(1, 0))
	if got := unnamed(topicStates{own: false}); len(got) != 0 {
		t.Fatalf("an id whose topic exists is listed: %+v", got)
	}
	remaining := topicStates{other: false}
	got := unnamed(remaining)
	if len(got) != 1 || got[0].ProducerEpoch != p.epoch || !got[0].Empty {
		t.Fatalf("got %+v, want an empty note of epoch %d", got, p.epoch)
	}
	w.do(AddCarriers{Key: sink.id, Carriers: []core.TopicID{other}, Topics: remaining})
	if got := unnamed(remaining); len(got) != 0 || w.start(remaining, false).Announce == nil {
		t.Errorf("the id has not taken the other topic: %+v", got)
	}
}

func TestIDWithAnOpenInheritedTransactionIsNotNamed(t *testing.T) { // X31
	w := newWorld(t)
	w.add(w.init(sink.id), part(1, 0))
	open := *w.s.txns[sink.id]
	w.do(AbortOpen{Topic: part(1, 0).Topic, AnyProducer: true}) // the transaction goes on at the other site
	w.settle(MarkerCommitted)
	open.Partitions = []PartitionRecord{part(2, 0)}
	w.do(Inherit{Ref: w.next(), Transactions: []Resolution{{Record: open}}})
	ref := w.next()
	w.do(FindUnnamed{Ref: ref, Topics: topicStates{}})
	if found, _ := reply[UnnamedFound](w, ref); len(found.Notes) != 0 {
		t.Errorf("got %+v", found.Notes[0])
	}
}

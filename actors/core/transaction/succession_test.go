package transaction

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/protocol/perr"
)

func numbered(number int64) func(*Log) { return func(l *Log) { l.Notes[0].Number = number } }

func TestProducerThatWasReplacedAtTheSourceStaysFenced(t *testing.T) {
	w := newWorld(t)
	w.inherit(logOf(1, partition.Undecided))
	for _, replaced := range []producer{{sink.id, sink.pid, sink.epoch - 1}, {sink.id, sink.pid + 1, sink.epoch}} {
		if _, code := w.reinit(replaced); code != perr.ProducerFenced || len(w.markers) > 0 {
			t.Fatalf("%+v got %v, markers %+v", replaced, code, w.markers)
		}
	}
	if _, code := w.reinit(sink); code != perr.ConcurrentTransactions {
		t.Fatalf("the latest producer got %v", code)
	}
	w.settle(MarkerCommitted)
	if _, code := w.reinit(sink); code != perr.None {
		t.Fatalf("after its abort, the latest producer got %v", code)
	}
}

func TestOwnProducerThatWasReplacedElsewhereStaysFenced(t *testing.T) {
	for _, owesMarkers := range []bool{false, true} {
		w := newWorld(t)
		own := w.init(sink.id)
		w.add(own, part(1, 0))
		if w.do(AbortOpen{Topic: part(1, 0).Topic, AnyProducer: true}); !owesMarkers {
			w.settle(MarkerCommitted)
		}
		w.inherit(logOf(1, partition.Committed, numbered(1<<60)))
		w.restart()
		w.settle(MarkerCommitted)
		if _, code := w.reinit(own); code != perr.ProducerFenced || w.add(own, part(1, 0)) == perr.None {
			t.Errorf("the replaced producer got %v", code)
		}
		if _, code := w.reinit(sink); code != perr.None {
			t.Errorf("its successor got %v", code)
		}
	}
}

func TestReplacedProducerWithAnOpenLocalTransactionFencesNoSuccessor(t *testing.T) { // X23
	w := newWorld(t)
	own := w.init(sink.id)
	w.add(own, part(9, 0))
	found, _ := Resolve([]Log{logOf(1, partition.Committed, numbered(1))}) // the clock here is fast
	w.do(Inherit{Ref: w.next(), Transactions: found, RejoinedMs: w.s.txns[sink.id].StartMs + 1})
	for _, want := range []perr.Code{perr.ConcurrentTransactions, perr.None} { // during the abort, and after it
		if code := w.code(w.end(sink, true, false)); code != perr.None {
			t.Fatalf("the successor's repeated commit got %v", code)
		}
		if _, code := w.reinit(own); code != perr.ProducerFenced {
			t.Fatalf("the replaced producer got %v", code)
		}
		if _, code := w.reinit(sink); code != want {
			t.Fatalf("its successor got %v, want %v", code, want)
		}
		w.restart()
		w.settle(MarkerCommitted)
	}
}

func TestOwnProducerWithAFastClockIsReplacedAfterARejoin(t *testing.T) { // X23
	for _, ranSince := range []bool{false, true} {
		w := newWorld(t)
		own := w.init(sink.id)
		w.add(own, part(1, 0))
		w.do(AbortOpen{Topic: part(1, 0).Topic, AnyProducer: true})
		w.settle(MarkerCommitted)
		found, _ := Resolve([]Log{logOf(1, partition.Committed, numbered(1))})
		rejoinedMs := w.s.txns[sink.id].StartMs + 1
		if ranSince {
			rejoinedMs--
		}
		w.do(Inherit{Ref: w.next(), Transactions: found, RejoinedMs: rejoinedMs})
		if code := w.code(w.end(sink, true, false)); (code == perr.ProducerFenced) != ranSince {
			t.Errorf("the own producer ran after the rejoin: %v; the other's repeated commit got %v", ranSince, code)
		}
	}
}

func TestProducerThatTriedAStandbyWithAFastClockIsReplacedByALaterOne(t *testing.T) { // X23
	const sourceBeganMs, readAfterMs = 1, 500
	for beganAfterOwnMs, want := range map[int64]perr.Code{100: perr.None, -100: perr.ProducerFenced} {
		w := newWorld(t)
		own := w.init(sink.id)
		w.add(own, part(1, 0))
		w.do(AbortOpen{Topic: part(1, 0).Topic, AnyProducer: true})
		w.settle(MarkerCommitted)
		found, _ := Resolve([]Log{logOf(1, partition.Committed, numbered(sourceBeganMs*1000))})
		clocks := core.ClockReading{SourceMs: sourceBeganMs + readAfterMs, LocalMs: w.s.txns[sink.id].StartMs + beganAfterOwnMs + readAfterMs}
		w.do(Inherit{Ref: w.next(), Transactions: found, Clocks: clocks})
		if code := w.code(w.end(sink, true, false)); code != want {
			t.Errorf("the source's transaction began %d ms after the own one, and its repeated commit got %v, want %v", beganAfterOwnMs, code, want)
		}
	}
}

func TestReplacedProducerIsToldThatItIsFenced(t *testing.T) {
	w := newWorld(t)
	w.inherit(logOf(1, partition.Committed))
	wantFenced := func(p producer) {
		t.Helper()
		if add, end := w.add(p, part(1, 0)), w.code(w.end(p, true, false)); add != perr.ProducerFenced || end != perr.ProducerFenced {
			t.Errorf("%+v got %v for a partition and %v for a commit", p, add, end)
		}
	}
	wantFenced(producer{sink.id, sink.pid, sink.epoch - 1})
	wantFenced(producer{sink.id, sink.pid + 1, sink.epoch})
	w.init(sink.id)
	wantFenced(sink)

	w.init("idle") // its predecessor has written nothing
	ref := w.next()
	if w.do(EndTxn{Ref: ref, ID: "idle", ProducerID: sink.pid, Mirrored: true}); w.code(ref) != perr.ProducerFenced {
		t.Errorf("a producer that no log names got %v", w.code(ref))
	}
}

func TestMovedProducerCanRepeatItsRequestForAnEpoch(t *testing.T) {
	w := newWorld(t)
	w.inherit(logOf(1, partition.Committed))
	first, _ := w.reinit(sink)
	if again, code := w.reinit(sink); code != perr.None || again != first {
		t.Fatalf("the retry got %+v and %v, want %+v", again, code, first)
	}
	w.reinit(first)
	if _, code := w.reinit(sink); code != perr.ProducerFenced {
		t.Fatalf("a request from two epochs ago got %v", code)
	}
}

// The source's clock is far ahead, and a second move finds its transaction in the logs again.
func TestInheritedTransactionDoesNotReplaceItsSuccessor(t *testing.T) {
	w := newWorld(t)
	old := logOf(1, partition.Committed, numbered(1<<60))
	w.inherit(old)
	successor := w.init(sink.id)
	w.inherit(old)
	if code := w.add(successor, part(1, 0)); code != perr.None {
		t.Fatalf("the successor got %v", code)
	}
}

func TestEndIsSentElsewhereWhenTheTopicHasMoved(t *testing.T) {
	w := newWorld(t)
	p := w.init("a")
	w.add(p, part(1, 0))
	first := w.end(p, true, true)
	w.settle(MarkerMoved)
	if waiting, again := w.code(first), w.code(w.end(p, true, true)); waiting != perr.NotCoordinator || again != perr.NotCoordinator {
		t.Fatalf("the commit got %v and its repeat %v", waiting, again)
	}
}

// allBut has a SYNC mirror for every topic but one.
type allBut core.TopicID

func (c allBut) Gated(id core.TopicID) bool { return id != core.TopicID(c) }
func (allBut) Compacted(core.TopicID) bool  { return false }

func TestUnprotectedTopicIsAnnouncedUnlessItCameFirst(t *testing.T) {
	w, protected, local := newWorld(t), part(1, 0), part(2, 0)
	p := w.init("a")
	produce := func(to PartitionRecord) PartitionsAnswered {
		ref := w.next()
		w.do(AddPartitions{Ref: ref, ID: p.id, ProducerID: p.pid, Epoch: p.epoch, Partitions: []PartitionRecord{to}, WantNote: to != local, Topics: allBut(local.Topic)})
		a, _ := reply[PartitionsAnswered](w, ref)
		return a
	}
	if a, b := produce(local), produce(protected); a.Unannounced != nil || b.Unannounced != nil || !b.Note.Partial {
		t.Fatalf("with the unprotected topic first: %+v, %+v", a, b)
	}
	for _, restart := range []bool{false, true} {
		w.end(p, true, false)
		w.settle(MarkerCommitted)
		if a := produce(protected); a.Note.Partial {
			t.Fatalf("the next transaction begins with %+v", a.Note)
		}
		if restart {
			w.restart()
		}
		if a := produce(local); a.Unannounced == nil || !a.Note.Partial || a.Note.UnprotectedTopic != local.Name {
			t.Fatalf("with the unprotected topic last: %+v", a)
		}
	}
}

func TestCommitWithoutRecordsFailsIfItsTopicMovesFirst(t *testing.T) {
	w := newWorld(t)
	p := w.init("a")
	w.addGroup(p)
	first := w.end(p, true, false)
	if !w.markers[0].(EndOffsets).Alone {
		t.Fatalf("%+v does not wait for metadata sync", w.markers[0])
	}
	w.settle(MarkerMoved)
	w.restart()
	w.settle(MarkerCommitted)
	if waiting, again := w.code(first), w.code(w.end(p, true, false)); waiting != perr.NotCoordinator || again != perr.ProducerFenced {
		t.Fatalf("the commit got %v and its repeat %v", waiting, again)
	}
}

// This site's clock is ahead of the one at which the transaction began.
func TestOpenInheritedTransactionReplacesAnOwnOneWithAHigherNumber(t *testing.T) {
	w := newWorld(t)
	own := w.init(sink.id)
	w.add(own, part(1, 0))
	w.end(own, true, false)
	w.settle(MarkerCommitted)
	w.inherit(logOf(1, partition.Undecided, numbered(1)))
	for range 2 {
		ref := w.end(sink, true, false)
		if w.settle(MarkerCommitted); w.code(ref) != perr.None {
			t.Fatalf("the commit got %v", w.code(ref))
		}
	}
}

// tookOver has taken every topic over but one, which has a SYNC mirror.
type tookOver core.TopicID

func (tookOver) Gated(core.TopicID) bool          { return true }
func (tookOver) Compacted(core.TopicID) bool      { return false }
func (c tookOver) TakenOver(id core.TopicID) bool { return id != core.TopicID(c) }

func TestTopicThatWasTakenOverIsNamedUntilItHasAMirror(t *testing.T) {
	w, protected, local := newWorld(t), part(1, 0), part(2, 0)
	p := w.init("a")
	produce := func(to PartitionRecord) PartitionsAnswered {
		ref := w.next()
		w.do(AddPartitions{Ref: ref, ID: p.id, ProducerID: p.pid, Epoch: p.epoch, Partitions: []PartitionRecord{to}, WantNote: true, Topics: tookOver(protected.Topic)})
		a, _ := reply[PartitionsAnswered](w, ref)
		return a
	}
	produce(protected)
	a := produce(local)
	if a.Unannounced == nil || a.Note.Partial || len(a.Note.TakenOver) != 1 {
		t.Fatalf("the mirror is not told of the second topic: %+v", a)
	}
	announced := logOf(1, partition.Undecided, func(l *Log) { l.Notes[0].TakenOver = a.Note.TakenOver })
	if found, _ := Resolve([]Log{announced}); found[0].Record.phase() != PrepareAbort || found[0].Problem == "" {
		t.Errorf("without a copy of that topic: %+v", found)
	}
	if found, _ := Resolve([]Log{announced, logOf(2, partition.Undecided)}); found[0].Record.phase() != Ongoing || found[0].Problem != "" {
		t.Errorf("after that topic has become SYNC: %+v", found)
	}
	for topic := range byte(maxTakenOver) {
		a = produce(part(3+topic, 0))
	}
	if a.Unannounced == nil || !a.Note.Partial {
		t.Errorf("with more topics than a begin record lists: %+v", a)
	}
}

func TestTransactionThatHasMovedBackIsListedOnce(t *testing.T) { // X15
	w := newWorld(t)
	own := w.init(sink.id)
	w.add(own, part(1, 0))
	number := w.s.txns[sink.id].Number
	w.do(AbortOpen{Topic: part(1, 0).Topic, AnyProducer: true})
	w.settle(MarkerCommitted)
	w.inherit(logOf(1, partition.Undecided, numbered(number), func(l *Log) {
		l.Notes[0].ProducerId, l.Notes[0].ProducerEpoch, l.Open = own.pid, own.epoch, []partition.OpenTxn{{ProducerID: own.pid, Epoch: own.epoch}}
	}))
	ref := w.next()
	w.do(ListTransactions{Ref: ref, LongerMs: -1})
	if listed, _ := reply[Listed](w, ref); len(listed.Txns) != 1 || listed.Txns[0].Phase != Ongoing {
		t.Errorf("got %+v", listed.Txns)
	}
}

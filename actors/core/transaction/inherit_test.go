package transaction

import (
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/protocol/perr"
	"lockstep/protocol/records"
)

// sink is a producer of the source.
var sink = producer{"sink", 7, 3}

// logOf is an armed, opening partition with transaction 10 of sink.
func logOf(topic byte, outcome partition.Outcome, change ...func(*Log)) Log {
	note := partition.TxnNote{Outcome: outcome, TransactionalId: sink.id, ProducerId: sink.pid,
		ProducerEpoch: sink.epoch, LastEpoch: -1, TimeoutMs: 60_000, Number: 10}
	log := Log{Partition: part(topic, 0), Opening: true, Armed: true, Notes: []partition.TxnNote{note}}
	if outcome == partition.Undecided {
		log.Open = []partition.OpenTxn{{ProducerID: sink.pid, Epoch: sink.epoch}}
	}
	for _, c := range change {
		c(&log)
	}
	return log
}

func withOffsets(log *Log) {
	log.Notes[0].UsesOffsets = true
	if log.Notes[0].Outcome == partition.Committed {
		log.Notes[0].Offsets = []records.TransactionNoteOffset{{Group: "g", Offset: 50, Revision: 1}}
	}
}

func partial(log *Log) { log.Notes[0].Partial, log.Notes[0].UnprotectedTopic = true, "local" }

func TestResolve(t *testing.T) {
	open, committed := logOf(1, partition.Undecided), logOf(2, partition.Committed, withOffsets)
	for name, c := range map[string]struct {
		logs    []Log
		want    Phase
		offsets int
		problem string
	}{
		"open":                 {[]Log{open, logOf(2, partition.Undecided)}, Ongoing, 0, ""},
		"open with offsets":    {[]Log{open, logOf(2, partition.Undecided, withOffsets)}, PrepareAbort, 0, ""},
		"one commit marker":    {[]Log{open, committed}, PrepareCommit, 1, ""},
		"one abort marker":     {[]Log{open, logOf(2, partition.Aborted)}, PrepareAbort, 0, ""},
		"marker of the former": {[]Log{open, logOf(2, partition.Committed, func(l *Log) { l.Notes[0].Number-- })}, Ongoing, 0, ""},
		"not armed":            {[]Log{logOf(1, partition.Undecided, func(l *Log) { l.Armed = false }), committed}, PrepareAbort, 0, "is not SYNC"},
		"no begin record":      {[]Log{open, logOf(3, partition.Undecided, func(l *Log) { l.Notes = nil }), committed}, PrepareAbort, 0, "does not name"},
		"unprotected topic":    {[]Log{open, logOf(2, partition.Undecided, partial)}, PrepareAbort, 0, "has no SYNC mirror"},
		"the former had one":   {[]Log{open, logOf(2, partition.Aborted, partial, numbered(9))}, Ongoing, 0, "has no SYNC mirror"},
		"deleted topic":        {[]Log{open, logOf(2, partition.Undecided, func(l *Log) { l.Deleted, l.Armed = true, false })}, Ongoing, 0, ""},
		"a topic stays":        {[]Log{open, logOf(2, partition.Undecided, func(l *Log) { l.Opening = false })}, Ongoing, 0, "does not move"},
		"a partial switchover": {[]Log{logOf(1, partition.Undecided, func(l *Log) { l.HandedOver = true }), logOf(2, partition.Undecided, func(l *Log) { l.Opening = false })}, PrepareAbort, 0, "does not move"},
	} {
		found, offsets := Resolve(c.logs)
		if r := found[0]; len(found) != 1 || r.Record.phase() != c.want || len(offsets) != c.offsets || !strings.Contains(r.Problem, c.problem) || (r.Problem == "") != (c.problem == "") {
			t.Errorf("%s: %+v with offsets %+v", name, found, offsets)
		}
	}
}

func TestResolutionNamesTheDecidingMarker(t *testing.T) {
	found, _ := Resolve([]Log{logOf(1, partition.Undecided), logOf(2, partition.Committed, func(l *Log) { l.Notes[0].At = 17 })})
	if want := part(2, 0).Name + "-0@17"; found[0].Record.DecidedBy != want {
		t.Errorf("decided by %q, want %q", found[0].Record.DecidedBy, want)
	}
}

func (w *world) inherit(logs ...Log) {
	found, _ := Resolve(logs)
	w.do(Inherit{Ref: w.next(), Transactions: found})
}

func TestInheritedTransactionIsCommittedByItsProducer(t *testing.T) {
	for _, bump := range []bool{false, true} {
		w := newWorld(t)
		w.init(sink.id) // from an earlier time as the writer
		w.inherit(logOf(1, partition.Undecided), logOf(2, partition.Undecided))
		w.restart()
		w.inherit(logOf(1, partition.Undecided))
		if code := w.add(sink, part(3, 0)); code != perr.None {
			t.Fatalf("adding a partition: %v", code)
		}
		list := w.next()
		w.do(ListTransactions{Ref: list, Producers: []int64{sink.pid}, LongerMs: -1})
		if listed, _ := reply[Listed](w, list); len(listed.Txns) != 1 || listed.Txns[0] != (ListedTransaction{sink.id, sink.pid, Ongoing, true}) {
			t.Fatalf("listed %+v", listed)
		}
		end := w.end(sink, true, bump)
		if len(w.markers) != 3 || !w.markers[0].(WriteMarker).Inherited || !w.markers[0].(WriteMarker).Commit {
			t.Fatalf("markers %+v", w.markers)
		}
		w.settle(MarkerCommitted)
		if first, again := w.code(end), w.code(w.end(sink, true, bump)); first != perr.None || again != perr.None {
			t.Fatalf("the commit got %v and its repeat %v", first, again)
		}
	}
}

func TestEmptyAbortAfterAMoveRenewsTheProducer(t *testing.T) { // X13
	for _, p := range []producer{sink, {sink.id, sink.pid, sink.epoch + 2}} { // the second has since committed only offsets
		w := newWorld(t)
		w.inherit(logOf(1, partition.Committed))
		for range 2 { // the first response is lost
			ended, _ := reply[Ended](w, w.end(p, false, true))
			if ended.RenewTimeoutMs != 60_000 {
				t.Fatalf("the abort got %+v", ended)
			}
			ref := w.next()
			w.do(InitProducerID{Ref: ref, ID: p.id, Fresh: 99, TimeoutMs: ended.RenewTimeoutMs, ExpectedID: ended.ProducerID, ExpectedEpoch: ended.Epoch})
			if renewed, _ := reply[Initialized](w, ref); renewed.ProducerID != 99 || renewed.Epoch != p.epoch+1 {
				t.Fatalf("the renewal got %+v", renewed)
			}
		}
		w.init(p.id)
		if code := w.code(w.end(p, false, true)); code != perr.ProducerFenced {
			t.Errorf("the abort of a replaced producer got %v", code)
		}
	}
}

func TestInheritedTransactionTakesOnlyWhatCanMoveAgain(t *testing.T) {
	w, local := newWorld(t), part(9, 0)
	w.inherit(logOf(1, partition.Undecided))
	verify := func(to PartitionRecord) PartitionsAnswered {
		ref := w.next()
		w.do(AddPartitions{Ref: ref, ID: sink.id, ProducerID: sink.pid, Epoch: sink.epoch, Partitions: []PartitionRecord{to}, Verify: true, WantNote: true, Topics: allBut(local.Topic)})
		a, _ := reply[PartitionsAnswered](w, ref)
		return a
	}
	if topic, group := verify(local).Code, w.addGroup(sink).Code; topic != perr.InvalidProducerIdMapping || group != perr.InvalidProducerIdMapping {
		t.Fatalf("an unprotected topic got %v, and a group %v", topic, group)
	}
	if a := verify(part(2, 0)); a.Code != perr.None || len(a.Missing) > 0 || a.Note.TransactionalId != sink.id || a.Note.Number != 10 {
		t.Fatalf("a partition that may have been added at the source got %+v", a)
	}
	w.do(AbortOpen{Topic: part(1, 0).Topic, AnyProducer: true})
	verify(part(2, 0))
	w.end(sink, true, false)
	w.settle(MarkerCommitted)
	if code := verify(part(2, 0)).Code; code != perr.InvalidProducerIdMapping {
		t.Fatalf("the next transaction got %v", code)
	}
}

type handingOver struct {
	TopicClasses
	topic core.TopicID
}

func (h handingOver) HandsOver(id core.TopicID) bool { return id == h.topic }

func TestTransactionStartsNoPartitionBesideOneThatHasMoved(t *testing.T) {
	w := newWorld(t)
	w.inherit(logOf(1, partition.Undecided))
	for to, want := range map[PartitionRecord]perr.Code{part(1, 1): perr.None, part(2, 0): perr.ConcurrentTransactions} {
		ref := w.next()
		w.do(AddPartitions{Ref: ref, ID: sink.id, ProducerID: sink.pid, Epoch: sink.epoch, Partitions: []PartitionRecord{to}, WantNote: true,
			Topics: handingOver{allBut(part(9, 0).Topic), part(1, 0).Topic}})
		if a, _ := reply[PartitionsAnswered](w, ref); a.Code != want {
			t.Errorf("%v got %v, want %v", to, a.Code, want)
		}
	}
}

func TestTransactionCommitsNoPartBesideOneThatHasMoved(t *testing.T) {
	for moved, commits := range map[core.TopicID]bool{part(1, 0).Topic: false, part(9, 0).Topic: true} {
		w := newWorld(t)
		w.inherit(logOf(1, partition.Undecided), logOf(2, partition.Undecided))
		ref := w.next()
		w.do(EndTxn{Ref: ref, ID: sink.id, ProducerID: sink.pid, Epoch: sink.epoch, Commit: true, Topics: handingOver{allBut(part(9, 0).Topic), moved}})
		if code := w.code(ref); len(w.markers) > 0 != commits || (code == perr.NotCoordinator) == commits {
			t.Errorf("topic %v moves: got %v and the markers %+v", moved, code, w.markers)
		}
	}
}

func TestPartitionThatMovesLaterGetsTheSameOutcome(t *testing.T) {
	w := newWorld(t)
	w.inherit(logOf(1, partition.Undecided))
	w.end(sink, true, false)
	w.settle(MarkerCommitted)
	w.inherit(logOf(2, partition.Undecided))
	if len(w.markers) != 1 || !w.markers[0].(WriteMarker).Commit {
		t.Fatalf("markers %+v", w.markers)
	}
}

func TestEarlierInheritedTransactionEndsBesideALaterOne(t *testing.T) { // X12
	earlier, later := logOf(1, partition.Undecided), logOf(2, partition.Undecided, numbered(11))
	for _, moves := range [][2]Log{{earlier, later}, {later, earlier}} {
		w := newWorld(t)
		w.inherit(moves[0])
		w.inherit(moves[1])
		for _, want := range []struct {
			topic  core.TopicID
			commit bool
		}{{earlier.Partition.Topic, false}, {later.Partition.Topic, true}} {
			if len(w.markers) != 1 || w.markers[0].(WriteMarker).Partition.Topic != want.topic || w.markers[0].(WriteMarker).Commit != want.commit {
				t.Fatalf("markers %+v, want %+v", w.markers, want)
			}
			w.settle(MarkerCommitted)
			w.end(sink, true, false)
		}
	}
}

func TestSuccessorAbortsTheInheritedTransaction(t *testing.T) {
	w := newWorld(t)
	w.inherit(logOf(1, partition.Undecided))
	ref := w.next()
	w.do(InitProducerID{Ref: ref, ID: sink.id, Fresh: w.fresh, TimeoutMs: 60_000, ExpectedID: -1, ExpectedEpoch: -1})
	if w.code(ref) != perr.ConcurrentTransactions || len(w.markers) != 1 || w.markers[0].(WriteMarker).Commit {
		t.Fatalf("InitProducerId got %v, markers %+v", w.code(ref), w.markers)
	}
	w.settle(MarkerCommitted)
	if successor, zombie := w.init(sink.id), w.code(w.end(sink, true, false)); successor.epoch == 0 || zombie != perr.ProducerFenced {
		t.Fatalf("the successor is %+v, and the old producer's commit got %v", successor, zombie)
	}
}

func TestInheritedTransactionShowsItsFirstStart(t *testing.T) {
	const beganMs = 2000
	w := newWorld(t)
	w.wait(30_000)
	w.inherit(logOf(1, partition.Undecided, func(log *Log) { log.Notes[0].Number = beganMs * 1000 }))
	describe, list := w.next(), w.next()
	w.do(DescribeTransaction{Ref: describe, ID: sink.id})
	w.do(ListTransactions{Ref: list, LongerMs: 10_000})
	described, _ := reply[Described](w, describe)
	if listed, _ := reply[Listed](w, list); described.Txn.StartMs != beganMs || len(listed.Txns) != 1 {
		t.Fatalf("it began at %d, and those older than 10 s are %+v", described.Txn.StartMs, listed.Txns)
	}
}

func TestInheritedTransactionTimesOut(t *testing.T) {
	w := newWorld(t)
	w.inherit(logOf(1, partition.Undecided))
	w.wait(60_000)
	if len(w.markers) != 1 || w.markers[0].(WriteMarker).Commit {
		t.Fatalf("markers %+v", w.markers)
	}
}

// The transaction began here, and was still open at the other cluster when the writes came back.
func TestOwnTransactionIsInheritedBack(t *testing.T) {
	w := newWorld(t)
	p := w.init(sink.id)
	w.add(p, part(1, 0))
	number := w.s.txns[sink.id].Number
	w.do(AbortOpen{Topic: part(1, 0).Topic, AnyProducer: true})
	w.inherit(logOf(1, partition.Undecided, func(l *Log) {
		l.Open[0].ProducerID, l.Notes[0].ProducerId, l.Notes[0].ProducerEpoch, l.Notes[0].Number = p.pid, p.pid, p.epoch, number
	}))
	early := w.add(p, part(2, 0))
	if w.settle(MarkerCommitted); early != perr.ConcurrentTransactions || w.add(p, part(2, 0)) != perr.None {
		t.Fatalf("a partition must be added after the local abort, and not before it: %v", early)
	}
	end := w.end(p, true, false)
	w.settle(MarkerCommitted)
	next := w.init(sink.id)
	w.add(next, part(1, 0))
	w.end(next, false, false)
	if w.code(end) != perr.None || len(w.markers) != 1 || w.markers[0].(WriteMarker).Inherited {
		t.Fatalf("the commit got %v, and the next transaction has markers %+v", w.code(end), w.markers)
	}
}

func TestRestoredRecordDoesNotHideAnInheritedTransaction(t *testing.T) {
	w := newWorld(t)
	restored := w.init(sink.id)
	w.add(restored, part(1, 0))
	w.end(restored, false, true) // as a failback aborts it, with a higher epoch
	w.settle(MarkerCommitted)
	later := producer{restored.id, restored.pid, restored.epoch + 1}
	w.inherit(logOf(1, partition.Undecided, func(l *Log) {
		l.Open[0].ProducerID, l.Open[0].Epoch = later.pid, later.epoch
		l.Notes[0].ProducerId, l.Notes[0].ProducerEpoch, l.Notes[0].Number = later.pid, later.epoch, 1<<62
	}))
	end := w.end(later, true, false)
	w.settle(MarkerCommitted)
	if code := w.code(end); code != perr.None {
		t.Fatalf("the commit got %v", code)
	}
}

func TestClientCannotNameAnInheritedRecord(t *testing.T) {
	w := newWorld(t)
	w.inherit(logOf(1, partition.Undecided))
	forged := producer{inheritedKey(sink.id, sink.pid), sink.pid, sink.epoch}
	_, code := w.reinit(forged)
	if add, end := w.add(forged, part(2, 0)), w.code(w.end(forged, true, false)); code == perr.None || add == perr.None || end == perr.None || len(w.markers) > 0 {
		t.Fatalf("init %v, add %v, end %v, markers %+v", code, add, end, w.markers)
	}
}

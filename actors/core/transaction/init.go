package transaction

import (
	"fmt"
	"math"
	"slices"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

// init gives the asker an epoch above all others of the id. What is open is aborted first, and what is decided is
// finished first: then a new epoch is drawn, so that the one the abort used is nobody's.
func (t *turn) init(c InitProducerID) {
	refuse := func(code perr.Code, text string) {
		t.reply(Initialized{Ref: c.Ref, Code: code, Text: text, ProducerID: -1, Epoch: -1})
	}
	r := t.record
	switch {
	case c.ID == "":
		refuse(perr.InvalidRequest, "the transactional id is empty")
		return
	case c.TimeoutMs <= 0 || int64(c.TimeoutMs) > t.s.settings.MaxTimeoutMs:
		refuse(perr.InvalidTransactionTimeout, fmt.Sprintf("transaction.timeout.ms is %d; it must be positive and at most transaction.max.timeout.ms (%d)", c.TimeoutMs, t.s.settings.MaxTimeoutMs))
		return
	case r != nil && r.Replaced:
		refuse(perr.ConcurrentTransactions, replacedText)
		return
	case r == nil:
		if code, text := t.s.noRoom(idCost + int64(len(c.ID))); code != 0 {
			refuse(code, text)
			return
		}
		if t.s.txns[inheritedKey(c.ID, c.ExpectedID)] != nil && !exhausted(c.ExpectedEpoch) {
			// The epochs count on under the new producer id, so that a retry of this request is recognized.
			t.initialize(c, c.Fresh, c.ExpectedID, c.ExpectedEpoch+1, c.ExpectedEpoch)
		} else {
			t.initialize(c, c.Fresh, -1, t.s.firstEpoch(c.ID), -1)
		}
		return
	}
	expected := c.ExpectedID >= 0
	if expected && c.ExpectedID != r.ProducerID && !t.s.changedProducerID(r, c) {
		refuse(perr.ProducerFenced, "")
		return
	}
	switch phase := r.phase(); {
	case phase == Ongoing && expected && c.ExpectedEpoch != r.Epoch && fenceOlderEpochs:
		refuse(perr.ProducerFenced, "") // what is open is its successor's
	case phase == Ongoing:
		t.fence()
		t.wait(waiter{init: &c})
	case phase.prepared():
		t.wait(waiter{init: &c})
	case exhausted(r.Epoch) && (!expected || c.ExpectedEpoch == r.Epoch || r.Epoch == math.MaxInt16 && c.ExpectedEpoch == r.LastEpoch):
		last := int16(-1)
		if expected {
			last = c.ExpectedEpoch
		}
		t.initialize(c, c.Fresh, r.ProducerID, 0, last)
	case !expected:
		t.initialize(c, r.ProducerID, r.PreviousID, r.Epoch+1, -1)
	case c.ExpectedEpoch == r.Epoch && c.ExpectedID == r.ProducerID:
		t.initialize(c, r.ProducerID, r.PreviousID, r.Epoch+1, r.Epoch)
	case c.ExpectedEpoch == r.LastEpoch: // the answer of the first try was not heard, and nobody came between
		t.initialize(c, r.ProducerID, r.PreviousID, r.Epoch, r.LastEpoch)
	default:
		refuse(perr.ProducerFenced, "")
	}
}

func (t *turn) initialize(c InitProducerID, producer, previous int64, epoch, last int16) {
	t.happen(ProducerInitialized{ID: c.ID, ProducerID: producer, PreviousID: previous, Epoch: epoch, LastEpoch: last, TimeoutMs: c.TimeoutMs, At: t.now.Wall})
	t.followInherited()
	note := t.nameProducer(c.Topics)
	t.used()
	t.reply(Initialized{Ref: c.Ref, ProducerID: producer, Epoch: epoch, Announce: note})
}

// fence aborts the open transaction under an epoch that no producer has: whoever wrote in it cannot go on, unless it asks
// before a successor does.
func (t *turn) fence() {
	epoch := t.record.Epoch
	if epoch < math.MaxInt16 && bumpAtFence {
		epoch++
	}
	t.prepare(false, epoch, t.record.Epoch, -1)
}

func (t *turn) wait(w waiter) {
	w.until = t.now.Mono + holdNs
	if boundShards && len(t.waiters) >= maxWaiters {
		t.tell(t.waiters[0], perr.ConcurrentTransactions, "other requests are already waiting for the transaction to complete")
		t.waiters = slices.Delete(t.waiters, 0, 1)
	}
	t.waiters = append(t.waiters, w)
}

// unfinishedIn lists, in order, the ids whose transaction writes a topic and is open or committing. A move asks every
// shard about each of its topics, so the cost must not grow with the idle ids.
func (s *State) unfinishedIn(topic core.TopicID) (ids []string) {
	for id, topics := range s.openTopics {
		if topics[topic] {
			ids = append(ids, id)
		}
	}
	for id := range s.committing {
		if slices.ContainsFunc(s.txns[id].Partitions, func(p PartitionRecord) bool { return p.Topic == topic }) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// abortOpen ends what would keep a topic from being handed over.
func (s *State) abortOpen(c AbortOpen, now core.Now) outcome {
	var out outcome
	if !abortOpenAtHandover {
		return out
	}
	// A leader can ask after the switchover was called off, for example by a release.
	if topics, known := c.Topics.(handovers); known && !c.AnyProducer && !topics.HandsOver(c.Topic) {
		return out
	}
	first := int64(0)
	producers, ifUnprotected := producerSet(c.Producers), producerSet(c.IfUnprotected)
	for _, id := range s.unfinishedIn(c.Topic) {
		r := s.txns[id]
		committing := c.AnyProducer && r.phase() == PrepareCommit
		selected := c.AnyProducer || producers[r.ProducerID] || ifUnprotected[r.ProducerID] && r.unprotectedTopic(c.Topics) != ""
		if r.phase() != Ongoing && !committing || !selected {
			continue
		}
		t := s.begin(id, now)
		switch {
		case committing:
			t.interruptCommit(c.Topic)
		case c.AnyProducer && r.InheritedID != "":
			t.passOn(c.Topic)
		case c.AnyProducer || c.Topics == nil:
			t.fence()
		default:
			// A transaction that aborts is named too, so that the destination knows the id's latest producer (X23).
			note := r.note()
			note.UnprotectedTopic = r.unprotectedTopic(c.Topics)
			note.Partial = note.UnprotectedTopic != ""
			t.out.Late = append(t.out.Late, NameTransaction{Partition: core.PartitionID{Topic: c.Topic, Index: c.Index}, Note: note})
			if !r.canStayOpen(c.Topics) {
				t.fence()
			}
		}
		t.finish()
		first = t.join(&out, first)
	}
	s.arm(&out, first)
	return out
}

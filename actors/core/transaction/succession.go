package transaction

import (
	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

// Each site gives a transactional id its own producer id, so epochs cannot tell which producer is the latest. The site's own
// record stands for it if there is one, and otherwise the inherited record with the highest number (X23).

const replacedText = "this cluster was still aborting a transaction of the id's former producer"

func (s *State) newestInherited(id string) (newest *TransactionRecord) {
	for _, key := range s.inherited[id] {
		if r := s.txns[key]; newest == nil || r.Number > newest.Number {
			newest = r
		}
	}
	return newest
}

// ownProducer returns this site's record of an id, unless that only finishes the abort of a replaced producer.
func (s *State) ownProducer(id string) *TransactionRecord {
	if own := s.txns[ownKey(id)]; own != nil && !own.Replaced {
		return own
	}
	return nil
}

// replacedInMove reports whether a producer that asks for a new epoch has a successor. It must be refused before it
// aborts the successor's inherited transaction.
func (s *State) replacedInMove(c InitProducerID) bool {
	latest := s.newestInherited(c.ID)
	if c.ExpectedID < 0 || latest == nil || !fenceSurvivesMove {
		return false
	}
	if own := s.ownProducer(c.ID); own != nil {
		latest = own
	}
	if c.ExpectedID != latest.ProducerID {
		return !s.changedProducerID(latest, c)
	}
	// A higher epoch is one that was issued after the last record of the logs.
	return c.ExpectedEpoch < latest.Epoch && (c.ExpectedEpoch != latest.LastEpoch || latest.phase() == Ongoing)
}

// changedProducerID reports whether r has given the asker another producer id, because its epochs were used up or because it
// came from another cluster.
func (s *State) changedProducerID(r *TransactionRecord, c InitProducerID) bool {
	moved := c.ExpectedEpoch == r.LastEpoch && s.txns[inheritedKey(c.ID, c.ExpectedID)] != nil
	return c.ExpectedID == r.PreviousID && (exhausted(c.ExpectedEpoch) || moved)
}

// unknownProducer is the error for a producer that has no record to continue with. One that was replaced is fenced, as in one
// cluster, where it would have its successor's producer id. Any other gets the error of an expired id, and can ask for a new epoch.
func (s *State) unknownProducer(id string, producer int64, epoch int16, mirrored bool) perr.Code {
	if own := s.ownProducer(id); own != nil && mirrored && !exhausted(epoch) || s.replacedInMove(InitProducerID{ID: id, ExpectedID: producer, ExpectedEpoch: epoch}) {
		return perr.ProducerFenced
	}
	return perr.InvalidProducerIdMapping
}

// hasSuccessor reports whether r is an inherited transaction that has ended, and whose id has had another producer since.
func (s *State) hasSuccessor(r *TransactionRecord) bool {
	if r.InheritedID == "" || !r.ended() {
		return false
	}
	own := s.ownProducer(r.InheritedID)
	return own != nil && own.Number >= r.Number && !r.replaces(own) || s.newestInherited(r.InheritedID).Number > r.Number
}

// renews reports whether a producer aborts a transaction that it could not begin, because its last one was inherited. A
// higher epoch of that record would let it fail and abort for ever. A repeated request finds the id that it was given.
// Transactions without records may have raised the epoch beyond that of the logs.
func (s *State) renews(r *TransactionRecord, c EndTxn) bool {
	if r.InheritedID == "" || !r.ended() || !c.Bump || c.Commit || c.Epoch < r.Epoch || c.ProducerID != r.ProducerID || !emptyAbortRenewsProducer {
		return false
	}
	own := s.txns[r.InheritedID]
	repeated := own != nil && own.phase() == Empty && own.PreviousID == c.ProducerID && own.LastEpoch == c.Epoch
	return repeated || !s.hasSuccessor(r)
}

// retireReplaced forgets this site's producer of each id that has had a later transaction at another site. It returns when
// the first of them is due.
func (s *State) retireReplaced(c Inherit, now core.Now, out *outcome) (first int64) {
	retired := map[string]bool{}
	for _, f := range c.Transactions {
		own := s.txns[ownKey(f.Record.ID)]
		if own == nil || retired[own.ID] || !own.precedes(&f.Record) && !s.ranSince(&f.Record, own, c) || !newerProducerReplacesOwn {
			continue
		}
		retired[own.ID] = true
		t := s.begin(own.ID, now)
		switch {
		case own.ended():
			t.happen(TransactionalIDExpired{ID: own.ID})
		case own.phase() != PrepareCommit && own.ProducerID != f.Record.ProducerID:
			// The record still owes markers, so for now it only loses the epoch with which its producer could return.
			fenced := *own
			fenced.LastEpoch, fenced.Replaced = -1, replacedEndsWithItsAbort
			t.happen(TransactionInherited{Record: fenced})
			if own.phase() == Ongoing { // it has none of the topics that moved, so nothing has aborted it yet
				t.prepare(false, min(own.Epoch, lastUsed)+1, -1, -1)
			}
		}
		t.finish()
		first = t.join(out, first)
	}
	return first
}

// precedes reports whether this site's producer was last active before an inherited transaction began. One that has just
// started, ahead of the move, has no number yet. The numbers come from two clocks, so they do not count against another
// producer whose transaction is still open: a later one of this site's would have ended that.
func (r *TransactionRecord) precedes(inherited *TransactionRecord) bool {
	if inherited.phase() == Ongoing && inherited.ProducerID != r.ProducerID && r.phase() != Empty {
		return true
	}
	return r.Number < inherited.Number && (r.phase() != Empty || r.UpdatedMs*1000 < inherited.Number)
}

// ranSince reports whether another producer has had a transaction after the own one was last active, by this site's clock.
// The numbers may not show that: the other site has not seen the last ones here, which a fast clock made high.
func (s *State) ranSince(inherited, own *TransactionRecord, c Inherit) bool {
	known := s.txns[inheritedKey(inherited.ID, inherited.ProducerID)]
	activeMs := own.StartMs
	if own.phase() == Empty {
		activeMs = own.UpdatedMs
	}
	return activeMs < max(c.RejoinedMs, c.Clocks.Local(inherited.Number/1000)) && inherited.ProducerID != own.ProducerID && (known == nil || known.Number < inherited.Number)
}

// followInherited numbers the transactions of a new producer above the inherited ones, whatever the clocks say.
func (t *turn) followInherited() {
	if newest := t.s.newestInherited(t.id); newest != nil && newest.Number > t.record.Number && numbersFollowInherited {
		next := *t.record
		next.Number = newest.Number
		t.happen(TransactionInherited{Record: next})
	}
}

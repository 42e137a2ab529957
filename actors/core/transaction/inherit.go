package transaction

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

// A transaction that a move took over is an ordinary record under a key of its own, so that it shares the markers, the
// timeout and the expiry of the others. The id itself may meanwhile have a producer of this cluster (X12).

// Inherit stores transactions that Resolve found. It may be repeated. Answered by Inherited.
type Inherit struct {
	Ref          core.RequestID
	Transactions []Resolution
	// RejoinedMs is when the topics, once writable here, became copies, by this site's clock. It is 0 if they never were.
	RejoinedMs int64
	// Clocks relates the numbers of the transactions, which come from the source's clock, to this site's.
	Clocks core.ClockReading
}

// Inherited answers Inherit.
type Inherited struct{ Ref core.RequestID }

// ReplyTo names the request.
func (e Inherited) ReplyTo() core.RequestID { return e.Ref }

func (Inherit) isCommand()  {}
func (Inherited) isEffect() {}

const inheritedPrefix = "\x00inherited/"

func inheritedKey(id string, producer int64) string {
	return inheritedPrefix + strconv.FormatInt(producer, 10) + "/" + id
}

// ownKey is the key of an id that a client names. No client may name an inherited record, so such an id has no record.
func ownKey(id string) string {
	if strings.HasPrefix(id, inheritedPrefix) {
		return ""
	}
	return id
}

func (r *TransactionRecord) ended() bool { return r.phase() != Ongoing && !r.phase().prepared() }

// indexInherited runs before the record under key is replaced by r, which is nil if it is removed.
func (s *State) indexInherited(key string, r *TransactionRecord) {
	switch old := s.txns[key]; {
	case old == nil && r != nil && r.InheritedID != "":
		keys := append(s.inherited[r.InheritedID], key)
		slices.Sort(keys)
		s.inherited[r.InheritedID] = keys
	case old != nil && r == nil && old.InheritedID != "":
		s.inherited[old.InheritedID] = slices.DeleteFunc(s.inherited[old.InheritedID], func(k string) bool { return k == key })
		if len(s.inherited[old.InheritedID]) == 0 {
			delete(s.inherited, old.InheritedID)
		}
	}
}

func (s *State) inherit(c Inherit, now core.Now) (out outcome) {
	first, added := s.retireReplaced(c, now, &out), int64(0)
	for _, found := range c.Transactions {
		key := inheritedKey(found.Record.ID, found.Record.ProducerID)
		old := s.txns[key]
		next, changed := found.merge(old)
		next.ID, next.InheritedID = key, found.Record.ID
		// A full shard loses only the answer to a repeated EndTxn.
		if code, _ := s.noRoom(added + next.bytes()); !changed || code != perr.None && next.ended() && old == nil {
			continue
		}
		for _, r := range recordsToInherit(next, old) {
			r.StartMs, r.UpdatedMs, added = now.Wall, now.Wall, added+r.bytes()
			t := s.begin(r.ID, now)
			t.happen(TransactionInherited{Record: r})
			t.restart()
			t.finish()
			first = t.join(&out, first)
		}
	}
	s.arm(&out, first)
	answer(&out, Inherited{Ref: c.Ref})
	return out
}

// recordsToInherit returns the records to store when next arrives for a producer that has old. If those are two
// transactions, the earlier one ends under a key of its own. Otherwise a topic that has not moved with the later one
// would never get its marker.
func recordsToInherit(next TransactionRecord, old *TransactionRecord) (changed []TransactionRecord) {
	if old == nil || old.ended() || old.Number == next.Number || !displacedTransactionEnds {
		return []TransactionRecord{next}
	}
	earlier, later := next, *old
	if old.Number < next.Number {
		earlier, later, changed = *old, next, []TransactionRecord{next}
	}
	earlier.ID = fmt.Sprintf("%s%d.%d/%s", inheritedPrefix, earlier.ProducerID, earlier.Number, earlier.InheritedID)
	earlier.Partitions = without(earlier.Partitions, later.Partitions)
	if len(earlier.Partitions) == 0 {
		return changed
	}
	if earlier.phase() == Ongoing {
		earlier.abort()
	}
	return append(changed, earlier)
}

func without(partitions, others []PartitionRecord) []PartitionRecord {
	known := make(map[PartitionRecord]bool, len(others))
	for _, p := range others {
		known[p] = true
	}
	return slices.DeleteFunc(slices.Clone(partitions), func(p PartitionRecord) bool { return known[p] })
}

// restart begins the timeout or the markers of a record that was replaced.
func (t *turn) restart() {
	for _, w := range t.waiters {
		t.tell(w, perr.ConcurrentTransactions, "more partitions of the transaction have moved to this cluster")
	}
	t.live = &live{}
	switch r := t.record; {
	case r.phase() == Ongoing:
		t.deadline, t.reach.begun = t.now.Mono+int64(r.TimeoutMs)*ms, true
	case r.phase().prepared():
		t.owe(r.targets(), t.now.Mono)
	default:
		t.used()
	}
}

// merge combines what the logs say with what an earlier move, or an interrupted run of this one, has stored.
func (found Resolution) merge(old *TransactionRecord) (next TransactionRecord, changed bool) {
	next = found.Record
	switch {
	case old == nil || old.Number < next.Number:
	case old.Number > next.Number && len(next.Partitions) == 0:
		return next, false
	case old.Number > next.Number:
		next.abort()
	default:
		if !found.Logged && old.phase() != Ongoing && inheritedKeepsOutcome {
			next.Phase, next.Epoch, next.LastEpoch = int8(PrepareAbort), old.Epoch, old.LastEpoch
			if old.phase() == PrepareCommit || old.phase() == CompleteCommit {
				next.Phase = int8(PrepareCommit)
			}
		}
		next.Partitions = slices.Concat(next.Partitions, without(old.Partitions, next.Partitions))
	}
	if len(next.Partitions) == 0 && next.phase().prepared() {
		next = *next.after(TransactionCompleted{ID: next.ID})
	}
	return next, old == nil || !next.ended() || old.Number != next.Number || old.Phase != next.Phase || old.Interrupted
}

// passOn takes a topic that is mirrored again out of an open inherited transaction. The new writer has inherited that part.
func (t *turn) passOn(topic core.TopicID) {
	next := *t.record
	t.reach.classified = 0
	next.Partitions = slices.DeleteFunc(slices.Clone(next.Partitions), func(p PartitionRecord) bool { return p.Topic == topic })
	if len(next.Partitions) == 0 {
		t.happen(TransactionalIDExpired{ID: t.id})
	} else {
		t.happen(TransactionInherited{Record: next})
	}
}

// keyToEnd picks the record that an EndTxn is about. After a failback, this cluster can have its own record of an inherited
// transaction too, and the other cluster's outcome is the one that counts.
func (s *State) keyToEnd(id string, producer int64, epoch int16) string {
	key := inheritedKey(id, producer)
	inherited, own := s.txns[key], s.txns[ownKey(id)]
	if inherited == nil {
		return ownKey(id)
	}
	if inherited.replaces(own) && (epoch == inherited.Epoch || epoch == inherited.LastEpoch) {
		return key
	}
	if own != nil && own.ProducerID == producer && (own.Number > inherited.Number || own.Epoch == epoch && !own.Interrupted) {
		return id
	}
	return key
}

// keyToAdd picks an inherited record only while its transaction is open. Afterwards the producer may have begun another one at
// the source that left no trace in the logs, and a commit here would be of only a part of it (X13).
func (s *State) keyToAdd(c AddPartitions) string {
	key := s.keyToEnd(c.ID, c.ProducerID, c.Epoch)
	if r := s.txns[key]; r != nil && r.phase() == Ongoing {
		return key
	}
	return ownKey(c.ID)
}

// mayWiden says why an inherited transaction cannot take more places. It must remain one that the next move can pass on whole (X13).
func (s *State) mayWiden(r *TransactionRecord, c AddPartitions) (perr.Code, string) {
	if r.InheritedID == "" {
		return perr.None, ""
	}
	added := TransactionRecord{Partitions: c.Partitions}
	if (len(c.Groups) > 0 || added.unprotectedTopic(c.Topics) != "") && inheritedStaysCovered {
		return perr.InvalidProducerIdMapping, "the transaction began at another cluster, and cannot add group offsets or a topic without a SYNC mirror here"
	}
	// A late marker of this cluster's own record would abort the new partition alone.
	if own := s.txns[c.ID]; own != nil && own.ProducerID == r.ProducerID && !own.ended() && ownMarkersComeFirst {
		return perr.ConcurrentTransactions, "this cluster is still ending its own record of the transaction"
	}
	return perr.None, ""
}

// replaces reports whether an inherited record is later news of the same producer than this cluster's own. The own epoch
// cannot tell: a failback raises it when it aborts the local part, and a restore sets it back.
func (r *TransactionRecord) replaces(own *TransactionRecord) bool {
	if own == nil || own.ProducerID != r.ProducerID || own.phase() == Empty {
		return false
	}
	return r.Number > own.Number || r.Number == own.Number && own.phase() != Ongoing
}

// initAfterInherited lets a new producer of an id start only when the id's inherited transactions have ended (X14).
func (s *State) initAfterInherited(c InitProducerID, now core.Now) (out outcome) {
	refusal := Initialized{Ref: c.Ref, ProducerID: -1, Epoch: -1}
	if ownKey(c.ID) != c.ID {
		refusal.Code, refusal.Text = perr.InvalidRequest, fmt.Sprintf("transactional ids that begin with %q are reserved", inheritedPrefix)
	}
	if s.replacedInMove(c) {
		refusal.Code = perr.ProducerFenced
	} else if s.missesNewWriter(c) {
		answer(&out, Initialized{Ref: c.Ref, Code: perr.NotCoordinator, ProducerID: -1, Epoch: -1})
		return out
	}
	first := int64(0)
	for _, key := range s.inherited[c.ID] {
		if s.txns[key].ended() || refusal.Code == perr.ProducerFenced || !successorEndsInherited {
			continue
		}
		refusal.Code = perr.ConcurrentTransactions
		if t := s.begin(key, now); t.record.phase() == Ongoing {
			t.fence()
			t.finish()
			first = t.join(&out, first)
		}
	}
	if refusal.Code == perr.None {
		return s.turn(c.ID, now, func(t *turn) { t.init(c) })
	}
	s.arm(&out, first)
	answer(&out, refusal)
	return out
}

// firstEpoch is the epoch of an id's first producer in this cluster.
func (s *State) firstEpoch(id string) int16 {
	if len(s.inherited[id]) > 0 && heirSkipsFirstEpoch {
		return 1
	}
	return 0
}

// shown is the record that stands for an id in DescribeTransactions: an inherited one unless the id has moved on since.
func (s *State) shown(id string) *TransactionRecord {
	r := s.txns[ownKey(id)]
	for _, key := range s.inherited[id] {
		if inherited := s.txns[key]; r == nil || !inherited.ended() || inherited.replaces(r) {
			r = inherited
		}
	}
	return r
}

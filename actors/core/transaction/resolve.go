package transaction

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/protocol/records"
)

// Log is what the leader of one mirrored partition knows about transactions.
type Log struct {
	Partition PartitionRecord
	Opening   bool // it is about to become writable; other logs only give evidence
	Armed     bool // it has every record that the source acknowledged
	Deleted   bool // the source has deleted the topic, so no transaction depends on this copy
	// HandedOver is set in a switchover. The source then goes on with the topics that stay, and aborts its part.
	HandedOver bool
	// Joins is set if the log is not opening, but the source has handed it over to this site too.
	Joins bool
	Open  []partition.OpenTxn
	Notes []partition.TxnNote
}

// Resolution is what becomes of a producer's newest transaction when topics open.
type Resolution struct {
	// Record has the real transactional id, which is empty if no log names it. Its phase is Ongoing, PrepareCommit or
	// PrepareAbort, and its partitions are those in which the transaction is open.
	Record TransactionRecord
	Logged bool     // a marker gave the outcome
	Split  bool     // it is undecided, and open both in opening topics and in others
	Topics []string // the opening ones that the producer has written to
	// Problem says why the application may lose or repeat records, and what to do about it. It is empty if it is covered.
	Problem string
}

// producerEvidence is what all logs say about one producer.
type producerEvidence struct {
	newest  partition.TxnNote // in the opening logs
	named   bool
	namedIn []core.TopicID
	open    []PartitionRecord // that have a begin record
	topics  []string
	unnamed string // a topic in which it is open without a begin record
	unarmed string // a topic in which it is open, and that may lack records

	decided     map[int64]loggedMarker // by transaction number
	partial     map[int64]bool         // by transaction number: it has also written a topic without a SYNC mirror
	takenOver   map[int64][]string     // by transaction number: its topics that had no SYNC mirror yet
	complete    []string               // the topics whose copies need no more of its records
	usesOffsets bool
	unprotected string
	staying     string // a topic in which it is open, and that is not opening
	handedOver  bool
	offsets     []records.TransactionNoteOffset
}

type loggedMarker struct {
	partition.TxnNote
	in PartitionRecord
}

// Resolve decides the transactions of the opening logs without their coordinator, and returns the group offsets that
// their commits stored. The result is ordered by producer id (X10, X11).
func Resolve(logs []Log) (resolutions []Resolution, offsets []records.TransactionNoteOffset) {
	producers := map[int64]*producerEvidence{}
	of := func(id int64) *producerEvidence {
		if producers[id] == nil {
			producers[id] = &producerEvidence{decided: map[int64]loggedMarker{}, partial: map[int64]bool{}, takenOver: map[int64][]string{}}
		}
		return producers[id]
	}
	for _, log := range logs {
		undecided := map[int64]bool{}
		for _, note := range log.Notes {
			of(note.ProducerId).addNote(log, note)
			undecided[note.ProducerId] = note.Outcome == partition.Undecided
		}
		for _, txn := range log.Open {
			of(txn.ProducerID).addOpen(log, undecided[txn.ProducerID])
		}
	}
	for _, id := range slices.Sorted(maps.Keys(producers)) {
		p := producers[id]
		if !p.incomplete() {
			offsets = append(offsets, p.offsets...)
		}
		if p.named || p.unnamed != "" {
			resolutions = append(resolutions, p.resolve(id))
		}
	}
	return resolutions, partition.NewestOffsets(nil, offsets)
}

func (p *producerEvidence) addNote(log Log, note partition.TxnNote) {
	if note.Outcome != partition.Undecided && p.decided[note.Number].Outcome != partition.Committed {
		p.decided[note.Number] = loggedMarker{note, log.Partition}
	}
	p.usesOffsets, p.unprotected = p.usesOffsets || note.UsesOffsets, cmp.Or(p.unprotected, note.UnprotectedTopic)
	p.offsets, p.partial[note.Number] = append(p.offsets, note.Offsets...), p.partial[note.Number] || note.Partial
	p.takenOver[note.Number] = append(p.takenOver[note.Number], note.TakenOver...)
	if log.Armed || log.Deleted {
		p.complete = append(p.complete, log.Partition.Name)
	}
	if log.Opening {
		p.topics = append(p.topics, log.Partition.Name)
		if !p.named || note.Number > p.newest.Number {
			p.newest, p.named, p.namedIn = note, true, []core.TopicID{log.Partition.Topic}
		}
	}
}

func (p *producerEvidence) addOpen(log Log, named bool) {
	switch topic := log.Partition.Name; {
	case log.Deleted && (!log.Opening || !named), log.Joins && !log.Opening:
	case !log.Opening:
		p.staying = topic
	case !named:
		p.unnamed, p.topics = topic, append(p.topics, topic)
	default:
		p.open, p.handedOver = append(p.open, log.Partition), p.handedOver || log.HandedOver
		if !log.Armed && !log.Deleted {
			p.unarmed = topic
		}
	}
}

func (p *producerEvidence) incomplete() bool {
	return (p.unnamed != "" || p.unarmed != "") && incompleteCopyAborts
}

// leftBehind names a topic of the newest transaction that has not got its SYNC mirror in time.
func (p *producerEvidence) leftBehind() string {
	for _, topic := range p.takenOver[p.newest.Number] {
		if !slices.Contains(p.complete, topic) {
			return topic
		}
	}
	return ""
}

func (p *producerEvidence) resolve(producer int64) Resolution {
	note := p.newest
	marker, decided := p.decided[note.Number]
	decided = decided && !p.incomplete() && (markerDecidesAll || len(p.open) == 0)
	decidedBy := ""
	if decided {
		note, decidedBy = marker.TxnNote, fmt.Sprintf("%s-%d@%d", marker.in.Name, marker.in.Partition, marker.At)
	}
	r := TransactionRecord{ID: note.TransactionalId, ProducerID: producer, PreviousID: -1, NextID: -1, Epoch: note.ProducerEpoch, LastEpoch: note.LastEpoch,
		TimeoutMs: note.TimeoutMs, Number: note.Number, UsesOffsets: p.usesOffsets, Phase: int8(Ongoing), Partitions: p.open, DecidedBy: decidedBy, RecentTopics: p.namedIn}
	if note.Empty {
		r.PreviousID = note.PreviousId
	}
	switch {
	case decided && marker.Outcome == partition.Committed:
		r.Phase = int8(PrepareCommit)
	case decided:
		r.Phase = int8(PrepareAbort)
	case p.incomplete(), p.usesOffsets && openWithOffsetsAborts, p.partial[note.Number] && partialCopyAborts, len(p.open) == 0,
		p.staying != "" && p.handedOver && splitByHandoverAborts, p.leftBehind() != "":
		r.abort()
	}
	slices.Sort(p.topics)
	return Resolution{Record: r, Logged: decided, Split: !decided && p.staying != "" && len(p.open) > 0, Topics: slices.Compact(p.topics), Problem: p.problem()}
}

// abort decides an inherited transaction as its coordinator would after a timeout.
func (r *TransactionRecord) abort() {
	r.Phase, r.LastEpoch = int8(PrepareAbort), r.Epoch
	if r.Epoch < math.MaxInt16 {
		r.Epoch++
	}
}

func (p *producerEvidence) problem() string {
	switch unprotected := cmp.Or(p.unprotected, p.leftBehind()); {
	case p.unnamed != "":
		return fmt.Sprintf("topic %q does not name its open transaction, which began before the topic was SYNC or at a source of an older release; "+
			"make the topic SYNC and upgrade the source", p.unnamed)
	case p.unarmed != "":
		return fmt.Sprintf("topic %q is not SYNC, so records of its open transaction may be missing; make the topic SYNC before a move", p.unarmed)
	case unprotected != "":
		return fmt.Sprintf("it also writes to topic %q, which has no SYNC mirror; make that topic SYNC in the same mirror", unprotected)
	case p.staying != "" && len(p.open) > 0:
		return fmt.Sprintf("its transaction is also open in topic %q, which does not move; move all of its topics in one command", p.staying)
	}
	return ""
}

package transaction

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/protocol/records"
)

// The partitions of a transaction carry what a SYNC mirror needs to finish it: its name in a begin record, and the group
// offsets of a commit in the markers.

// maxSharedNoteBytes is the size up to which every marker repeats the offsets.
const maxSharedNoteBytes = 1024

// maxTakenOver bounds the topics that a begin record lists. A transaction with more cannot stay open in a move.
const maxTakenOver = 32

// ReadOffsets asks for the offsets that the groups hold for a transaction; answered with OffsetsRead.
type ReadOffsets struct {
	ID         string
	ProducerID int64
	Epoch      int16
	Groups     []string
	Partitions []core.PartitionID // in the order of their markers
}

// OffsetsRead answers ReadOffsets. It has no offsets if none of the partitions has a SYNC mirror.
type OffsetsRead struct {
	ID         string
	ProducerID int64
	Epoch      int16
	Failed     bool
	Offsets    []records.TransactionNoteOffset
	Carrier    core.PartitionID // the first partition that has a SYNC mirror
}

// NameTransaction asks a leader for the begin record that an open transaction lacks. If it is lost, a switchover asks
// again, and a failover aborts the transaction.
type NameTransaction struct {
	Partition core.PartitionID
	Note      *records.TransactionNote
}

func (NameTransaction) isEffect() {}
func (ReadOffsets) isEffect()     {}
func (OffsetsRead) isCommand()    {}

// carried is what the markers of a commit say beyond their begin records.
type carried struct {
	offsets     []records.TransactionNoteOffset
	only        *Target // the one marker that has large offsets; nil if all have them
	unprotected string
}

// reach is what an open transaction has written beyond the SYNC topics (X22).
type reach struct {
	classified  int      // of its partitions, so that each is looked at once
	unprotected string   // the first topic without a SYNC mirror
	begun       bool     // a begin record may have been written that does not name that topic
	takenOver   []string // the topics that carry transactions for a SYNC mirror that they do not have yet
	named       bool     // NameOpen has asked for the missing begin records
	logged      bool     // a leader has been given a begin record
	unlogged    bool     // the record of X32 was asked for
}

// isTakenOver reports whether this cluster has taken a topic over that has no SYNC mirror yet, if classes can tell.
func isTakenOver(classes TopicClasses, id core.TopicID) bool {
	topics, known := classes.(interface{ TakenOver(core.TopicID) bool })
	return known && topics.TakenOver(id)
}

func (r *reach) classify(all []PartitionRecord, classes TopicClasses) {
	added := TransactionRecord{Partitions: all[r.classified:]}
	r.classified, r.unprotected = len(all), added.unprotectedTopic(classes)
	for _, p := range added.Partitions {
		if nameTakenOver && len(r.takenOver) <= maxTakenOver && isTakenOver(classes, p.Topic) && !slices.Contains(r.takenOver, p.Name) {
			r.takenOver = append(slices.Clip(r.takenOver), p.Name)
		}
	}
}

// addsTakenOver reports whether a request is for a topic without a SYNC mirror that the first topic's begin records may not name.
func (t *turn) addsTakenOver(c AddPartitions) bool {
	return c.WantNote && slices.ContainsFunc(c.Partitions, func(p PartitionRecord) bool {
		return p.Topic != t.record.Partitions[0].Topic && slices.Contains(t.reach.takenOver, p.Name)
	})
}

func (r *TransactionRecord) note() *records.TransactionNote {
	id := r.ID
	if r.InheritedID != "" {
		id = r.InheritedID
	}
	return &records.TransactionNote{TransactionalId: id, ProducerId: r.ProducerID, ProducerEpoch: r.Epoch, LastEpoch: r.LastEpoch,
		TimeoutMs: r.TimeoutMs, Number: r.Number, UsesOffsets: r.UsesOffsets}
}

// unprotectedTopic names a topic of the transaction that has no SYNC mirror, if classes can tell.
func (r *TransactionRecord) unprotectedTopic(classes TopicClasses) string {
	for _, p := range r.Partitions {
		if classes != nil && !classes.Gated(p.Topic) {
			return p.Name
		}
	}
	return ""
}

// canStayOpen reports whether the cluster that takes a topic over could finish the open transaction (X18).
func (r *TransactionRecord) canStayOpen(classes TopicClasses) bool {
	return classes != nil && !r.UsesOffsets && r.unprotectedTopic(classes) == "" && namedAtHandover
}

// handovers is implemented by TopicClasses that know which topics another cluster is taking over or has taken over.
type handovers interface{ HandsOver(core.TopicID) bool }

// splitBy reports whether a request is for a topic that stays, while a part of the open transaction moves. A topic that
// moves too is left to its fence, whose error sends the producer to the other cluster.
func (t *turn) splitBy(c AddPartitions) bool {
	topics, known := c.Topics.(handovers)
	if !known || len(c.Partitions) == 0 || slices.ContainsFunc(c.Partitions, func(p PartitionRecord) bool { return topics.HandsOver(p.Topic) }) {
		return false
	}
	for topic := range t.s.openTopics[t.id] {
		if topics.HandsOver(topic) {
			return true
		}
	}
	return false
}

// movesInPart reports whether some topics of the transaction are being handed over and others are not. The other cluster
// aborts its part, so a commit of the rest would show half of the transaction.
func (r *TransactionRecord) movesInPart(classes TopicClasses) bool {
	topics, known := classes.(handovers)
	moves := func(p PartitionRecord) bool { return topics.HandsOver(p.Topic) }
	return known && slices.ContainsFunc(r.Partitions, moves) && slices.ContainsFunc(r.Partitions, func(p PartitionRecord) bool { return !moves(p) })
}

// noted completes a successful answer for the writer of begin records.
func (t *turn) noted(c AddPartitions, a PartitionsAnswered) PartitionsAnswered {
	r := t.record
	if r.phase() != Ongoing {
		return a
	}
	if t.reach.unprotected == "" && c.Topics != nil {
		t.reach.classify(r.Partitions, c.Topics)
	}
	a.Unlogged = t.announceUnlogged(c)
	t.reach.logged = t.reach.logged || c.WantNote && len(c.Partitions) > 0
	partial := t.reach.unprotected != "" || len(t.reach.takenOver) > maxTakenOver
	switch {
	case r.OffsetsAnnounced: // a destination aborts it in any case
	case c.WantNote && len(c.Groups) > 0 && announceOffsets, !c.WantNote && partial && t.reach.begun && announcePartial,
		t.reach.begun && t.addsTakenOver(c):
		a.Unannounced = r.Partitions
	}
	if c.WantNote || a.Unannounced != nil {
		a.Note = r.note()
		a.Note.UnprotectedTopic, a.Note.Partial, a.Note.TakenOver = t.reach.unprotected, partial, t.reach.takenOver
		t.reach.begun = t.reach.begun || !partial
	}
	return a
}

func (t *turn) markerNote(at Target) *records.TransactionNote {
	c := t.carried
	if c.only != nil && *c.only != at || t.record.Interrupted {
		c.offsets = nil
	}
	if len(c.offsets) == 0 && c.unprotected == "" {
		return nil
	}
	note := t.record.note()
	note.Offsets, note.UnprotectedTopic = c.offsets, c.unprotected
	return note
}

func (t *turn) readOffsets() ReadOffsets {
	read := ReadOffsets{ID: t.id, ProducerID: t.record.ProducerID, Epoch: t.record.Epoch, Groups: t.record.Groups}
	for _, at := range slices.Concat(t.stages...) {
		if at.Group == "" {
			read.Partitions = append(read.Partitions, at.Partition)
		}
	}
	return read
}

func (s *State) offsetsRead(c OffsetsRead, now core.Now) outcome {
	answered := MarkerAnswered{ID: c.ID, ProducerID: c.ProducerID, Epoch: c.Epoch, Target: Target{Offsets: true}}
	r := s.txns[c.ID]
	if c.Failed {
		answered.Outcome = MarkerAgain
	}
	if c.Failed || r == nil || r.phase() != PrepareCommit || r.ProducerID != c.ProducerID || r.Epoch != c.Epoch {
		return s.markerAnswered(answered, now)
	}
	return s.turn(c.ID, now, func(t *turn) {
		if _, owed := t.due[answered.Target]; owed {
			t.carry(c)
			t.answered(answered)
		}
	})
}

// carry gives the offsets to the markers. Large ones go into one marker, which every other marker waits for (X6).
func (t *turn) carry(c OffsetsRead) {
	t.carried.offsets = c.Offsets
	encoded := records.TransactionNote{Offsets: c.Offsets}
	if len(encoded.AppendTo(nil, 0)) <= maxSharedNoteBytes {
		return
	}
	carrier := Target{Partition: c.Carrier}
	t.carried.only = &carrier
	if !largeOffsetsGoFirst {
		return
	}
	var partitions, groups []Target
	for _, at := range slices.Concat(t.stages...) {
		if at.Group != "" {
			groups = append(groups, at)
		} else if at != carrier {
			partitions = append(partitions, at)
		}
	}
	t.stages = slices.DeleteFunc([][]Target{{carrier}, partitions, groups}, func(stage []Target) bool { return len(stage) == 0 })
}

package transaction

import (
	"slices"

	"lockstep/actors/core"
)

// A transaction that writes no SYNC topic leaves no trace in the mirrored logs. An older client keeps its epoch, so after a move
// its commit would look like a repeat of the last logged one, and succeed. An empty begin record comes in between (X32).

// unloggedCarriers returns the topics that can take that record, or none if one of the partitions gets a begin record of its own.
// It includes topics that have moved, because the request must then fail.
func (t *turn) unloggedCarriers(partitions []PartitionRecord, classes TopicClasses) []core.TopicID {
	topics, known := classes.(EpochCarriers)
	if !known || !unloggedIsAnnounced {
		return nil
	}
	carriers := slices.DeleteFunc(slices.Clone(t.record.RecentTopics), func(id core.TopicID) bool { return !topics.NamesProducers(id) && !writtenElsewhere(topics, id) })
	// A copy refuses the records, with an error that sends the producer to the writer.
	if len(carriers) == 0 || slices.ContainsFunc(partitions, func(p PartitionRecord) bool { return classes.Gated(p.Topic) || topics.IsCopy(p.Topic) }) {
		return nil
	}
	return carriers
}

// cannotAnnounce reports whether a transaction needs that record, and all topics that could take it have moved.
func (t *turn) cannotAnnounce(partitions []PartitionRecord, classes TopicClasses) bool {
	topics, known := classes.(EpochCarriers)
	if !known || t.epochIsUnlogged() || t.record.phase() == Empty || !movedProducerNeedsEpoch {
		return false
	}
	carriers := t.unloggedCarriers(partitions, classes)
	return len(carriers) > 0 && !slices.ContainsFunc(carriers, topics.NamesProducers)
}

// epochIsUnlogged reports whether the mirrored logs certainly do not end with a commit under the present epoch.
func (t *turn) epochIsUnlogged() bool { return t.noLoggedCommit || t.record.EpochIsLocal }

// noteLocalEpoch follows a new epoch that no topic can carry. Without it, a former writer would demand another after each restart.
func (t *turn) noteLocalEpoch(topics EpochCarriers) {
	if topics != nil && slices.ContainsFunc(t.record.RecentTopics, func(id core.TopicID) bool { return writtenElsewhere(topics, id) }) {
		t.setEpochIsLocal(true)
	}
}

func (t *turn) setEpochIsLocal(local bool) {
	if next := *t.record; next.EpochIsLocal != local {
		next.EpochIsLocal = local
		t.happen(TransactionInherited{Record: next})
	}
}

// reserveNumber runs before a transaction begins. It keeps the number below that transaction's free for the record.
func (t *turn) reserveNumber(c AddPartitions) {
	next := *t.record
	if next.Number++; next.Number >= t.now.Wall*1000 && len(t.unloggedCarriers(c.Partitions, c.Topics)) > 0 {
		t.happen(TransactionInherited{Record: next})
	}
}

// announceUnlogged returns the record that must be committed before the open transaction stores anything, or nil. It shows an
// aborted transaction, which is what a move makes of this one. Only older clients have their requests verified.
func (t *turn) announceUnlogged(c AddPartitions) *EpochNote {
	if !c.Verify || t.epochIsUnlogged() {
		return nil
	}
	carriers := t.unloggedCarriers(t.record.Partitions, c.Topics)
	topics, known := c.Topics.(EpochCarriers)
	if t.reach.unlogged = known && slices.ContainsFunc(carriers, topics.NamesProducers); len(carriers) == 0 {
		return nil
	}
	aborted := *t.record
	aborted.Number--
	aborted.abort()
	return &EpochNote{Note: aborted.emptyNote(), Topics: carriers}
}

// noteCommit spares the next transactions the record. A client commits only when its requests have succeeded, so it is in the logs.
func (t *turn) noteCommit(c EndTxn) {
	// A topic can lose its gate before the commit, and a restart forgets which leaders got a begin record.
	carries := func(p PartitionRecord) bool {
		return c.Topics == nil || c.Topics.Gated(p.Topic) || isTakenOver(c.Topics, p.Topic)
	}
	if t.reach.logged || slices.ContainsFunc(t.record.Partitions, carries) {
		t.noLoggedCommit = false
		t.setEpochIsLocal(false)
	} else if t.reach.unlogged {
		t.noLoggedCommit = true
	}
}

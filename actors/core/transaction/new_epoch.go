package transaction

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
	"lockstep/protocol/records"
)

// A mirror learns of producers only from the logs. A new epoch is therefore written to topics that the id has used, or
// the mirror would take the replaced producer for the latest until its successor has written (X28).

// maxRecentTopics leaves a choice if some topics are deleted or have no SYNC mirror, and keeps an idle id small.
const maxRecentTopics = 4

// EpochCarriers describes topics from one immutable metadata image, so that Decide stays pure.
type EpochCarriers interface {
	NamesProducers(core.TopicID) bool
	HandsOver(core.TopicID) bool
	IsCopy(core.TopicID) bool
}

func writtenElsewhere(topics EpochCarriers, id core.TopicID) bool {
	return topics.HandsOver(id) || topics.IsCopy(id)
}

// EpochNote is the begin record that names a new epoch, and the topics to write it to.
type EpochNote struct {
	Note   *records.TransactionNote
	Topics []core.TopicID
}

func recentTopics(written []PartitionRecord, earlier []core.TopicID) (topics []core.TopicID) {
	for _, p := range written {
		topics = addRecent(topics, p.Topic)
	}
	return addRecent(topics, earlier...)
}

func addRecent(topics []core.TopicID, more ...core.TopicID) []core.TopicID {
	for _, id := range more {
		if len(topics) < maxRecentTopics && !slices.Contains(topics, id) {
			topics = append(topics, id)
		}
	}
	return topics
}

// topicsOf lists the recent topics of an id's own record, which may be nil, and of its latest producer at another site.
func (s *State) topicsOf(id string, own *TransactionRecord) (topics []core.TopicID) {
	for _, r := range []*TransactionRecord{own, s.newestInherited(id)} {
		if r != nil {
			topics = addRecent(topics, r.RecentTopics...)
		}
	}
	return topics
}

// nameProducer returns nil if no topic can carry the new epoch. Otherwise its record takes a number, like a transaction.
func (t *turn) nameProducer(topics EpochCarriers) *EpochNote {
	next := *t.record
	next.RecentTopics = t.s.topicsOf(t.id, t.record)
	carriers := slices.DeleteFunc(slices.Clone(next.RecentTopics), func(id core.TopicID) bool { return topics == nil || !topics.NamesProducers(id) })
	if len(carriers) == 0 || !newEpochIsMirrored {
		t.noteLocalEpoch(topics)
		return nil
	}
	next.Number = max(next.Number+1, t.now.Wall*1000)
	t.happen(TransactionInherited{Record: next})
	return &EpochNote{Note: next.emptyNote(), Topics: carriers}
}

// emptyNote names the producer in a begin record that no marker will follow.
func (r *TransactionRecord) emptyNote() *records.TransactionNote {
	note := r.note()
	note.Empty, note.PreviousId = true, r.PreviousID
	return note
}

// missesNewWriter reports whether a new epoch would be unknown at the site that is taking over the id's latest mirrored topic.
// Once the clients have moved, one that still asks may be meant to stay here and write other topics.
func (s *State) missesNewWriter(c InitProducerID) bool {
	if !c.Moving || !noEpochAtFormerWriter {
		return false
	}
	topics := s.topicsOf(c.ID, s.txns[ownKey(c.ID)])
	latest := slices.IndexFunc(topics, func(id core.TopicID) bool { return c.Topics.HandsOver(id) || c.Topics.NamesProducers(id) })
	return latest >= 0 && c.Topics.HandsOver(topics[latest])
}

// refuseStartsAfterMove turns away the requests for an epoch that have waited while a topic of the id went to another site.
// Their clients may have started there since, and a later epoch here would fence them after the next move.
func (t *turn) refuseStartsAfterMove(now EpochCarriers) {
	if now == nil || len(t.waiters) == 0 || !noEpochAtFormerWriter {
		return
	}
	topics := recentTopics(t.record.Partitions, t.s.topicsOf(t.id, t.record))
	t.waiters = slices.DeleteFunc(t.waiters, func(w waiter) bool {
		missedMove := w.init != nil && w.init.Topics != nil && slices.ContainsFunc(topics, func(id core.TopicID) bool {
			return !writtenElsewhere(w.init.Topics, id) && writtenElsewhere(now, id)
		})
		if missedMove {
			t.tell(w, perr.NotCoordinator, movedText)
		}
		return missedMove
	})
}

package transaction

import (
	"cmp"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/protocol/records"
)

// An id needs a mirrored topic whose log names its latest producer. It gets one from the control plane if it commits only
// offsets, or if all of its own are deleted (X31).

// AddCarriers gives an id recent topics, unless one of those that it has can name its producers. Nobody is answered.
type AddCarriers struct {
	Key      string // of the record
	Carriers []core.TopicID
	Topics   EpochCarriers
}

// TopicExistence describes topics from one immutable metadata image.
type TopicExistence interface{ Exists(core.TopicID) bool }

// FindUnnamed lists idle ids whose mirrored topics have all been deleted. Answered by UnnamedFound.
type FindUnnamed struct {
	Ref    core.RequestID
	Topics TopicExistence
}

// UnnamedFound answers FindUnnamed.
type UnnamedFound struct {
	Ref       core.RequestID
	Producers []UnnamedProducer
}

// UnnamedProducer has the note that repeats what the deleted logs said last about an id.
type UnnamedProducer struct {
	Key  string
	Note *records.TransactionNote
}

// ReplyTo names the request.
func (e UnnamedFound) ReplyTo() core.RequestID { return e.Ref }

func (AddCarriers) isCommand() {}
func (FindUnnamed) isCommand() {}
func (UnnamedFound) isEffect() {}

func (s *State) addCarriers(c AddCarriers, now core.Now) outcome {
	r := s.txns[c.Key]
	if r == nil || slices.ContainsFunc(r.RecentTopics, c.Topics.NamesProducers) || !everyIDHasACarrier {
		return outcome{}
	}
	next := *r
	next.RecentTopics = addRecent(addRecent(nil, c.Carriers...), r.RecentTopics...)
	if slices.Equal(next.RecentTopics, r.RecentTopics) {
		return outcome{}
	}
	return s.turn(c.Key, now, func(t *turn) { t.happen(TransactionInherited{Record: next}) })
}

func (s *State) findUnnamed(c FindUnnamed) (out outcome) {
	found := UnnamedFound{Ref: c.Ref}
	for key, r := range s.txns {
		if len(r.RecentTopics) == 0 || r.Unprotected || !r.ended() || slices.ContainsFunc(r.RecentTopics, c.Topics.Exists) || s.hasSuccessor(r) {
			continue
		}
		note := r.note()
		switch r.phase() {
		case CompleteCommit:
			note.Ended = int8(partition.Committed)
		case CompleteAbort:
			note.Ended = int8(partition.Aborted)
		default:
			note.Empty, note.PreviousId = true, r.PreviousID
		}
		found.Producers = append(found.Producers, UnnamedProducer{Key: key, Note: note})
	}
	slices.SortFunc(found.Producers, func(a, b UnnamedProducer) int { return cmp.Compare(a.Key, b.Key) })
	answer(&out, found)
	return out
}

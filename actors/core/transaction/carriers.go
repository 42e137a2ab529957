package transaction

import (
	"slices"

	"lockstep/actors/core"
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

// FindUnnamed asks for a note about each idle id whose mirrored topics have all been deleted. Answered by UnnamedFound.
type FindUnnamed struct {
	Ref    core.RequestID
	Topics TopicExistence
}

// UnnamedFound answers FindUnnamed.
type UnnamedFound struct {
	Ref   core.RequestID
	Notes []*records.TransactionNote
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

// findUnnamed gives each id a new number, as a new epoch does. Its note must not state the outcome of the last transaction,
// which another site may have decided.
func (s *State) findUnnamed(c FindUnnamed) (out outcome) {
	var ids []string
	for id, r := range s.txns {
		if r.InheritedID == "" && len(r.RecentTopics) > 0 && !r.Unprotected && r.ended() && !slices.ContainsFunc(r.RecentTopics, c.Topics.Exists) &&
			(s.shown(id) == r || !onlyLatestIsNamed) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	found := UnnamedFound{Ref: c.Ref}
	for _, id := range ids {
		next := *s.txns[id]
		next.Number++
		out.Events = append(out.Events, TransactionInherited{Record: next})
		found.Notes = append(found.Notes, next.emptyNote())
	}
	answer(&out, found)
	return out
}

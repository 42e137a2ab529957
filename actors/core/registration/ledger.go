package registration

import (
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

// ChangeLedger is a PublishLedger that has only the entries of some topics. Ledger.With applies it.
type ChangeLedger struct {
	Ledger  Ledger
	Removed []LedgerKey
}

func (ChangeLedger) isEffect() {}

// With returns the ledger after a change. l stays as it is.
func (l Ledger) With(change ChangeLedger) Ledger {
	next := change.Ledger
	if next.Entries = maps.Clone(l.Entries); next.Entries == nil {
		next.Entries = map[LedgerKey]LedgerEntry{}
	}
	maps.Copy(next.Entries, change.Ledger.Entries)
	for _, k := range change.Removed {
		delete(next.Entries, k)
	}
	return next
}

// IncrementalMachine is Machine with ChangeLedger in the place of PublishLedger, unless a decision affects all topics.
// The cost of a decision about one topic then does not depend on how many others there are.
func IncrementalMachine() core.Machine[State, Command, Event, Effect] {
	m := Machine()
	m.Decide = func(s *State, now core.Now, cmd Command) outcome {
		out := decide(s, now, cmd)
		if _, resumes := cmd.(Resume); resumes {
			return fillLedgers(out, s.wholeLedger) // a panic may have lost earlier changes
		}
		if slices.ContainsFunc(out.Events, s.addsEntry) {
			out.Late = slices.Insert(out.Late, 0, Effect(PublishLedger{}))
		}
		return fillLedgers(out, s.ledgerChange)
	}
	return m
}

// addsEntry reports whether an event makes an entry for a refused command, which decide does not publish.
func (s *State) addsEntry(ev Event) bool {
	numbered, ok := ev.(CommandNumbered)
	_, known := s.entries[key(numbered.Cluster, numbered.Mirror, numbered.Topic)]
	return ok && !known
}

// fillLedgers replaces the empty PublishLedger effects with which decide marks where the ledger is published.
func fillLedgers(out outcome, publication func([]Event) Effect) outcome {
	var filled Effect
	for _, effects := range [][]Effect{out.Early, out.Late} {
		for i, effect := range effects {
			if _, marks := effect.(PublishLedger); marks {
				if filled == nil {
					filled = publication(out.Events)
				}
				effects[i] = filled
			}
		}
	}
	return out
}

func (s *State) wholeLedger(events []Event) Effect {
	return PublishLedger{s.after(events, s.known()...).ledger()}
}

func (s *State) ledgerChange(events []Event) Effect {
	next := s.after(events)
	for at, m := range next.mirrors {
		if m.marker != s.mirrors[at].marker { // it shows in every entry of the mirror
			return s.wholeLedger(events)
		}
	}
	change := ChangeLedger{Ledger: next.ledger()}
	for _, ev := range events {
		if dropped, ok := ev.(TopicDropped); ok {
			change.Removed = append(change.Removed, s.keysOf(dropped.Topic)...)
		}
	}
	return change
}

// MergePublications joins the publications of different topics, because each one copies the ledger and the image's map of
// all registrations. The ledger stays ahead of its facts (C4), and a publication moves forward only past replies.
func MergePublications(effects []Effect) []Effect {
	merged := make([]Effect, 0, len(effects))
	var (
		change ChangeLedger // all three are of the open publication
		facts  Publish
		topics map[core.TopicID]bool
	)
	at := -1
	for i := 0; i < len(effects); i++ {
		next, publish, topic, ok := topicPublication(effects[i:])
		if !ok {
			if _, isReply := effects[i].(core.Reply); !isReply {
				at = -1
			}
			merged = append(merged, effects[i])
			continue
		}
		if i++; at < 0 || topics[topic] {
			at, merged = len(merged), append(merged, nil, nil)
			change, facts, topics = ChangeLedger{Ledger: Ledger{Entries: map[LedgerKey]LedgerEntry{}}}, Publish{}, map[core.TopicID]bool{}
		}
		maps.Copy(change.Ledger.Entries, next.Ledger.Entries)
		next.Ledger.Entries = change.Ledger.Entries
		change.Ledger, change.Removed = next.Ledger, append(change.Removed, next.Removed...)
		facts.Facts, topics[topic] = append(facts.Facts, publish.Facts...), true
		merged[at], merged[at+1] = change, facts
	}
	return merged
}

// topicPublication returns the first two effects if they are the ledger change and the fact of one topic.
func topicPublication(effects []Effect) (change ChangeLedger, publish Publish, topic core.TopicID, ok bool) {
	if len(effects) < 2 {
		return change, publish, topic, false
	}
	change, changes := effects[0].(ChangeLedger)
	if publish, _ = effects[1].(Publish); !changes || len(publish.Facts) != 1 {
		return change, publish, topic, false
	}
	fact, ok := publish.Facts[0].(image.RegistrationsChanged)
	return change, publish, fact.ID, ok
}

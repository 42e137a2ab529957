package registration

import (
	"maps"
	"slices"

	"lockstep/actors/core"
)

// tally counts the entries of one mirror, so that a decision about one topic need not visit the others.
type tally struct{ entries, gating int }

// put stores an entry. All changes of s.entries go through put and remove, which keep the tallies.
func (s *State) put(k LedgerKey, e entry) {
	s.count(k, -1)
	s.entries[k] = e
	s.count(k, 1)
}

func (s *State) remove(k LedgerKey) {
	s.count(k, -1)
	delete(s.entries, k)
}

func (s *State) count(k LedgerKey, by int) {
	e, known := s.entries[k]
	if !known {
		return
	}
	t := s.tallies[k.Mirror]
	if t.entries += by; e.gating() {
		t.gating += by
	}
	if s.tallies[k.Mirror] = t; t.entries == 0 {
		delete(s.tallies, k.Mirror)
	}
}

// keysOf lists the entries of one topic, by cluster and mirror.
func (s *State) keysOf(topic core.TopicID) (keys []LedgerKey) {
	for at := range s.tallies {
		if _, known := s.entries[LedgerKey{at, topic}]; known {
			keys = append(keys, LedgerKey{at, topic})
		}
	}
	slices.SortFunc(keys, compareKeys)
	return keys
}

// after is the state once events are applied; s stays as it is. The result knows only the given topics and those that the
// events name, and nothing of the answers that wait.
func (s *State) after(events []Event, topics ...core.TopicID) *State {
	next := newState(string(s.cluster))
	next.lastEpoch, next.fences, next.version = s.lastEpoch, s.fences, s.version
	next.promised, next.lease, next.promises, next.lowerAt = s.promised, s.lease, s.promises, s.lowerAt
	maps.Copy(next.mirrors, s.mirrors)
	maps.Copy(next.patterns, s.patterns)
	maps.Copy(next.tallies, s.tallies)
	for _, topic := range append(topicsOf(events), topics...) {
		for _, k := range s.keysOf(topic) {
			next.entries[k] = s.entries[k]
		}
		if r, known := s.successions[topic]; known {
			next.successions[topic] = r
		}
		if d, known := s.draining[topic]; known {
			next.draining[topic] = d
		}
	}
	for _, ev := range events {
		apply(next, ev)
	}
	return next
}

// topicsOf lists the topics whose entries, succession or fence reports the events can change. It may repeat one.
func topicsOf(events []Event) (topics []core.TopicID) {
	for _, ev := range events {
		switch ev := ev.(type) {
		case TopicRegistered:
			topics = append(topics, ev.Topic)
		case CommandNumbered:
			topics = append(topics, ev.Topic)
		case TopicUnregistered:
			topics = append(topics, ev.Topic)
		case TopicAwaited:
			topics = append(topics, ev.Topic)
		case PartitionsConfirmed:
			topics = append(topics, ev.Topic)
		case GateApplied:
			topics = append(topics, ev.Topic)
		case TopicDropped:
			topics = append(topics, ev.Topic)
		case TopicFenced:
			topics = append(topics, ev.Topic)
		case FenceArmed:
			topics = append(topics, ev.Topic)
		case FenceReported:
			topics = append(topics, ev.Topic)
		case FenceLifted:
			topics = append(topics, ev.Topic)
		case TopicSuperseded:
			topics = append(topics, ev.Topic)
		case FailoverContested:
			topics = append(topics, ev.Topic)
		case SuccessionEnded:
			topics = append(topics, ev.Topic)
		case MirrorReleased:
			topics = append(topics, ev.Topics...)
		case ReleaseEnded:
			topics = append(topics, ev.Topics...)
		case HoldLifted:
			topics = append(topics, ev.Topics...)
		case AdditionReported, DestinationTold, EraIgnored, FenceAnswered, FenceAwaited, MirrorBound, MirrorWitnessed, PatternsRegistered, PromiseChanged,
			PromiseNoted, ReleaseArmed, TopicReturned, UngatedReported, UngatingAnswered, UngatingAwaited, ticketIssued:
		default:
			panic("registration: unknown event")
		}
	}
	return topics
}

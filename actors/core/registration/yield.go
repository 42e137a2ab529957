package registration

import "lockstep/actors/core"

// YieldTopic says that a topic is now a read-only mirror in this cluster. It may be repeated.
type YieldTopic struct{ Topic core.TopicID }

func (YieldTopic) isCommand() {}

// decideYield ends the registrations and the fence from the time when the topic was writable here. Left in place, they
// would block its producers after a failback. Command generations and release markers stay, so that delayed requests
// are still rejected.
func (s *State) decideYield(c YieldTopic) (out outcome) {
	for _, k := range s.keys() {
		if e := s.entries[k]; k.Topic == c.Topic && e.gating() {
			out.Events = append(out.Events, TopicUnregistered{Cluster: k.Mirror.Cluster, Mirror: k.Mirror.Mirror, Topic: c.Topic, Epoch: e.epoch})
		}
	}
	if r := s.successions[c.Topic]; r.standing() == Superseded {
		out.Events = append(out.Events, SuccessionEnded{Topic: c.Topic, Era: r.Next})
	}
	if len(out.Events) == 0 {
		return out
	}
	return s.answerAsking(s.publish(out, c.Topic), c.Topic)
}

// yielded reports whether a former mirror's failover notice arrives after the topic has already become read-only here.
func (s *State) yielded(k LedgerKey, source Source) bool {
	e := s.entries[k]
	return source.Mirrored && e.epoch != 0 && !e.gating()
}

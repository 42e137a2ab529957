package registration

import "lockstep/actors/core"

// YieldTopic says that a topic is now a read-only mirror in this cluster. It may be repeated.
type YieldTopic struct{ Topic core.TopicID }

// YieldTopics is YieldTopic for several different topics. They share one publication.
type YieldTopics struct{ Topics []core.TopicID }

func (YieldTopics) isCommand() {}

func (YieldTopic) isCommand() {}

// decideYield ends the registrations and the fence from the time when the topic was writable here. Left in place, they
// would block its producers after a failback. Command generations and release markers stay, so that delayed requests
// are still rejected.
//
// A third site may still claim RPO 0 when a quick failback makes the topic writable again. Its gate therefore stays for
// the lease, as after a release. Gates hold nothing back while the topic is a copy (C4).
func (s *State) decideYield(now core.Now, topics ...core.TopicID) (out outcome) {
	var changed []core.TopicID
	for _, topic := range topics {
		before := len(out.Events)
		for _, k := range s.keysOf(topic) {
			e, tookOver := s.entries[k], s.successions[topic].is(Superseded, k.Mirror) // a mirror that took over claims nothing
			switch {
			case e.leaving && e.yielded && !tookOver: // an earlier yield has started its lease
			case e.gating():
				afterLease := (e.leaving || s.mustWait(now)) && !tookOver && yieldKeepsLease
				out.Events = append(out.Events, TopicUnregistered{Cluster: k.Mirror.Cluster, Mirror: k.Mirror.Mirror, Topic: topic, Epoch: e.epoch, AfterLease: afterLease})
			case s.released(k) != 0 && !e.yielded:
				// No registration ends, but the release no longer shows that the other site has the topic as a copy (V19).
				out.Events = append(out.Events, TopicUnregistered{Cluster: k.Mirror.Cluster, Mirror: k.Mirror.Mirror, Topic: topic})
			}
		}
		if r := s.successions[topic]; r.standing() == Superseded {
			out.Events = append(out.Events, SuccessionEnded{Topic: topic, Era: r.Next})
		}
		if len(out.Events) > before {
			changed = append(changed, topic)
		}
	}
	if len(changed) == 0 {
		return out
	}
	return s.after(out.Events).noteLeaving(s.answerAsking(s.publish(out, changed...), changed...))
}

// yielded reports whether a former mirror's failover notice arrives after the topic has already become read-only here.
func (s *State) yielded(k LedgerKey, source Source) bool {
	e := s.entries[k]
	return source.Mirrored && e.epoch != 0 && (e.yielded || !e.gating())
}

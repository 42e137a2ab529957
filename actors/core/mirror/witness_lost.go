package mirror

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/pattern"
)

// A source that comes back restored or empty has acknowledged nothing without this mirror, as long as the registration
// stands. The copy then has every record, and may take over (V22).

// keepsOrphan reports whether a topic stays registered although its source does not know it. The source may return with
// its disks, and would obey an Unregister.
func (s *State) keepsOrphan(t *topic) bool {
	return s.witnessed && t.phase() == Orphaned && !t.deleted() && t.Standing && t.Pending == pendingNone && t.wants() == TypeSync && orphanKeepsGate
}

// outlivedSource reports whether a topic was protected until its source lost it, or some of its records.
func (s *State) outlivedSource(t *topic) bool {
	protected := t.allArmed() && t.Epoch != 0 && !s.unsynced(t) || !onlyArmedOutlivesSource
	return (s.keepsGate(t) || s.keepsOrphan(t)) && protected && !t.movedAside()
}

// onlySourceLost reports whether the source has lost records, and nothing else speaks against a failover.
func (s *State) onlySourceLost(topics []*topic, selector pattern.Selector) bool {
	// A backup from before the newest registration makes the source refuse a mirror that has every record.
	refused := s.sourceEntry.behind && slices.ContainsFunc(topics, func(t *topic) bool { return s.armedCopy(t, false).Refused })
	return (refused || slices.ContainsFunc(topics, s.outlivedSource)) && s.unprotected(topics, selector, true) == ""
}

// A restored source also has topics again that it had deleted. Following it would bring them back at the takeover, and one
// that has been replaced since would prevent the takeover. So the mirror first leaves time for that takeover (V46).

// RestorePatience is that time, in failover timeouts.
const RestorePatience = 3

// restoreSuspected sets the time until which topics from a backup are ignored. The zero value ends the suspicion.
type restoreSuspected struct {
	due       int64 // mono ns
	expired   bool
	undeleted bool // the source has a topic whose deletion it confirmed
}

func (restoreSuspected) isEvent()    {}
func (restoreSuspected) isVolatile() {}

// isFromBackup reports whether the source has confirmed the deletion of a topic, or has lost a later one of its name.
func (s *State) isFromBackup(st StartTopic) bool {
	if t := s.topics[st.Source.ID]; t != nil {
		return t.deleted()
	}
	holder := s.topics[st.Local.ID]
	return holder != nil && s.outlivedSource(holder)
}

// withoutRestored returns the topics of the source that the mirror may act on now.
func (s *State) withoutRestored(now core.Now, topics []StartTopic, out *outcome) []StartTopic {
	selector, lost := s.compiledPatterns(), s.witnessed && slices.ContainsFunc(s.activeTopics(), s.outlivedSource) && unknownTopicsWaitForTakeover
	// This cluster may have forgotten a deletion, and a takeover would open such a topic as if it were new.
	suspect := func(st StartTopic) bool {
		return s.isFromBackup(st) || lost && s.topics[st.Source.ID] == nil && selector.Select(st.Source.Name) == pattern.Sync
	}
	switch {
	case s.restore.expired:
		out.Events = append(out.Events, restoreSuspected{})
		return topics
	case !s.witnessed || !slices.ContainsFunc(topics, suspect) || !deletionOutlivesRestore:
		return topics
	case s.restore.due == 0:
		undeleted := slices.ContainsFunc(topics, func(st StartTopic) bool {
			return s.topics[st.Source.ID] != nil && s.isFromBackup(st) && selector.Select(st.Source.Name) == pattern.Sync
		})
		out.Events = append(out.Events, restoreSuspected{due: now.Mono + RestorePatience*s.failoverTimeoutNs(), undeleted: undeleted})
	}
	return slices.DeleteFunc(slices.Clone(topics), suspect)
}

// expireSuspicion looks at the source again if it has kept the writes. While a topic is DIVERGED that is still undecided.
func (s *State) expireSuspicion(now core.Now, topics []*topic, out *outcome) {
	if s.restore.due != 0 && now.Mono >= s.restore.due && !slices.ContainsFunc(topics, s.keepsGate) {
		watches := len(s.currentPatterns().registered().Rules) > 0 // not after a takeover
		if out.Events = append(out.Events, restoreSuspected{expired: watches}); watches {
			s.watch(out)
		}
	}
}

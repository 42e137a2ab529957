package witness

import (
	"time"

	"lockstep/actors/core"
	"lockstep/protocol/messages"
)

// Once a source has handed a topic over, the loss of its standby stops the writes. So it first stops showing that it is
// ready, and hands over only if the standby asks again after that. A standby that was lost while the source was ready
// cannot do so (V24).

// announcement has the switchovers that the standby has asked for without a pause.
type announcement struct {
	generations map[core.TopicID]int64
	deadline    time.Time
}

func (a announcement) lasts(now time.Time) bool { return now.Before(a.deadline) }

// note reports whether all the topics were announced before.
func (a *announcement) note(topics []messages.SupersedeMirrorTopicsRequestTopicState, now time.Time, lifetime time.Duration) (repeated bool) {
	if !a.lasts(now) {
		a.generations = map[core.TopicID]int64{}
	}
	a.deadline, repeated = now.Add(lifetime), true
	for _, t := range topics {
		generation, known := a.generations[t.TopicId]
		a.generations[t.TopicId], repeated = t.Generation, repeated && known && generation == t.Generation
	}
	return repeated
}

// DefersSwitchover reports whether a mirror must repeat its request for a switchover. The service may be nil.
func (s *Service) DefersSwitchover(mirror core.MirrorKey, topics []messages.SupersedeMirrorTopicsRequestTopicState) (deferred bool) {
	if s.Decides(mirror.Mirror) && switchoverIsAnnounced {
		s.locked(func() {
			deferred = s.term != nil && s.term.peerKey == mirror && !s.term.announced.note(topics, s.env.Now(), staleAfter(s.term.timeout))
		})
	}
	return deferred
}

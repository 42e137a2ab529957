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
			t := s.term
			// A site that has just started is about to learn whether it was restored.
			deferred = t != nil && (t.peerKey == mirror && !t.announced.note(topics, s.env.Now(), staleAfter(t.timeout)) ||
				t.doubt == uncheckedText && s.env.Since(s.started) < t.timeout)
		})
	}
	return deferred
}

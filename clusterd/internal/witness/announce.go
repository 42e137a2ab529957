package witness

import (
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
)

// Once a source has handed a topic over, the loss of its standby stops the writes. So it first stops showing that it is
// ready, and hands over only if the standby asks again after that. A standby that was lost while the source was ready
// cannot do so (V24).

// announcement has the switchovers that the standby has asked for without a pause.
type announcement struct {
	generations map[core.TopicID]int64
	deadline    time.Time
	// recordBy ends the wait for a beat that shows the switchover. It is zero once there is one.
	recordBy time.Time
}

// recordPatience bounds that wait, because a switchover must work without the witness.
const recordPatience = time.Second

func (a announcement) lasts(now time.Time) bool { return now.Before(a.deadline) }

// note reports whether all the topics were announced before, and the witness has had its time to record that.
func (a *announcement) note(topics []messages.SupersedeMirrorTopicsRequestTopicState, now time.Time, lifetime time.Duration) (repeated bool) {
	if !a.lasts(now) {
		a.generations, a.recordBy = map[core.TopicID]int64{}, now.Add(recordPatience)
	}
	// The standby doubles its pause after each deferral.
	if repeated = !now.Before(a.recordBy); !repeated {
		lifetime += recordPatience
	}
	a.deadline = now.Add(lifetime)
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
			if deferred && s.env.Now().Before(t.announced.recordBy) {
				shell.Signal(t.wake)
			}
		})
	}
	return deferred
}

// watchSwitchover keeps a switchover in the site's history. A later run cannot tell a restart before the handover from a
// restore after it, so that waits for the standby's word: its reports, or two new beats, of which one may be from before.
func (l *loop) watchSwitchover(b observation, img *image.Image, key core.MirrorKey) {
	h := &l.history
	if b.peer.WitnessBeat != l.peerBeat && l.peerBeat.Run != "" {
		h.peerBeats++
	}
	if h.MayHaveHandedOver && (h.peerBeats >= 2 || b.next.Source.Alone || !b.mirror.Alone || l.allArmed(img, key)) {
		h.MayHaveHandedOver = false
	}
	wasSwitching := h.Switching
	l.locked(func() { h.Switching = l.announced.lasts(l.env.Now()) })
	h.Switching = h.Switching || wasSwitching && l.beganHandover(Status{Peer: l.peerID, handedOver: true})
}

const mayHaveHandedOverText = "has restarted during a switchover, and cannot rule out that the standby has taken over"

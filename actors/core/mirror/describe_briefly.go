package mirror

import (
	"slices"

	"lockstep/actors/core"
)

// DescribeBriefly is Describe for callers that poll. Only a STOPPING topic is described in full; the others have just
// their identity, phase and successor, and no list of their partitions. So does a STOPPING topic that waits for its
// turn and has no recorded error.
type DescribeBriefly struct{ Ref core.RequestID }

func (DescribeBriefly) isCommand() {}

func (s *State) describeBriefly(t *topic, now core.Now) TopicDescription {
	waiting := t.stop.queued && t.step() == StepFence && t.every(func(p PartitionRecord) bool { return p.Text == "" })
	if t.phase() == Stopping && !waiting {
		d := s.describeTopic(t, now, Describe{})
		d.Failing, d.AnsweredAt, d.Mirrored = t.failing(), t.answeredAt(now), int32(len(t.Partitions))
		return d
	}
	return TopicDescription{Topic: t.Topic, Name: t.Name, Phase: t.phase(), Desired: t.wants(), Paused: t.Paused, Verb: t.verb(),
		MovedAtMs: t.MovedAtMs, MovedAutomatically: t.MovedAutomatically,
		Failing: t.failing(), AnsweredAt: t.answeredAt(now), Successor: t.Successor, Mirrored: int32(len(t.Partitions)),
		Moving:  t.Pending == pendingSwitchover && t.phase() != Stopping,
		Session: t.Session, Rejoins: int32(len(t.Rejoins)), Incarnation: t.Incarnation, SourceEpochChanges: t.sourceEpochChanges}
}

func (t *topic) answeredAt(now core.Now) int64 {
	oldest := now.Mono
	for i := range t.live {
		oldest = min(oldest, t.live[i].contactAt)
	}
	return oldest
}

// failing reports whether the fetches of a partition fail, or have not succeeded since a start or a pause. A stop ends
// the fetches, so it keeps the answer of that moment.
func (t *topic) failing() bool {
	if p := t.phase(); p == Stopping || p == Stopped {
		return t.failingAtStop
	}
	return slices.ContainsFunc(t.live, func(l live) bool { return l.failedAt != 0 || l.resuming || l.at == 0 })
}

package mirror

import "slices"

// keepsListenerClosed reports whether only this mirror knows that the clients of a stopped topic stayed at the source (V19).
func (s *State) keepsListenerClosed() bool {
	return s.patterns.StaysStandby && slices.ContainsFunc(s.sorted(), func(t *topic) bool {
		return t.phase() == Stopped && t.verb() == VerbStop && t.Created && !t.deleted()
	})
}

// afterStop records whether the topics that the decision stops may open the service listener. A stop leaves the source
// serving its clients, so with a witness that needs force, which can also follow later (V19).
func (s *State) afterStop(next PatternState, c StopTopics, out *outcome) PatternState {
	stops := slices.ContainsFunc(out.Events, func(ev Event) bool { _, begins := ev.(TopicStopping); return begins })
	if c.Force || stops && s.follows() {
		next.StaysStandby = (s.witnessed || c.InWitnessedPair || s.patterns.WitnessedFailback) && !c.Force && unforcedStopStaysStandby
		next.StopIsLatest = next.StaysStandby
	}
	return s.publishStopped(next, out)
}

// afterTakeover lets the topics that a failover or switchover is about to open count for the service listener.
func (s *State) afterTakeover(next PatternState, out *outcome) PatternState {
	next.StopIsLatest = next.StopIsLatest && len(s.activeTopics()) == 0 && !s.follows()
	return s.publishStopped(next, out)
}

func (s *State) publishStopped(next PatternState, out *outcome) PatternState {
	if next.StaysStandby != s.patterns.StaysStandby || next.StopIsLatest != s.patterns.StopIsLatest {
		changed := *s
		changed.patterns = next
		stopped := slices.DeleteFunc(s.sorted(), func(t *topic) bool { return t.phase() != Stopped })
		if len(stopped) > 0 {
			out.Late = append(out.Late, Publish{Facts: changed.facts(stopped...)})
		}
	}
	return next
}

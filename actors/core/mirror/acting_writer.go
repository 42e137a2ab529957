package mirror

import "lockstep/actors/core"

// ForgetTakeover says that the other site follows this one, or has taken the writes back. Answered with TopicsAnswered.
type ForgetTakeover struct{ Ref core.RequestID }

func (ForgetTakeover) isCommand() {}

// isActingWriter reports whether this site serves the clients because of a takeover, whatever has become of its topics (V44).
func (s *State) isActingWriter() bool {
	p := s.currentPatterns()
	if !s.exists || !p.TookOver || p.StaysStandby || s.follows() {
		return false
	}
	for _, t := range s.topics {
		if Heard(t.Heard) == HeardRefused {
			return false
		}
	}
	return true
}

func (s *State) decideForgetTakeover(c ForgetTakeover) (out outcome) {
	if next := s.currentPatterns(); s.exists && next.TookOver {
		next.TookOver = false
		s.setPatterns(next, &out)
	}
	return reply(out, TopicsAnswered{Ref: c.Ref})
}

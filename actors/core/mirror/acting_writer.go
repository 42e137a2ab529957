package mirror

import "slices"

// leads reports whether this site serves the clients because of a takeover, whatever has become of its topics (V44).
// With ends it forgets that takeover.
func (s *State) leads(ends bool, out *outcome) bool {
	next := s.currentPatterns()
	if !s.exists || !next.TookOver {
		return false
	}
	if ends {
		next.TookOver = false
		s.setPatterns(next, out)
	}
	return next.TookOver && !s.follows() && !next.StaysStandby && !slices.ContainsFunc(s.sorted(), func(t *topic) bool { return Heard(t.Heard) == HeardRefused })
}

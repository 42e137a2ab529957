package mirror

import "slices"

// keepsListenerClosed reports whether only this mirror knows that the clients of a stopped topic stayed at the source (V19).
func (s *State) keepsListenerClosed() bool {
	return s.patterns.StaysStandby && slices.ContainsFunc(s.sorted(), func(t *topic) bool {
		return t.phase() == Stopped && t.verb() == VerbStop && t.Created && !t.deleted()
	})
}

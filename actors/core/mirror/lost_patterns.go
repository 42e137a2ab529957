package mirror

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/pattern"
)

// A destination that is restored from a backup may lack patterns. Its source keeps them, with the time of their last
// change, and gives them back (C18).

// edited notes the time of an operator's command if it changes the selection.
func (s *State) edited(now core.Now, next PatternState) PatternState {
	if !next.selection().Equal(s.currentPatterns().selection()) {
		next.EditedMs = max(next.EditedMs+1, now.Wall)
	}
	return next
}

// regained adds the patterns that a restore has taken away, and replaces the exclusions. It stops no topic, because that
// would make a copy writable, so an exclusion of a topic that is mirrored here is left to the operator.
func (s *State) regained(p PatternState, newer pattern.Edit) PatternState {
	active := s.activeTopics()
	p.Exclude = slices.DeleteFunc(slices.Clone(newer.Exclude), func(text string) bool {
		matcher := pattern.NewMatcher(text)
		return slices.ContainsFunc(active, func(t *topic) bool { return matcher.Match(t.Name) })
	})
	p = p.including(newer.Async, nil, TypeAsync).including(newer.Sync, nil, TypeSync)
	p.EditedMs = max(p.EditedMs, newer.AtMs)
	return p
}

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

// noteEdit counts a command that pauses, resumes or retypes topics as a change too.
func (s *State) noteEdit(now core.Now, out outcome) outcome {
	edits := func(ev Event) bool {
		_, paused := ev.(TopicPaused)
		_, retyped := ev.(DesiredTypeChanged)
		return paused || retyped
	}
	if slices.ContainsFunc(out.Events, edits) {
		p := s.currentPatterns()
		p.EditedMs = max(p.EditedMs+1, now.Wall)
		s.setPatterns(p, &out)
	}
	return out
}

// decideRegain adds the patterns that a restore has taken away, replaces the exclusions, and makes the topics SYNC that
// were so last. It stops no topic, because that would make a copy writable, so an exclusion of a mirrored topic is left out.
func (s *State) decideRegain(now core.Now, p PatternState, newer pattern.Edit) (out outcome) {
	active := s.activeTopics()
	p.Exclude = slices.DeleteFunc(slices.Clone(newer.Exclude), func(text string) bool {
		matcher := pattern.NewMatcher(text)
		return slices.ContainsFunc(active, func(t *topic) bool { return matcher.Match(t.Name) })
	})
	p = p.including(newer.Async, nil, TypeAsync).including(newer.Sync, nil, TypeSync)
	p.EditedMs = max(p.EditedMs, newer.AtMs)
	for _, id := range newer.SyncTopics {
		if t := s.topics[id]; t != nil && t.active() && (t.Paused || t.wants() != TypeSync) {
			w := s.turn(now, t)
			w.setPaused(false)
			w.alter(TypeSync)
			w.into(&out)
		}
	}
	s.setPatterns(p, &out)
	return out
}

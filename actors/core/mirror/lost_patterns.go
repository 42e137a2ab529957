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

// notePauses makes a pause or a resume an edit too, so that a restore does not bring back a pause that has ended.
func (s *State) notePauses(now core.Now, out outcome) outcome {
	changed := map[core.TopicID]bool{}
	for _, ev := range out.Events {
		if paused, ok := ev.(TopicPaused); ok {
			changed[paused.Topic] = paused.Paused
		}
	}
	if len(changed) > 0 {
		p := s.currentPatterns()
		p.EditedMs = max(p.EditedMs+1, now.Wall)
		p.Pauses = slices.ContainsFunc(s.activeTopics(), func(t *topic) bool { paused, named := changed[t.Topic]; return paused || t.Paused && !named })
		s.setPatterns(p, &out)
	}
	return out
}

// decideRegain adds the patterns that a restore has taken away, replaces the exclusions, and ends pauses that are over. It
// stops no topic, because that would make a copy writable, so an exclusion of a mirrored topic is left to the operator.
func (s *State) decideRegain(now core.Now, p PatternState, newer pattern.Edit) (out outcome) {
	active := s.activeTopics()
	p.Exclude = slices.DeleteFunc(slices.Clone(newer.Exclude), func(text string) bool {
		matcher := pattern.NewMatcher(text)
		return slices.ContainsFunc(active, func(t *topic) bool { return matcher.Match(t.Name) })
	})
	p = p.including(newer.Async, nil, TypeAsync).including(newer.Sync, nil, TypeSync)
	p.EditedMs, p.Pauses = max(p.EditedMs, newer.AtMs), p.Pauses && newer.Pauses
	for _, t := range active {
		if t.Paused && !newer.Pauses {
			w := s.turn(now, t)
			w.setPaused(false)
			w.into(&out)
		}
	}
	s.setPatterns(p, &out)
	return out
}

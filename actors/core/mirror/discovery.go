package mirror

import (
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/wire"
)

// ReportPatterns is the source's response to the registration of the mirror's patterns.
type ReportPatterns struct {
	Selection pattern.Selection // as it was sent
	Problem   string            // why the source does not gate all new matching topics; empty if it does
	Awaited   []StartTopic      // topics that accept no writes at the source until this mirror registers or declines them
	Witnessed bool              // the source may release the mirror with the consent of a witness
	Newer     *pattern.Edit     // set if the source has refused the selection, because it has a later one of this mirror
	Filters   Filters           // of the source's own mirror of the pair
}

func (ReportPatterns) isCommand() {}

// PatternsDescription says what happens to topics that are created at the source from now on.
type PatternsDescription struct {
	pattern.Selection
	Retired     []pattern.Rule // ended by a stop, switchover or failover
	Unconfirmed bool           // the source has not responded since the last change
	// Gaps describe the matching source topics that this mirror does not protect, each with its remedy.
	Gaps []string
	// Deleted are the topics that this cluster took over and has deleted.
	Deleted []SkippedTopic
}

// decideObserve starts the source topics that the patterns select. It never takes over a topic that is writable here:
// that may be the original of which the source holds a copy, and only an operator may make it read-only.
func (s *State) decideObserve(now core.Now, c ObserveSource) (out outcome) {
	before := s.currentPatterns()
	next, selector := before, before.registered().Compile()
	next.Skipped = nil
	var unused []Leftover
	for _, st := range s.withoutRestored(now, c.Topics, &out) {
		action := selector.Select(st.Source.Name)
		switch t := s.topics[st.Source.ID]; {
		case action == pattern.Skip, t == nil && !st.Local.Exists && before.hasDeleted(st.Source.ID):
		case t != nil:
			if t.deleted() || t.movable() && !t.movedAside() {
				w := s.turn(now, t)
				w.reappear()
				w.into(&out)
			}
			if t.movedAside() {
				next.Skipped = append(next.Skipped, SkippedTopic{Topic: t.Topic, Name: st.Source.Name})
			}
		case !st.Local.Exists || s.yieldsName(st.Local):
			st.Type = Type(action)
			s.start(now, st, true, &out)
			out.Events = append(out.Events, TopicDiscovered{Topic: st.Source.ID, Discovered: true})
		case s.movesUnused(st.Local):
			unused = append(unused, st.Local.Unused)
		case st.Local.ID != st.Source.ID || before.skips(st.Source.ID) && !st.isCopied():
			next.Skipped = append(next.Skipped, SkippedTopic{Topic: st.Source.ID, Name: st.Source.Name})
		}
	}
	s.moveLeftovers(now, unused, &out)
	s.setPatterns(next, &out)
	return out
}

// decidePatternReport declines the awaited topics that this mirror will not register, so that their producers do not
// wait for ever. The reason is durable before the source hears of it, so a later failover can still name the topic.
func (s *State) decidePatternReport(now core.Now, c ReportPatterns) (out outcome) {
	next := s.currentPatterns()
	if !s.exists || !c.Selection.Equal(next.registered()) {
		return out
	}
	if c.Newer != nil {
		return s.decideRegain(now, next, *c.Newer)
	}
	if s.takesFilters(c.Filters) {
		return s.configure(c.Filters.over(s.config), c.Filters.EditedMs) // the source repeats the rest of its report
	}
	if c.Witnessed && !s.witnessed && len(c.Selection.Rules) > 0 && sourceTellsOfWitness {
		out.Events = append(out.Events, MirrorWitnessed{Witnessed: true})
	}
	next.Unconfirmed, next.Problem = false, c.Problem
	next.TookOver, next.TakesOver = next.TookOver || next.TakesOver, false
	var declined []core.TopicID
	for _, st := range c.Awaited {
		switch t := s.topics[st.Source.ID]; {
		case core.IsOldCopy(st.Source.Name): // an older source does not know that patterns skip such names
		case s.keepsClosed(st.Source.ID), t == nil && (!st.Local.Exists || s.willYieldName(st.Local)), t != nil && (t.registers() || t.deleted() && !t.movedAside()):
			continue
		case t == nil && !next.skips(st.Source.ID) && !st.isCopied():
			next.Skipped = append(slices.Clip(next.Skipped), SkippedTopic{Topic: st.Source.ID, Name: st.Source.Name})
		}
		// Another mirror's copy has the name. The topic stays closed until that copy is gone or the topic is excluded.
		if s.topics[st.Source.ID] != nil || !st.Local.Replaceable || !copiedNameStaysClosed {
			declined = append(declined, st.Source.ID)
		}
	}
	s.setPatterns(next, &out)
	if len(declined) > 0 {
		watch := s.watching(next)
		watch.Declined = declined
		out.Late = append(out.Late, watch)
	}
	return out
}

// isCopied reports whether some mirror of this cluster copies the source's topic. That is no gap for the other mirrors.
func (st StartTopic) isCopied() bool {
	return st.Local.ID == st.Source.ID && st.Local.State == image.MirrorMirroring
}

// registers reports whether the topic is SYNC or on its way there.
func (t *topic) registers() bool {
	return !t.Paused && slices.Contains([]Phase{CatchingUp, Registering, Arming, Sync}, t.phase())
}

func (p PatternState) skips(id core.TopicID) bool {
	return slices.ContainsFunc(p.Skipped, func(t SkippedTopic) bool { return t.Topic == id })
}

// stillSkipped leaves out the topics that no pattern selects any more.
func (p PatternState) stillSkipped() (skipped []SkippedTopic) {
	selector := p.registered().Compile()
	for _, t := range p.Skipped {
		if selector.Select(t.Name) != pattern.Skip {
			skipped = append(skipped, t)
		}
	}
	return skipped
}

func (s *State) describePatterns() PatternsDescription {
	p := s.currentPatterns()
	d := PatternsDescription{Selection: p.selection(), Retired: rulesOf(p.Retired), Unconfirmed: p.Unconfirmed, Deleted: p.Deleted}
	switch {
	case !slices.ContainsFunc(d.Patterns(pattern.Sync), s.findsNewTopics()):
	case p.Unconfirmed:
		d.Gaps = append(d.Gaps, fmt.Sprintf("cluster %s has not confirmed the SYNC patterns, so it may acknowledge records of new topics that are not here: check the connection to the source", s.source))
	case p.Problem != "":
		d.Gaps = append(d.Gaps, fmt.Sprintf("cluster %s may acknowledge records of new topics that are not here: %s", s.source, p.Problem))
	}
	d.Gaps = append(d.Gaps, s.skippedTopics()...)
	return d
}

// skippedTopics has a sentence for each topic of the source that the patterns select and that cannot be mirrored.
func (s *State) skippedTopics() (gaps []string) {
	for _, t := range s.currentPatterns().Skipped {
		if copied := s.topics[t.Topic]; copied != nil && copied.movedAside() {
			gaps = append(gaps, copied.movedAsideRemedy())
		} else if copied == nil {
			gaps = append(gaps, fmt.Sprintf("source topic %q is not mirrored because this cluster already has a topic of that name: save its records and delete it here (after --stop, if it is an old copy), or use --alter --exclude", t.Name))
		}
	}
	return gaps
}

// findsNewTopics returns a test for patterns that are more than the name of a topic that is mirrored already.
func (s *State) findsNewTopics() func(string) bool {
	var names map[string]bool
	return func(text string) bool {
		if !wire.LegalName(text) {
			return true
		}
		if names == nil {
			names = make(map[string]bool, len(s.topics))
			for _, t := range s.topics {
				if !t.deleted() {
					names[t.Name] = true
				}
			}
		}
		return !names[text]
	}
}

// TopicDiscovered marks a topic that a pattern started, until an operator's --start names it.
type TopicDiscovered struct {
	Topic      core.TopicID
	Discovered bool
}

func (TopicDiscovered) isEvent()              {}
func (TopicDiscovered) isVolatile()           {}
func (e TopicDiscovered) topic() core.TopicID { return e.Topic }

// startOrAdopt lets a --start succeed that lost the race for a new topic to the mirror's own patterns.
func (s *State) startOrAdopt(now core.Now, st StartTopic, out *outcome) TopicResult {
	t := s.topics[st.Source.ID]
	if t == nil || t.movedAside() || !t.deleted() && (!t.discovered || !t.active()) {
		return s.start(now, st, false, out)
	}
	w := s.turn(now, t)
	if t.deleted() {
		w.reappear()
	}
	w.happen(TopicDiscovered{Topic: t.Topic})
	result := w.alter(max(st.Type, t.wants()))
	w.into(out)
	return result
}

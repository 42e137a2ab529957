package mirror

import (
	"maps"
	"regexp"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/pattern"
)

// A SYNC topic that is deleted and created again must be gated from its first record, even if it was started by name or
// made SYNC under an ASYNC pattern. So the source is given its name as one more SYNC pattern.

// registered is the selection that the source gets, and that decides which of its topics are started.
func (p PatternState) registered() pattern.Selection {
	selection := p.selection()
	for _, name := range p.Names {
		selection.Rules = append(selection.Rules, pattern.Rule{Pattern: regexp.QuoteMeta(name), Action: pattern.Sync})
	}
	return selection
}

// promptNames is how long the list of names may be for a switchover to rewrite it for each topic.
const promptNames = 100

// namesDeferred says whether the list has names that the next tick must remove.
type namesDeferred struct{ due bool }

func (namesDeferred) isEvent()    {}
func (namesDeferred) isVolatile() {}

// decidePacingNames is decide, except that the topics which a switchover takes off a long list leave it together. Each
// change journals the whole list and sends it to the source. Resume makes up for a tick that a crash prevented.
func (s *State) decidePacingNames(now core.Now, cmd Command) outcome {
	out := s.decideCommand(now, cmd)
	if _, moves := cmd.(SupersedeAnswered); moves && len(s.patterns.Names) > promptNames && slices.ContainsFunc(out.Events, s.changesNames) {
		out.Events = append(out.Events, namesDeferred{due: true})
		return out
	}
	if _, ticks := cmd.(Tick); ticks && s.namesDue {
		out.Events = append(out.Events, namesDeferred{})
	}
	return s.updateNames(out)
}

// updateNames extends a decision that changes the patterns or the set of SYNC topics.
func (s *State) updateNames(out outcome) outcome {
	if !slices.ContainsFunc(out.Events, s.changesNames) || !s.exists || !gateSyncNames {
		return out
	}
	next, names := s.patterns, map[core.TopicID]string{}
	for id, t := range s.topics {
		if t.wants() == TypeSync && !t.movedAside() {
			names[id] = t.Name
		}
	}
	for _, ev := range out.Events {
		switch ev := ev.(type) {
		case PatternStateChanged:
			next = ev.State
		case TopicAdded:
			if Type(ev.Desired) == TypeSync {
				names[ev.Topic] = ev.Name
			}
		case DesiredTypeChanged:
			delete(names, ev.Topic)
			if t := s.topics[ev.Topic]; Type(ev.Desired) == TypeSync && !t.movedAside() {
				names[ev.Topic] = t.Name
			}
		case TopicForgotten:
			delete(names, ev.Topic)
		case TopicStopping, SwitchoverCommitted, CopyMovedAside:
			delete(names, topicOf(ev))
		default:
		}
	}
	if wanted := next.unselected(slices.Sorted(maps.Values(names))); !slices.Equal(wanted, next.Names) {
		next.Names = wanted
		out.Events = slices.DeleteFunc(out.Events, func(ev Event) bool { _, replaced := ev.(PatternStateChanged); return replaced })
		s.setPatterns(next, &out)
	}
	return out
}

func (s *State) changesNames(ev Event) bool {
	switch ev.(type) {
	case PatternStateChanged, TopicAdded, DesiredTypeChanged, Resumed, namesDeferred:
		return true
	case TopicForgotten, TopicStopping, SwitchoverCommitted, CopyMovedAside: // these only take the topic's name away
		t := s.topics[topicOf(ev)]
		if t == nil {
			return true
		}
		_, listed := slices.BinarySearch(s.patterns.Names, t.Name)
		return listed
	default:
		return false
	}
}

// unselected returns the names that no SYNC rule selects, as many as fit beside the patterns.
func (p PatternState) unselected(names []string) (list []string) {
	selector := p.selection().Compile()
	for _, name := range slices.Compact(names) {
		if len(list)+len(p.Rules)+len(p.Exclude) < MaxPatterns && selector.Select(name) != pattern.Sync && !selector.Excludes(name) {
			list = append(list, name)
		}
	}
	return list
}

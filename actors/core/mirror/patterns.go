package mirror

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/perr"
)

// MaxPatterns is how many topic and exclude patterns one mirror can have.
const MaxPatterns = 10_000

// allTopics in a stop or a change of type stands for every pattern of the mirror.
const allTopics = ".*"

var topicName = regexp.MustCompile(`^[A-Za-z0-9._-]+$`)

// AlterPatterns edits the mirror's patterns without contacting the source. Answered with TopicsAnswered, which lists
// the topics that Exclude stops.
type AlterPatterns struct {
	Ref     core.RequestID
	Drop    []string // removed from the topic patterns and the exclude patterns
	Include []string // added with Type
	Retype  []string // existing patterns that get Type
	Exclude []string
	Type    Type
	// InWitnessedPair is that of StopTopics, for the topics that Exclude stops.
	InWitnessedPair bool
	// KeepRole lets a site that has taken over add Include to the patterns with which the other site will rejoin. As live
	// patterns they would make this site a standby too. Without a witness it counts only until that site knows of the takeover.
	KeepRole bool
}

func (AlterPatterns) isCommand() {}

func (s *State) decideAlterPatterns(now core.Now, c AlterPatterns) (out outcome) {
	answer := TopicsAnswered{Ref: c.Ref}
	if !s.exists {
		answer.Code, answer.Text = perr.UnknownClusterMirror, s.unknown()
		return reply(out, answer)
	}
	next := s.currentPatterns()
	for _, text := range c.Drop {
		rules, exclude := withoutRule(next.Rules, text), without(next.Exclude, text)
		if len(rules) == len(next.Rules) && len(exclude) == len(next.Exclude) {
			answer.Code, answer.Text = perr.InvalidRequest, fmt.Sprintf("mirror %s has no pattern %q: --describe lists its patterns", s.name, text)
			return reply(out, answer)
		}
		next.Rules, next.Exclude = rules, exclude
	}
	if answer.Text = s.refuseExclusion(c); answer.Text != "" {
		answer.Code = perr.InvalidClusterMirrorState
		return reply(out, answer)
	}
	if c.KeepRole && (s.witnessed || next.Unconfirmed) && s.isActingWriter() {
		for _, rule := range (PatternState{}).including(c.Include, nil, c.Type).Rules {
			next.Retired, next.Exclude = append(withoutRule(next.Retired, rule.Pattern), rule), without(next.Exclude, rule.Pattern)
		}
		c.Include = nil
	}
	next = s.edited(now, next.including(c.Include, c.Exclude, c.Type).retyped(c.Retype, c.Type))
	if answer.Code, answer.Text = s.checkPatternCount(next); answer.Code != perr.None {
		return reply(out, answer)
	}
	excluded := pattern.Selection{Exclude: c.Exclude}.Compile()
	for _, t := range s.sorted() {
		if t.active() && excluded.Excludes(t.Name) {
			w := s.turn(now, t)
			answer.Topics = append(answer.Topics, w.stop())
			w.into(&out)
		}
	}
	ended := c.Exclude
	if len(s.activeTopics()) == 0 { // the patterns can outlast a takeover that names the topics
		ended = slices.Concat(ended, c.Drop)
	}
	s.freeNames(now, ended, nil, &out)
	s.setPatterns(s.afterStop(next, StopTopics{InWitnessedPair: c.InWitnessedPair}, &out), &out)
	return reply(out, answer)
}

func (s *State) checkPatternCount(p PatternState) (perr.Code, string) {
	if n := len(p.Rules) + len(p.Exclude); n > MaxPatterns {
		return perr.InvalidRequest, fmt.Sprintf("mirror %s would have %d patterns and the limit is %d: replace topic names with wider patterns (--alter --include, --drop-patterns)", s.name, n, MaxPatterns)
	}
	return perr.None, ""
}

// setPatterns journals a change and passes it on to the fetchers, which tell the source.
func (s *State) setPatterns(next PatternState, out *outcome) {
	changed := !next.registered().Equal(s.patterns.registered())
	if changed {
		next.Unconfirmed, next.Problem = true, ""
	}
	if len(next.Skipped) > 0 && changed || len(next.Rules)+len(next.Names) == 0 {
		next.Skipped = next.stillSkipped()
	}
	if !reflect.DeepEqual(next, s.patterns) {
		out.Events = append(out.Events, PatternStateChanged{State: next})
		out.Late = append(out.Late, s.watching(next))
	}
}

func (s *State) watching(p PatternState) WatchSource {
	selection := p.registered()
	return WatchSource{
		Mirror: s.name, Source: s.source, Config: s.config, Include: selection.Patterns(pattern.Async, pattern.Sync), Exclude: p.Exclude,
		Rules: selection.Rules, EditedMs: p.EditedMs, Filters: filtersOf(s.config, p.FiltersEditedMs),
		Unconfirmed: p.Unconfirmed, Deferred: s.endsPatterns(p) && s.sourceMayNotKnow(), TookOver: p.TookOver && p.Unconfirmed && len(p.Rules)+len(p.Names) == 0,
		ReliesOnWitness: s.sourceEntry.exists,
	}
}

// stopPatterns ends the patterns that a stop, switchover or failover covers, which frees the names in this cluster.
func (s *State) stopPatterns(now core.Now, c StopTopics, out *outcome) {
	ended := c.Exclude
	if len(ended) == 0 && c.Verb != VerbStop && s.coversActiveTopics(c.Topics) {
		ended = []string{allTopics} // older clients name the topics of a whole mirror one by one
	}
	s.freeNames(now, ended, c.Topics, out)
	next := s.currentPatterns()
	switch {
	case c.Verb != VerbSwitchover || len(next.Rules) == 0:
		next = next.stopped(ended)
	case !s.witnessed && len(s.activeTopics()) == 0 && len(c.Topics) == 0:
		// No topic hands the clients over. The source closes its service listener when it loses the patterns (V44).
		next = next.stopped(ended)
		next.TakesOver = len(next.Rules) == 0
	default:
		next.Leaving = merged(next.Leaving, ended)
	}
	if c.Verb == VerbStop {
		next = s.afterStop(next, c, out)
	} else {
		next = s.afterTakeover(next, out)
		next.TookOver = next.TookOver || c.Verb == VerbFailover && s.follows() && len(next.Rules) == 0
	}
	s.setPatterns(next, out)
}

// keepDeleted remembers a topic that this cluster took over and has deleted. The old source still has it, and patterns
// that outlive the takeover or return with a failback would copy it again. With a witness, the rejoin moves it aside there.
func (s *State) keepDeleted(t *topic, out *outcome) {
	if t.phase() != Stopped || Verb(t.Verb) == VerbStop {
		return
	}
	p := s.currentPatterns() // the topic may be all that shows the end of a switchover
	if Heard(t.Heard) != HeardRefused && !s.witnessed {
		p = p.withDeleted(SkippedTopic{Topic: t.Topic, Name: t.Name, Generation: t.Generation, Incarnation: t.Incarnation})
		out.Late = append(out.Late, TakenTopicDeleted{Source: s.source, Topic: SkippedTopic{Topic: t.Topic, Name: t.Name}})
	}
	s.setPatterns(p, out)
}

// TakenTopicDeleted passes the deletion of a topic from the mirror that took it over to all mirrors of this cluster.
type TakenTopicDeleted struct {
	Source core.ClusterID // which still has the topic
	Topic  SkippedTopic
}

func (TakenTopicDeleted) isEffect()  {}
func (TakenTopicDeleted) isCommand() {}

// decideTakenDeleted keeps the patterns of another mirror of the same source from copying the topic again.
func (s *State) decideTakenDeleted(c TakenTopicDeleted) (out outcome) {
	if s.source == c.Source && s.follows() && !s.witnessed && !s.patterns.hasDeleted(c.Topic.Topic) {
		s.setPatterns(s.currentPatterns().withDeleted(c.Topic), &out)
	}
	return out
}

func (p PatternState) hasDeleted(id core.TopicID) bool { _, found := p.deletion(id); return found }

func (p PatternState) deletion(id core.TopicID) (SkippedTopic, bool) {
	for _, t := range p.Deleted {
		if t.Topic == id {
			return t, true
		}
	}
	return SkippedTopic{}, false
}

func (p PatternState) withDeleted(t SkippedTopic) PatternState {
	const remembered = 256
	others := slices.DeleteFunc(slices.Clone(p.Deleted), func(old SkippedTopic) bool { return old.Topic == t.Topic })
	p.Deleted = append(others[max(len(others)+1-remembered, 0):], t)
	return p
}

// allowAgain follows the deletion of a topic that was created anew. That is how an operator chooses the source's topic of that name.
func (s *State) allowAgain(name string, out *outcome) {
	named := func(t SkippedTopic) bool { return t.Name == name }
	if slices.ContainsFunc(s.patterns.Deleted, named) {
		p := s.currentPatterns()
		p.Deleted = slices.DeleteFunc(slices.Clone(p.Deleted), named)
		s.setPatterns(p, out)
	}
}

func (s *State) coversActiveTopics(ids []core.TopicID) bool {
	active := func(topics []*topic) int {
		return len(slices.DeleteFunc(topics, func(t *topic) bool { return !t.active() }))
	}
	return len(ids) > 0 && active(s.among(ids)) == active(s.sorted())
}

// currentPatterns accounts for a switchover that has ended since the last tick. Its patterns end only if all their
// topics moved: where the source kept the writes, it must go on gating new topics. It also keeps them if it has deleted them all.
func (s *State) currentPatterns() PatternState {
	p := s.patterns
	if len(p.Leaving) == 0 {
		return p
	}
	leaving, moved := pattern.Selection{Exclude: p.Leaving}.Compile(), true
	var deleted, handedOver, stopped bool
	for _, t := range s.topics {
		switch {
		case !leaving.Excludes(t.Name):
		case t.deleted():
			deleted = true
		case !t.active():
			stopped, handedOver = true, handedOver || Verb(t.Verb) == VerbSwitchover
		case t.Pending == pendingSwitchover:
			return p
		default:
			moved = false
		}
	}
	// The standby finishes a switchover that has left topics behind, and it also ends if the source deletes those (V24).
	if !moved && handedOver && s.witnessed && s.selectsHandedOver() && halfSwitchoverGoesOn {
		return p
	}
	// With a witness, the end of the patterns alone would close the source's service listener and open none here.
	if moved && (handedOver || !deleted && (stopped || !s.witnessed)) {
		p = p.stopped(p.Leaving)
		p.TookOver = (handedOver || p.TookOver) && len(p.Rules) == 0 // a failover can end a switchover
	}
	p.Leaving = nil
	return p
}

// selectsHandedOver reports whether a SYNC pattern selects a topic that a switchover has brought here.
func (s *State) selectsHandedOver() bool {
	selector := s.patterns.selection().Compile()
	for _, t := range s.topics {
		if !t.active() && !t.deleted() && t.verb() == VerbSwitchover && selector.Select(t.Name) == pattern.Sync {
			return true
		}
	}
	return false
}

func (t *topic) active() bool { return t.phase() != Stopping && t.phase() != Stopped && !t.deleted() }

func (p PatternState) selection() pattern.Selection {
	return pattern.Selection{Rules: rulesOf(p.Rules), Exclude: p.Exclude}
}

func rulesOf(records []RuleRecord) (list []pattern.Rule) {
	for _, r := range records {
		list = append(list, pattern.Rule{Pattern: r.Pattern, Action: pattern.Action(r.Action)})
	}
	return list
}

// including adds patterns. Repeating a SYNC pattern without --sync does not demote it, as with a topic.
func (p PatternState) including(include, exclude []string, kind Type) PatternState {
	for _, text := range include {
		rule := RuleRecord{Pattern: text, Action: int8(pattern.Sync)}
		if kind != TypeSync && !slices.Contains(p.Rules, rule) {
			rule.Action = int8(pattern.Async)
		}
		p.Rules, p.TookOver, p.TakesOver = append(withoutRule(p.Rules, text), rule), false, false
		p.Retired, p.Exclude = withoutRule(p.Retired, text), without(p.Exclude, text)
	}
	// The operator may have just fixed what the source refused, so it is asked again at once.
	p.Unconfirmed = p.Unconfirmed || len(include) > 0 && p.Problem != ""
	p.Exclude = merged(p.Exclude, exclude)
	return p
}

func (p PatternState) retyped(patterns []string, kind Type) PatternState {
	p.Rules = slices.Clone(p.Rules)
	for _, text := range patterns {
		covered := covering(text)
		for i, r := range p.Rules {
			if r.mirrors() && covered(r) {
				p.Rules[i].Action = int8(kind)
			}
		}
	}
	return p
}

// stopped retires the rules that the patterns cover, and overrides the rules that they may cover in part.
func (p PatternState) stopped(patterns []string) PatternState {
	for _, text := range patterns {
		covered := covering(text)
		var kept []RuleRecord
		for _, r := range p.Rules {
			switch {
			case !covered(r):
				kept = append(kept, r)
			case r.mirrors():
				p.Retired = append(withoutRule(p.Retired, r.Pattern), r)
			}
		}
		p.Rules = kept
		if slices.ContainsFunc(kept, func(r RuleRecord) bool { return r.mirrors() && mayOverlap(r.Pattern, text) }) {
			p.Rules = append(p.Rules, RuleRecord{Pattern: text, Action: int8(pattern.Skip)})
		}
		if !slices.ContainsFunc(kept, RuleRecord.mirrors) {
			p.Rules = nil
		}
	}
	return p
}

// covering returns a test for rules whose names all match the pattern, as far as their text shows it.
func covering(text string) func(RuleRecord) bool {
	matcher := pattern.NewMatcher(text)
	return func(r RuleRecord) bool {
		return text == allTopics || text == r.Pattern || topicName.MatchString(r.Pattern) && matcher.Match(r.Pattern)
	}
}

// mayOverlap reports whether a rule that the stopped pattern does not cover can still select some of its names.
func mayOverlap(rule, stopped string) bool {
	return !topicName.MatchString(rule) && (!topicName.MatchString(stopped) || pattern.NewMatcher(rule).Match(stopped))
}

func (r RuleRecord) mirrors() bool { return pattern.Action(r.Action) != pattern.Skip }

// upgradedPatterns converts the patterns of format 1, which had one type for all of them.
func upgradedPatterns(include, exclude []string, kind int8) PatternState {
	return PatternState{Unconfirmed: len(include) > 0}.including(include, exclude, Type(kind))
}

func withoutRule(list []RuleRecord, text string) (rest []RuleRecord) {
	for _, r := range list {
		if r.Pattern != text {
			rest = append(rest, r)
		}
	}
	return rest
}

func without(list []string, text string) (rest []string) {
	for _, item := range list {
		if item != text {
			rest = append(rest, item)
		}
	}
	return rest
}

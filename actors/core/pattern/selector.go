package pattern

import (
	"regexp"
	"slices"

	"lockstep/actors/core"
)

// Action is what a mirror does with a new source topic that a Rule matches.
type Action int8

// The values are journaled and sent to the source.
const (
	Async Action = 0
	Sync  Action = 1
	// Skip overrides the rules before it. A stop leaves one behind, so that a wider pattern does not reclaim the names.
	Skip Action = 2
)

// Rule is one topic pattern of a mirror.
type Rule struct {
	Pattern string
	Action  Action
}

// Selection is a mirror's rules, oldest first, and the exclude patterns that override all of them.
type Selection struct {
	Rules   []Rule
	Exclude []string
}

// Equal reports whether both selections have the same rules and exclude patterns.
func (s Selection) Equal(o Selection) bool {
	return slices.Equal(s.Rules, o.Rules) && slices.Equal(s.Exclude, o.Exclude)
}

// Patterns lists the patterns of the rules that have one of the actions.
func (s Selection) Patterns(actions ...Action) (list []string) {
	for _, r := range s.Rules {
		if slices.Contains(actions, r.Action) {
			list = append(list, r.Pattern)
		}
	}
	return list
}

// Selector is a compiled Selection. Source and destination evaluate the same one: a topic that the source closed
// and the destination did not select would never open.
type Selector struct {
	Selection
	rules   List
	exclude Set
	// syncNames stand for the last rules if those are SYNC and match one name each. A mirror can have thousands.
	syncNames map[string]bool
}

// Compile prepares the selection for matching.
func (s Selection) Compile() Selector {
	c, rules := Selector{Selection: s, exclude: NewSet(s.Exclude)}, s.Rules
	for _, r := range slices.Backward(s.Rules) {
		name, only := onlyName(r.Pattern)
		if r.Action != Sync || !only {
			break
		}
		if c.syncNames == nil {
			c.syncNames = map[string]bool{}
		}
		c.syncNames[name], rules = true, rules[:len(rules)-1]
	}
	for _, r := range rules {
		c.rules = append(c.rules, NewMatcher(r.Pattern))
	}
	return c
}

// Select returns the action for a topic name. Sync wins where patterns overlap, so that adding a wide ASYNC pattern
// removes no protection.
func (c Selector) Select(name string) Action {
	action := Skip
	for i, matcher := range c.rules {
		if r := c.Rules[i]; matcher.Match(name) && (r.Action != Async || action == Skip) {
			action = r.Action
		}
	}
	if c.syncNames[name] {
		action = Sync
	}
	if action != Skip && (Internal(name) || c.Excludes(name)) {
		return Skip
	}
	return action
}

// Excludes reports whether an exclude pattern matches the name.
func (c Selector) Excludes(name string) bool { return c.exclude.Match(name) }

// brokerTopics hold the state of a Kafka cluster itself. Kafka does not flag all of them as internal.
var brokerTopics = []string{
	"__cluster_metadata", "__consumer_offsets", "__mirror_state", "__remote_log_metadata", "__share_group_state", "__transaction_state",
}

// Internal reports whether the name belongs to a topic of the brokers or to a copy that was moved aside. No pattern
// selects those.
func Internal(name string) bool { return slices.Contains(brokerTopics, name) || core.IsOldCopy(name) }

// Matcher matches whole names against one pattern.
type Matcher struct {
	text string
	re   *regexp.Regexp
}

// NewMatcher compiles a pattern. Requests are validated on arrival, so an invalid pattern only matches its own text.
func NewMatcher(text string) Matcher {
	m := Matcher{text: text}
	if regexp.QuoteMeta(text) != text {
		m.re, _ = Compile(text)
	}
	return m
}

// Match reports whether the pattern is the name or matches all of it.
func (m Matcher) Match(name string) bool {
	return m.text == name || m.re != nil && m.re.MatchString(name)
}

// List matches names against several patterns.
type List []Matcher

// NewList compiles each pattern with NewMatcher.
func NewList(texts []string) (list List) {
	for _, text := range texts {
		list = append(list, NewMatcher(text))
	}
	return list
}

// Match reports whether any pattern matches the name.
func (l List) Match(name string) bool {
	return slices.ContainsFunc(l, func(m Matcher) bool { return m.Match(name) })
}

package pattern

import (
	"regexp"
	"strings"
)

// Set matches like a List, but looks up the patterns that stand for one name. A mirror can have thousands of those.
type Set struct {
	names map[string]bool
	rest  List
}

// NewSet compiles the patterns that are more than a name.
func NewSet(texts []string) (s Set) {
	if len(texts) > 0 {
		s.names = map[string]bool{}
	}
	for _, text := range texts {
		if name, only := onlyName(text); only {
			s.names[name], s.names[text] = true, true // a Matcher also matches its own text
		} else {
			s.rest = append(s.rest, NewMatcher(text))
		}
	}
	return s
}

// Match reports whether any pattern matches the name.
func (s Set) Match(name string) bool { return s.names[name] || s.rest.Match(name) }

// onlyName returns the topic name that regexp.QuoteMeta has turned into the pattern, if there is one.
func onlyName(text string) (name string, only bool) {
	name = strings.ReplaceAll(text, `\.`, ".")
	return name, regexp.QuoteMeta(name) == text
}

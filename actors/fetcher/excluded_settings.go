package fetcher

import (
	"slices"

	"lockstep/actors/core/pattern"
)

// excludedSettings matches the topic settings that a new copy does not take from its source.
func excludedSettings(c Config) func(name string) bool {
	var matchers []pattern.Matcher
	// Throttles list broker ids, which mean nothing in another cluster.
	for _, text := range append(pattern.SplitAtCommas(c.Exclude), `.*\.throttled\.replicas`) {
		matchers = append(matchers, pattern.NewMatcher(text))
	}
	return func(name string) bool {
		return slices.ContainsFunc(matchers, func(m pattern.Matcher) bool { return m.Match(name) })
	}
}

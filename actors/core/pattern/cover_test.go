package pattern

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestCoverContainsEveryMatch(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	draw := func(most int, parts ...string) (text string) {
		for range random.IntN(most + 1) {
			text += parts[random.IntN(len(parts))]
		}
		return text
	}
	matches := 0
	for range 3000 {
		text := draw(6, "a", "b", "ab", ".", `\.`, "|", "*", "+", "?", "(a|bb)", "[ab]", "[^a]", "[aA]", "(?i)", "{0,2}", "^", "$", `\w`)
		matcher, spans := NewMatcher(text), Cover(text)
		for range 30 {
			name := draw(3, "a", "b", "A", ".")
			if !matcher.Match(name) {
				continue
			}
			matches++
			if !slices.ContainsFunc(spans, func(s Span) bool { return name == s.Text || s.Prefix && strings.HasPrefix(name, s.Text) }) {
				t.Fatalf("%q matches %q, which is outside %v", text, name, spans)
			}
		}
	}
	if matches < 1000 {
		t.Errorf("only %d names matched", matches)
	}
}

package pattern

import (
	"fmt"
	"regexp"
	"testing"
)

func TestSetMatchesLikeAList(t *testing.T) {
	texts := []string{"", "a", "a-b", "a.b", `a\.b`, `a\\.b`, `a\.*`, "a|b", "(", "b.*"}
	names := append([]string{"b", "ba", "ab", "axb", "a..", `a\xb`}, texts...)
	for _, first := range texts {
		for _, second := range texts {
			pair := []string{first, second}
			set, list := NewSet(pair), NewList(pair)
			for _, name := range names {
				if got, want := set.Match(name), list.Match(name); got != want {
					t.Errorf("%q matches %q: %v, want %v", pair, name, got, want)
				}
			}
		}
	}
}

func BenchmarkMatchThousandsOfNames(b *testing.B) {
	var names, texts []string
	for i := range 2000 {
		names = append(names, fmt.Sprint("orders.", i))
		texts = append(texts, regexp.QuoteMeta(names[i]))
	}
	for kind, compile := range map[string]func() func(string) bool{
		"list": func() func(string) bool { return NewList(texts).Match },
		"set":  func() func(string) bool { return NewSet(texts).Match },
	} {
		b.Run(kind, func(b *testing.B) {
			for b.Loop() {
				match := compile()
				for _, name := range names {
					match(name)
				}
			}
		})
	}
}

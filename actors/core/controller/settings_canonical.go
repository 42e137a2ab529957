package controller

import (
	"slices"
	"strings"
)

// CanonicalValue returns the spelling of a value that is checked and stored. As in Kafka, whitespace around values and list
// items means nothing, and booleans may be in any case. The value of an unknown setting is returned unchanged.
func CanonicalValue(name, value string) string {
	s, known := FindSetting(name)
	if !known || s.Type == Password {
		return value
	}
	value = strings.TrimSpace(value)
	if lower := strings.ToLower(value); s.Type == Boolean && (lower == "true" || lower == "false") {
		return lower
	}
	if s.Type != List {
		return value
	}
	items := strings.Split(value, ",")
	for i := range items {
		items[i] = strings.TrimSpace(items[i])
	}
	if items = slices.DeleteFunc(items, func(item string) bool { return item == "" }); len(items) == 0 {
		return value // a lone comma is a mistake, not the empty list
	}
	return strings.Join(items, ",")
}

// HasNoEffect reports whether the setting is only stored and described, for tools that expect it.
func (s Setting) HasNoEffect() bool { return strings.Contains(s.Meaning, kept) }

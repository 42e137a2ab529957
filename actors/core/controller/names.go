package controller

import (
	"fmt"
	"slices"
	"strings"

	"lockstep/actors/core"
)

// reserved names belong to internal topics of Kafka that do not exist here; a client that made one
// would find tools that trust it to be something else (A07).
var reserved = map[string]bool{
	"__cluster_metadata": true, "__consumer_offsets": true, "__transaction_state": true,
	"__share_group_state": true, "__mirror_state": true,
}

const maxNameLength = 249

// nameProblem is Kafka's rule for topic names, "" when name is legal.
func nameProblem(name string) string {
	switch {
	case name == "":
		return "the topic name is empty; use 1 to 249 of the characters a-z A-Z 0-9 . _ -"
	case name == "." || name == "..":
		return fmt.Sprintf("topic name %q is not allowed because it denotes a directory; choose another", name)
	case len(name) > maxNameLength:
		return fmt.Sprintf("topic name %q… has %d characters; the limit is 249", name[:32], len(name))
	case reserved[name]:
		return fmt.Sprintf("topic name %q is reserved for an internal Kafka topic; choose another", name)
	}
	for _, r := range name {
		if !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '.' || r == '_' || r == '-') {
			return fmt.Sprintf("topic name %q contains %q; use a-z A-Z 0-9 . _ -", name, r)
		}
	}
	return ""
}

// collision finds another topic whose name differs only in . and _: metric names cannot tell the two
// apart, so Kafka refuses the second (A07).
func (s *State) collision(name string) (string, bool) {
	for _, other := range s.similar[foldDots(name)] {
		if other != name {
			return other, true
		}
	}
	return "", false
}

func foldDots(name string) string { return strings.ReplaceAll(name, ".", "_") }

func (s *State) addName(name string, id core.TopicID) {
	s.names[name] = id
	if key := foldDots(name); strings.Contains(key, "_") && !slices.Contains(s.similar[key], name) {
		s.similar[key] = slices.Sorted(slices.Values(append(s.similar[key], name)))
	}
}

func (s *State) removeName(name string) {
	delete(s.names, name)
	key := foldDots(name)
	if s.similar[key] = slices.DeleteFunc(s.similar[key], func(other string) bool { return other == name }); len(s.similar[key]) == 0 {
		delete(s.similar, key)
	}
}

package handler

import (
	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

// FindTopic resolves a topic by name, or by id where the request version has ids (compat-H02).
func FindTopic(img *image.Image, name string, id core.TopicID, byID bool) (*image.Topic, perr.Code) {
	if byID {
		if t := img.Topics[id]; t != nil {
			return t, perr.None
		}
		if t := img.Topics[SecondID(id)]; t != nil && core.IsOldCopy(t.Name) {
			return t, perr.None
		}
		return nil, perr.UnknownTopicId
	}
	if t := img.Topics[img.Names[name]]; t != nil && t.Name == name {
		return t, perr.None
	}
	return nil, perr.UnknownTopicOrPartition
}

// SecondID is the id under which the service listener shows a kept copy, whose first id is that of a deleted topic.
// Applied to a second id, it returns the first.
func SecondID(id core.TopicID) core.TopicID {
	id[len(id)-1] ^= 0xff
	return id
}

// NamedPartition is a partition as clients name it.
type NamedPartition struct {
	Topic string
	Index int32
}

// ReplicaIDs converts broker ids for a response.
func ReplicaIDs(ids []core.ReplicaID) []int32 {
	list := make([]int32, len(ids))
	for i, id := range ids {
		list[i] = int32(id)
	}
	return list
}

// BrokerIDs converts the broker ids of a request. The result is never nil.
func BrokerIDs(ids []int32) []core.ReplicaID {
	list := make([]core.ReplicaID, len(ids))
	for i, id := range ids {
		list[i] = core.ReplicaID(id)
	}
	return list
}

// Text returns a nullable string, which is null for "".
func Text(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// Value is the reverse of Text.
func Value(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// Once keeps the first item of each key. Otherwise a small request that repeats a name could get a huge response.
func Once[T any, K comparable](list []T, key func(T) K) []T {
	if len(list) < 2 {
		return list
	}
	seen := make(map[K]bool, min(len(list), 1024))
	kept := make([]T, 0, min(len(list), 1024))
	for _, item := range list {
		if k := key(item); !seen[k] {
			seen[k] = true
			kept = append(kept, item)
		}
	}
	return kept
}

// Unique is Once for items that are their own keys.
func Unique[T comparable](list []T) []T { return Once(list, func(item T) T { return item }) }

// Countdown is shell.Countdown, but calls done at once if n is 0.
func Countdown(n int, done func()) func() {
	if n == 0 {
		done()
	}
	return shell.Countdown(n, done)
}

package orders

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/pattern"
)

// HasBecomeStandby reports whether a mirror has had topics here, and all of them are copies by now.
func HasBecomeStandby(img *image.Image, name core.MirrorName) (standby bool) {
	isNamed := func(key core.MirrorKey) bool { return key.Mirror == name }
	for id := range img.Topics {
		if img.Mirrors[id].Deleted {
			continue // a writer can have kept copies too
		}
		known := img.Sync[id]
		if slices.ContainsFunc(known.Settled, isNamed) || slices.ContainsFunc(MayBeHeld(img, id), isNamed) ||
			slices.ContainsFunc(known.Gates, func(g image.Gate) bool { return isNamed(g.Key) }) {
			if standby = Role(img, id) == partition.Mirroring; !standby {
				return false
			}
		}
	}
	return standby
}

// MayBeHeld lists the mirrors that a hold may keep from registering a topic. They were released from it, or never
// registered it and have a pattern for it that is released or has ended.
func MayBeHeld(img *image.Image, id core.TopicID) []core.MirrorKey {
	keys, topic := slices.Clip(img.Sync[id].Released), img.Topics[id]
	for _, p := range img.Patterns {
		released := p.Released && topic != nil && p.Selector.Select(topic.Name) == pattern.Sync
		if ended := p.Exempt[id] && !p.Selector.Mirrors(); (released || ended) && !slices.Contains(keys, p.Key) {
			keys = append(keys, p.Key)
		}
	}
	return keys
}

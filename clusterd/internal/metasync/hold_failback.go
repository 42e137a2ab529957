package metasync

import (
	"context"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/orders"
)

// A pair uses its failback mirror when the old source runs without the witness. That mirror fails over without --force, so admin
// changes wait for it as they do for the standby (V40). Its gates show that it follows.

// failbackOf finds the pair's failback mirror, and the topics whose writes wait for it.
func (s *Service) failbackOf(img *image.Image) (key core.MirrorKey, gated []core.TopicID) {
	if !changesWaitForFailback || s.WitnessedMirror == "" && !slices.ContainsFunc(img.Patterns, s.hasWitness) {
		return key, nil
	}
	for id, sync := range img.Sync {
		for _, g := range sync.Gates {
			if img.Topics[id] != nil && !hasLeft(img, id) && orders.IsWitnessedFailback(img, s.WitnessedMirror, g.Key) {
				key, gated = g.Key, append(gated, id)
			}
		}
	}
	return key, gated
}

// awaitFailback is awaitStandby for the failback mirror, if there is one.
func (s *Service) awaitFailback(ctx context.Context, topics []string) []error {
	key, gated := s.failbackOf(s.Cluster.Newest())
	if len(gated) == 0 || !s.store.get(standbyKey(key)).Confirms {
		return make([]error, len(topics))
	}
	s.destinations.with(key, func(d *destination) { d.heldAt = s.env.Now() })
	return s.awaitConfirmation(ctx, topics, holder{
		key:      key,
		changes:  s.heldFor(key),
		released: func(img *image.Image) bool { return countGated(img, key) == 0 },
		replaced: func(img *image.Image) bool {
			return slices.ContainsFunc(gated, func(id core.TopicID) bool { return hasLeft(img, id) })
		},
	})
}

// hasLeft reports whether another site takes the writes of a topic.
func hasLeft(img *image.Image, id core.TopicID) bool {
	return img.Sync[id].Fence.Moved || img.IsCopy(id)
}

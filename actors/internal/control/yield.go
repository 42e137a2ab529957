package control

import (
	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/registration"
	"lockstep/actors/core/transaction"
)

// yieldMirrored ends what is left from the time when a topic that is now mirrored was writable here. It runs after the
// facts are published, so the topic is read-only before its gates go. Mirrors publish again after a restart, which
// completes an interrupted yield.
func (c *Plane) yieldMirrored(before *image.Image, facts []image.Fact) {
	img := c.Newest()
	var gated []core.TopicID
	for _, fact := range facts {
		m, ok := fact.(image.MirrorTopicChanged)
		if !ok || m.Topic.State != image.MirrorMirroring {
			continue
		}
		// The other cluster aborted the open transactions when it took over, so they must not commit here later. This
		// is repeated just before the topic becomes writable again, in case of a restart in between.
		was := before.Mirrors[m.ID]
		if _, exists := img.Topic(m.ID); exists && (was.State != image.MirrorMirroring || m.Topic.Opening) {
			Server{c}.AbortOpen(transaction.AbortOpen{Topic: m.ID, AnyProducer: true})
		}
		if sync := img.Sync[m.ID]; len(sync.Gates)+len(sync.Released) > 0 || sync.Fence.Number != 0 {
			gated = append(gated, m.ID)
		}
	}
	// This comes second, because a commit that waits for a gate must be interrupted before the gate goes.
	if len(gated) > 0 {
		c.registration.Tell(registration.YieldTopics{Topics: gated})
	}
}

package control

import (
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/registration"
	"lockstep/actors/core/transaction"
	"lockstep/actors/shell"
)

// yieldMirrored ends what is left from the time when a topic that is now mirrored was writable here. It runs after the
// facts are published, so the topic is read-only before its gates go. Mirrors publish again after a restart, which
// completes an interrupted yield.
func (c *Plane) yieldMirrored(before *image.Image, facts []image.Fact) {
	img := c.Newest()
	var gated []core.TopicID
	mayBeHeld := map[core.MirrorName][]core.TopicID{}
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
		if was.State != image.MirrorMirroring {
			for _, key := range orders.MayBeHeld(img, m.ID) {
				mayBeHeld[key.Mirror] = append(mayBeHeld[key.Mirror], m.ID)
			}
		}
	}
	// This comes second, because a commit that waits for a gate must be interrupted before the gate goes.
	if len(gated) > 0 {
		c.registration.Tell(registration.YieldTopics{Topics: gated})
	}
	c.liftHolds(img, mayBeHeld)
}

// liftHolds ends the holds on topics that have become copies. They would take effect again with the next move, and leave
// the pair unprotected. The ledger refuses the command if nothing is held.
func (c *Plane) liftHolds(img *image.Image, mayBeHeld map[core.MirrorName][]core.TopicID) {
	for _, name := range slices.Sorted(maps.Keys(mayBeHeld)) {
		lift := registration.LiftHold{Mirror: name}
		if !orders.HasBecomeStandby(img, name) {
			lift.Topics = mayBeHeld[name]
		}
		shell.Ask(c.ToRegistration(), lift, func(registration.ReleaseAnswered, *shell.Failed) {})
	}
}

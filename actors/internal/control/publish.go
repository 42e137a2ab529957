package control

import (
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/registration"
	"lockstep/actors/internal/seam"
)

// Newest is the image with every fact published so far. Use it to check what is true now (C4). Responses to clients
// use their broker's image, which may lag.
func (c *View) Newest() *image.Image { return c.shared.Load().Image }

// Publish appends durable facts to the one sequence that all nodes see. Newest changes before any node hears of them.
func (c Server) Publish(facts []image.Fact) {
	before := c.Newest()
	c.share(facts, func(s *Shared) {
		s.Image = image.ApplyAll(s.Image, facts)
		c.noteDeletedCopies(s.Image, facts)
	})
	if c.outside.Load() != nil { // until then the mirrors have not resumed, and Attach reports for them
		c.reportLosses(before, facts)
	}
	deletes := false
	for _, fact := range facts {
		if gone, ok := fact.(image.TopicGone); ok {
			deletes = true
			c.registration.Tell(registration.DropTopic{Topic: gone.ID})
			c.mu.Lock()
			delete(c.watermarks, gone.ID) // a mirrored topic can return under the same id, with an empty log
			c.mu.Unlock()
			deleted := mirror.LocalTopicDeleted{Topic: gone.ID}
			t, known := before.Topic(gone.ID)
			if known {
				deleted.Name = t.Name
			}
			if c.tellMirrors(deleted); known && c.outside.Load() != nil {
				c.removeOffsetsOf(t)
			}
		}
	}
	if deletes && c.outside.Load() != nil {
		c.producersNamed.Store(false)
		c.nameProducers()
	}
}

// share changes the shared state and tells the nodes. facts are what change applies to the image.
func (c *Plane) share(facts []image.Fact, change func(*Shared)) {
	c.publishing.Lock()
	defer c.publishing.Unlock()
	state := c.Shared()
	change(&state)
	c.Install(state)
	if c.config.Changed != nil {
		c.config.Changed(state, facts)
	}
	if len(facts) > 0 {
		for _, n := range c.nodes.Nodes {
			n.Update(seam.ImageUpdate{Image: state.Image, Facts: facts})
		}
	}
}

// SendSnapshot brings a feed up to date after it has lost updates.
func (c Server) SendSnapshot(feed seam.ImageFeed) {
	c.publishing.Lock()
	defer c.publishing.Unlock()
	feed.Update(seam.ImageUpdate{Image: c.Newest()})
}

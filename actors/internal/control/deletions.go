package control

import (
	"sync"

	"lockstep/actors/core"
)

// pendingDeletions counts the deletions of each topic that the controller has been asked for, and has not yet published.
// The zero value is ready for concurrent use.
type pendingDeletions struct {
	mu       sync.Mutex
	inFlight map[core.TopicID]int
}

// track counts a deletion until the function that it returns passes on the controller's reply.
func (d *pendingDeletions) track(id core.TopicID, reply func(any)) func(any) {
	d.add(id, 1)
	return func(answer any) {
		d.add(id, -1)
		reply(answer)
	}
}

func (d *pendingDeletions) add(id core.TopicID, n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.inFlight == nil {
		d.inFlight = map[core.TopicID]int{}
	}
	if d.inFlight[id] += n; d.inFlight[id] == 0 {
		delete(d.inFlight, id)
	}
}

// isDeleted reports whether a topic is gone or about to be.
func (c *Plane) isDeleted(id core.TopicID) bool {
	c.deletions.mu.Lock()
	defer c.deletions.mu.Unlock()
	return c.deletions.inFlight[id] > 0 || c.Newest().Topics[id] == nil
}

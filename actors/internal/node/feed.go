package node

import (
	"sync/atomic"

	"lockstep/actors/core/image"
	"lockstep/actors/core/orders"
	"lockstep/actors/internal/seam"
	"lockstep/actors/shell"
)

// feed is the node's end of seam.ImageFeed. All but image belongs to the goroutine of inbox.
type feed struct {
	inbox    *shell.Inbox[func()]
	image    atomic.Pointer[image.Image]
	received *image.Image // ahead of image only while held
	held     bool
	waiting  []func() // run again after the next update
}

// Image is the broker's immutable view of the cluster. It may lag behind the control plane.
func (n *Node) Image() *image.Image { return n.feed.image.Load() }

// HoldImage freezes the broker's image until it is called with false. Tests use it to make a broker lag.
func (n *Node) HoldImage(hold bool) {
	n.feed.inbox.Post(func() {
		n.feed.held = hold
		n.apply(seam.ImageUpdate{Image: n.feed.received})
	})
}

// Update implements seam.ImageFeed.
func (n *Node) Update(u seam.ImageUpdate) {
	n.feed.inbox.Post(func() {
		waiting := n.feed.waiting
		n.feed.received, n.feed.waiting = u.Image, nil
		n.apply(u)
		for _, retry := range waiting {
			retry()
		}
	})
}

// WhenCurrent calls f on the feed's goroutine once the node has received everything that is published by now.
func (n *Node) WhenCurrent(f func()) {
	version := n.control.Newest().Version
	var try func()
	try = func() {
		if n.feed.received.Version < version {
			n.feed.waiting = append(n.feed.waiting, try)
			return
		}
		f()
	}
	n.feed.inbox.Post(try)
}

// apply installs an image, and creates, instructs or drops the replicas that it concerns.
func (n *Node) apply(u seam.ImageUpdate) {
	before, now, facts := n.Image(), u.Image, u.Facts
	if n.feed.held {
		return
	}
	if before.Version+int64(len(facts)) != now.Version && reconcileAfterGap {
		facts = nil // updates were missed, so any topic may have changed
		for _, img := range []*image.Image{before, now} {
			for _, t := range shell.Entries(n.system.Env, img.Topics) {
				facts = append(facts, image.TopicChanged{Topic: *t})
			}
		}
	}
	if !n.dropOlderGenerations(before, facts) {
		return
	}
	n.feed.image.Store(now)
	for _, id := range orders.Touched(facts, before, now) {
		if orders.Assigned(now, id, n.id) {
			n.assign(id)
		} else if _, exists := n.Replica(id); exists || orders.Assigned(before, id, n.id) {
			n.Drop(id)
		}
	}
	if now.SettingsAt != before.SettingsAt {
		for _, r := range n.Replicas() {
			r.cleaning.Changed()
		}
	}
}

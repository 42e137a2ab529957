package sim

import (
	"fmt"
	"math/rand/v2"

	shipped "lockstep/actors/broker"
)

// seam is one direction of a connection between two brokers, or between a broker and the control plane.
type seam struct {
	link  shipped.Link
	queue *mailbox
	down  bool
}

// delivery is a message on a seam.
type delivery func()

// intercept delivers at once, as a real process does, unless the seed or a fault delays the seam.
func (p *process) intercept(link shipped.Link, deliver func()) {
	s := p.seams[link]
	if s == nil {
		s = &seam{link: link, queue: p.newMailbox(fmt.Sprint(link))}
		p.seams[link], p.seamList = s, append(p.seamList, s)
	}
	switch {
	case s.down:
		p.world.cover(coverSeamDrop)
	case p.world.options.QueuedSeams || s.queue.busy || s.queue.stuck > p.world.now:
		p.world.cover(coverSeamDelay)
		s.queue.PostUserMessage(delivery(deliver))
	default:
		deliver()
	}
}

// disturbSeam delays the messages of one seam for a while, or drops its connection.
func (f *faults) disturbSeam(r *rand.Rand, at *site, drop bool) {
	home := at.serving()
	if home == nil {
		return
	}
	s, d := pick(r, home.seamList), logUniform(r, 5*ms, 5*sec)
	f.world.say("%s: seam %+v is out for %d ms", at.id, s.link, d/ms)
	until := at.stall(d)
	if !drop || s.link.Seam == shipped.SeamControl {
		s.queue.stuck = until
		return
	}
	s.down = true
	home.after(d, func() {
		home.run(func() {
			s.down = false
			home.cluster.Reconnect(s.link)
		})
	})
}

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

// disturbSeams delays some seams of a site for a while, or drops their connections.
func (f *faults) disturbSeams(r *rand.Rand, at *site, drop bool) {
	home := at.serving()
	if home == nil {
		return
	}
	d := logUniform(r, 20*ms, 5*sec)
	until := at.stall(d)
	for _, s := range home.seamList {
		if !chance(r, 0.4) {
			continue
		}
		f.world.say("%s: seam %+v is out for %d ms", at.id, s.link, d/ms)
		if !drop || s.link.Seam == shipped.SeamControl {
			s.queue.stuck = until
			continue
		}
		s.down = true
		home.after(d, func() {
			s.down = false
			home.cluster.Reconnect(s.link)
		})
	}
	if chance(r, 0.5) {
		f.panics(r, at) // may raise an epoch, which gives the image feed something to carry
	} else if drop {
		home.after(d, func() { f.world.load.quietUntil = f.world.now + 4*sec })
	}
	home.after(d+sec, func() { f.world.oracle.recovers(home) })
}

// recovers checks that in-sync replicas soon get the epochs and records that they missed, unless another fault intervenes.
func (o *oracle) recovers(p *process) {
	w, since, img := o.world, o.world.now, p.newest
	for _, id := range sortedPartitions(o.partitions) {
		leader := p.leader(id)
		if leader == nil || w.story != nil {
			continue
		}
		end := leader.view.LEO
		p.after(3*sec, func() {
			if p.site.stalledUntil > since || p.newest != img || w.faults.running(p) < len(p.brokers) {
				return
			}
			want, _ := img.Partition(id)
			for _, b := range want.ISR {
				if r := p.broker(b).replicas[id]; r != nil && (r.view.Epoch < want.LeaderEpoch || r.view.LEO < min(end, leader.view.LEO)) {
					w.found("I65", "4 s after its seams returned, %s/broker-%d has %s up to %d in epoch %d, not %d in epoch %d",
						p.site.id, b, id, r.view.LEO, r.view.Epoch, end, want.LeaderEpoch)
				}
			}
		})
	}
}

package sim

import (
	"fmt"
	"math/rand/v2"

	shipped "lockstep/actors/broker"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/orders"
	"lockstep/actors/shell"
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
	if drop && chance(r, 0.7) && f.loseLastMessage(r) {
		return
	}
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
	}
	home.after(d+sec, func() { f.world.oracle.recovers(home) })
}

// loseLastMessage loses a leader's next push or its next image update. It returns false if no partition has a follower in sync.
func (f *faults) loseLastMessage(r *rand.Rand) bool {
	for _, i := range r.Perm(len(f.world.sites)) {
		home, ids := f.world.sites[i].serving(), sortedPartitions(f.world.oracle.partitions)
		if home == nil || home.site.multiNode() || len(ids) == 0 {
			continue
		}
		id := pick(r, ids)
		p, _ := home.newest.Partition(id)
		leader := home.leader(id)
		if leader == nil || len(p.ISR) < 2 {
			continue
		}
		if end := leader.view.LEO; chance(r, 0.6) {
			f.world.say("%s: broker %d loses a push of %s", home.site.id, p.Leader, id)
			home.dropUntil(func() bool { return leader.view.LEO != end }, func(l shipped.Link) bool { return l.Seam == shipped.SeamPeers && l.From == p.Leader })
			return true
		}
		f.world.say("%s: broker %d misses a new epoch of %s", home.site.id, p.Leader, id)
		raised := false
		home.dropUntil(func() bool { return raised }, func(l shipped.Link) bool { return l.Seam == shipped.SeamImageFeed && l.To == p.Leader })
		shell.Ask(home.cluster.ToController(), controller.RaiseEpoch{ID: id, Min: p.LeaderEpoch + 1}, func(controller.EpochRaised, *shell.Failed) { raised = true })
		return true
	}
	return false
}

// dropUntil keeps some links down until a message is lost. Then the producers pause, so that no traffic repairs the loss.
func (p *process) dropUntil(lost func() bool, selects func(shipped.Link) bool) {
	const step = 20 * ms
	w, deadline := p.world, p.world.now+3*sec
	var poll func()
	poll = func() {
		down := !lost() && w.now < deadline
		for _, s := range p.seamList {
			if selects(s.link) {
				if s.down = down; !down {
					p.cluster.Reconnect(s.link)
				}
			}
		}
		if down {
			p.site.stall(step)
			p.after(step, poll)
			return
		}
		w.load.quietUntil = max(w.load.quietUntil, w.now+4*sec)
		p.after(sec, func() { w.oracle.recovers(p) })
	}
	poll()
}

// recovers checks that in-sync replicas soon get the epochs and records that they missed, unless another fault intervenes.
func (o *oracle) recovers(p *process) {
	w, since, img := o.world, o.world.now, p.newest
	for _, id := range sortedPartitions(o.partitions) {
		leader := p.leader(id)
		if leader == nil || !w.replicationRun() { // only those runs watch the views of replicas
			continue
		}
		end := leader.view.LEO
		p.after(3*sec, func() {
			if p.site.stalledUntil > since || p.newest.Topics[id.Topic] != img.Topics[id.Topic] || w.faults.running(p) < len(p.brokers) {
				return
			}
			want, _ := img.Partition(id)
			for _, b := range want.ISR {
				// An idle replica enters the epoch of a takeover only when it is used.
				if r := p.broker(b).replicas[id]; r != nil && (r.view.Epoch < want.LeaderEpoch && !orders.InTakeoverEpoch(want) || r.view.LEO < min(end, leader.view.LEO)) {
					w.found("I65", "4 s after its seams returned, %s/broker-%d has %s up to %d in epoch %d, not %d in epoch %d",
						p.site.id, b, id, r.view.LEO, r.view.Epoch, end, want.LeaderEpoch)
				}
			}
		})
	}
}

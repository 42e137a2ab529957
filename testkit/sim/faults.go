package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/registration"
)

// faults is the plan of a run: every fault has a name of its own, so that a failing run can be tried again
// without it.
type faults struct {
	world     *world
	plan      []planned
	done      map[string]int // injected, by kind
	armed     []planned      // faults that wait for their window
	laggards  []*laggard
	suspended int
	// These, if set, take over the delivery of ISR proposals and of transactional batches.
	holdsProposal, holdsVerifiedBatch func(deliver func())
}

// planned is one fault. What it hits is drawn from a stream of its name when it happens.
type planned struct {
	Name string
	Kind string
	At   int64
}

// newFaults draws the plan over the safety phase of a run, without what was dropped.
func newFaults(w *world, until int64, dropped []string) *faults {
	f := &faults{world: w, done: map[string]int{}}
	if w.options.Scenario != "" {
		return f
	}
	add := func(on bool, p planned) {
		if on && !slices.Contains(dropped, p.Name) {
			f.plan = append(f.plan, p)
		}
	}
	for _, kind := range Kinds {
		rate, on := w.options.Rates[kind]
		if !on || slices.Contains(dropped, kind) {
			continue
		}
		r := stream(w.seed, "faults/%s", kind)
		at := 2 * sec
		for i := 0; ; i++ {
			at += int64(r.ExpFloat64() * 60 / rate * float64(sec))
			if at >= until {
				break
			}
			add(true, planned{fmt.Sprintf("%s#%d", kind, i), kind, at})
		}
	}
	r := stream(w.seed, "faults/disaster")
	add(w.options.Disaster, planned{"disaster", "disaster", within(r, until/4, until)})
	add(w.options.StopAlive, planned{"stop-alive", "stop-alive", within(r, until/4, until)})
	for _, kind := range moveKinds {
		r := stream(w.seed, "faults/%s", kind)
		add(chance(r, 0.2) && w.options.Story == "" && w.options.Operator == nil, planned{kind, kind, within(r, until/4, until)})
	}
	// Operators ask for preferred leaders often enough that live leaders step down for replicas that end before them.
	if r := stream(w.seed, "faults/prefer"); chance(r, 0.2) {
		for i := range 1 + r.IntN(12) {
			add(true, planned{fmt.Sprintf("prefer#%d", i), "prefer", within(r, until/8, until)})
		}
	}
	for _, p := range f.plan {
		w.after(p.At, func() { f.strike(p) })
	}
	return f
}

func (f *faults) strike(p planned) {
	switch w := f.world; {
	case w.healed:
	case f.suspended > 0:
		w.after(sec, func() { f.strike(p) })
	default:
		w.troubleAt = w.now
		f.inject(p)
	}
}

// suspend delays the planned faults until resume is called.
func (f *faults) suspend() (resume func()) {
	f.suspended++
	return func() { f.suspended-- }
}

func (f *faults) inject(p planned) {
	w := f.world
	r := stream(w.seed, "fault/%s", p.Name)
	s := pick(r, w.sites)
	for slices.Contains(nodeKinds, p.Kind) && !s.multiNode() {
		s = pick(r, w.sites)
	}
	if s.gone {
		return
	}
	f.done[p.Kind]++
	w.mix(hashName(p.Name))
	w.say("FAULT %s at %s", p.Name, s.id)
	if s.multiNode() && f.injectAtNode(r, s, p.Kind) {
		return
	}
	switch p.Kind {
	case "kill":
		if chance(r, 0.5) {
			s = w.sites[0]
		}
		f.kill(r, s)
	case "stop-broker":
		f.stopBroker(r, s)
	case "poison":
		f.poison(r, s)
	case "slow-disk":
		for _, i := range r.Perm(len(s.volumes))[:pick(r, []int{1, 1, len(s.volumes)})] {
			s.slowDisk(s.volumes[i], within(r, 100*ms, 10*sec))
		}
	case "seam-delay", "seam-drop":
		f.disturbSeams(r, s, p.Kind == "seam-drop")
	case "quiet":
		w.load.quietUntil = w.now + logUniform(r, sec, 15*sec)
	case "reset":
		for _, c := range w.net.conns {
			if c.host.site == s && chance(r, 0.3) {
				c.fail(syscall.ECONNRESET)
				c.peer.fail(syscall.ECONNRESET)
			}
		}
	case "cut":
		f.link(r).cut(w.now + within(r, 0, 20*sec))
	case "hole-to", "hole-from":
		f.hole(r, p.Kind)
	case "pause":
		s.machines[0].pause(logUniform(r, 50*ms, 15*sec))
	case "hold-image":
		if home := s.serving(); home != nil {
			pick(r, home.brokers).holdImage(logUniform(r, 10*ms, 10*sec))
		}
	case "starve":
		f.starve(r, s.alive())
	case "panic":
		f.panics(r, s)
	case "usurp":
		f.usurp(r, s)
	case "isr-window":
		f.armed = append(f.armed, p)
	case "isr-removal":
		f.lag(r, s)
	case "clock-step":
		s.machines[0].offset += within(r, 1, 30_000)
	case "release":
		f.release(r)
	case "alter":
		f.alter(r)
	case "disaster":
		f.disaster(r)
	case "stop-alive":
		f.stopAlive(r)
	case "switchover":
		f.switchover(r)
	case "failover":
		f.failover(r)
	case "grow":
		f.grow(r)
	case "hold":
		f.hold(r)
	case "forget":
		f.forget(r)
	case "wipe":
		f.wipe(r, s)
	case reassignKind:
		f.reassign(r, s)
	case "replace":
		f.replace(r)
	case "prefer":
		f.prefer(s)
	case "delete-records":
		f.deleteRecords(r, s)
	default:
		panic("sim: unknown fault " + p.Kind)
	}
}

func (f *faults) starve(r *rand.Rand, p *process) {
	if p == nil || len(p.boxes) == 0 {
		return
	}
	for range 1 + len(p.boxes)/16 { // most actors are idle coordinator shards
		pick(r, p.boxes).slow = p.site.stall(within(r, 100*ms, 5*sec))
	}
}

// link picks the way of one destination.
func (f *faults) link(r *rand.Rand) *link {
	w := f.world
	return w.net.link(pick(r, w.sites[1:]), w.sites[0])
}

func (f *faults) kill(r *rand.Rand, s *site) {
	if s.multiNode() {
		one := pick(r, s.machines)
		f.killNodes(r, pick(r, [][]*machine{{one}, {one}, {s.proc.machine}, one.peers(), s.machines}))
		return
	}
	if s.alive() == nil {
		return
	}
	s.kill()
	f.world.after(logUniform(r, 50*ms, 20*sec), func() {
		if s.boot(); s.alive() != nil {
			f.interruptRecovery(r, s.proc, 0)
		}
	})
}

// interruptRecovery sometimes kills a process while it refills or replays its volumes, which it starts after the delay.
func (f *faults) interruptRecovery(r *rand.Rand, p *process, delay int64) {
	p.after(delay+logUniform(r, ms, 30*ms), func() {
		if chance(r, 0.3) && !f.world.healed && f.suspended == 0 {
			f.kill(r, p.site)
		}
	})
}

// hole swallows one direction of a link, or both.
func (f *faults) hole(r *rand.Rand, kind string) {
	w, l := f.world, f.link(r)
	until := w.now + logUniform(r, 100*ms, 20*sec)
	l.hole[0] = max(l.hole[0], until)
	if kind == "hole-from" {
		l.hole[0], l.hole[1] = 0, max(l.hole[1], until)
	} else if chance(r, 0.3) {
		l.hole[1] = until
	}
	if until-w.now > 2*sec {
		w.after(2*sec, func() { l.natsDown = max(l.natsDown, until+within(l.random, 0, 2*sec)) })
	}
}

// stopBroker is an operator's stop, and the start some time later. The last broker is left alone.
func (f *faults) stopBroker(r *rand.Rand, s *site) {
	home := s.alive()
	if home == nil || !home.ready || f.running(home) < 2 {
		return
	}
	if b := pick(r, home.brokers); b.running && b.lost == nil {
		b.stopFor(downtime(r))
	}
}

func (f *faults) running(home *process) (n int) {
	for _, b := range home.brokers {
		if b.running && b.lost == nil {
			n++
		}
	}
	return n
}

// poison fails a write of one volume. With its majority the control quorum is lost too, and the process ends.
func (f *faults) poison(r *rand.Rand, s *site) {
	home := s.alive()
	if home == nil || !home.ready {
		return
	}
	if b := pick(r, home.brokers); b.running && b.lost == nil {
		f.poisonBroker(r, s, b)
	}
}

func (f *faults) poisonBroker(r *rand.Rand, s *site, b *broker) {
	f.world.say("%s: the volume of %s fails", s.id, b.name())
	b.lost = errDisk
	b.disk.fail()
	down := downtime(r)
	b.home.Go(func() { b.startAfter(down) })
	f.interruptRecovery(r, b.home, down)
}

func downtime(r *rand.Rand) int64 { return logUniform(r, 200*ms, 30*sec) }

// panics restarts the pair of one replica in place (R12).
func (f *faults) panics(r *rand.Rand, s *site) {
	home := s.alive()
	if home == nil || !home.ready {
		return
	}
	b := pick(r, home.brokers)
	if b.lost != nil || len(b.replicas) == 0 {
		return
	}
	id := pick(r, sortedPartitions(b.replicas))
	f.world.say("%s: %s of %s panics", s.id, id, b.name())
	b.replicas[id].panic()
}

// usurp makes logs part: a follower does not hear of its leader's new epoch, so what is appended in it stays with
// the leader alone and with mirrors that read past HW. Then that leader stops, and the follower leads.
func (f *faults) usurp(r *rand.Rand, s *site) {
	if chance(r, 0.5) {
		s = f.world.sites[0]
	}
	w, home := f.world, s.alive()
	if home == nil || !home.ready || len(home.newest.Topics) == 0 {
		return
	}
	id := pick(r, partitionsOf(*home.newest.Topics[pick(r, sortedTopics(home.newest.Topics))]))
	p, _ := home.newest.Partition(id)
	leader := home.broker(p.Leader)
	followers := slices.DeleteFunc(slices.Clone(p.ISR), func(b core.ReplicaID) bool { return b == p.Leader })
	if leader == nil || leader.replicas[id] == nil || leader.lost != nil || len(followers) == 0 {
		return
	}
	w.say("%s: %s is led on by %s while brokers %v do not hear of it", s.id, id, leader.name(), followers)
	held := logUniform(r, 50*ms, 5*sec)
	for _, b := range followers {
		home.broker(b).holdImage(held + logUniform(r, ms, 500*ms))
	}
	leader.replicas[id].panic()
	w.after(held, func() {
		if home.dead || !leader.running || leader.lost != nil {
			return
		}
		if s.index == 0 && chance(r, 0.5) { // what mirrors say of the old epoch is all that is heard for a while
			for _, d := range w.sites[1:] {
				w.net.link(d, s).hole[1] = w.now + logUniform(r, 100*ms, 5*sec)
			}
		}
		if chance(r, 0.3) {
			f.poisonBroker(r, s, leader)
		} else {
			leader.stopFor(downtime(r))
		}
	})
}

// release is --release-sync at the source.
func (f *faults) release(r *rand.Rand) {
	w := f.world
	home, d := w.sites[0].serving(), pick(r, w.sites[1:])
	if home == nil {
		return
	}
	cmd := registration.ReleaseMirror{Mirror: mirrorName(d)}
	if chance(r, 0.5) {
		cmd.Topics = []core.TopicID{topicID(r.IntN(len(w.options.Topics)))}
	}
	order(home.cluster.ToRegistration(), cmd)
}

// alter changes what a destination wants of a topic, and back.
func (f *faults) alter(r *rand.Rand) {
	w := f.world
	d := pick(r, w.sites[1:])
	topic := topicID(r.IntN(len(w.options.Topics)))
	w.say("%s: topic %s is to be ASYNC", d.id, topic)
	d.alterType(topic, mirror.TypeAsync)
	w.after(logUniform(r, 50*ms, 20*sec), func() {
		w.say("%s: topic %s is to be SYNC", d.id, topic)
		d.alterType(topic, mirror.TypeSync)
	})
}

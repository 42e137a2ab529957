package sim

import (
	"math/rand/v2"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

// wipe is a power failure after which one broker finds an empty disk in the place of its own (R12, D13). It keeps the
// ledger of copies: never is the last intact one of a partition destroyed, so that whatever is lost is a fault of the
// machines and not arithmetic.
func (f *faults) wipe(r *rand.Rand, s *site) {
	w, home := f.world, s.alive()
	if home == nil || !home.ready {
		return
	}
	b := pick(r, home.brokers)
	if c := home.controller; !s.spares(b.id) || c.Durable() < c.issued || f.running(home) < max(2, len(home.brokers)) { // partitions that nobody has heard of may be on its disk
		f.done["wipe"]--
		return
	}
	s.kill()
	w.say("%s: %s comes back with an empty disk", s.id, b.name())
	b.disk.format()
	b.disk.wiped = true
	w.after(logUniform(r, 50*ms, 20*sec), s.boot)
}

// spares reports whether every partition of the site has another intact copy than that of one broker. The in-sync
// replicas are the intact ones: of the others nobody knows.
func (s *site) spares(broker core.ReplicaID) bool {
	for _, id := range sortedTopics(s.proc.newest.Topics) {
		for _, p := range s.proc.newest.Topics[id].Partitions {
			if slices.Contains(p.ISR, broker) && !slices.ContainsFunc(p.ISR, func(b core.ReplicaID) bool { return b != broker && !s.volumes[b-1].wiped }) {
				return false
			}
		}
	}
	return !slices.ContainsFunc(s.volumes, func(d *disk) bool { return d.wiped })
}

// intact is the ISR without the brokers whose disk has lost data, for as long as the controller cannot know that.
func (s *site) intact(p image.Partition) []core.ReplicaID {
	damaged := func(b core.ReplicaID) bool {
		return s.volumes[b-1].wiped || s.volumes[b-1].rolledBack && p.Leader == core.NoReplica
	}
	if !slices.ContainsFunc(p.ISR, damaged) {
		return p.ISR
	}
	return slices.DeleteFunc(slices.Clone(p.ISR), damaged)
}

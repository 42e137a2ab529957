package model

import (
	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/partition"
)

// boot is the boot id of a broker. Without wipes the sites are single processes, which use none.
func (w *world) boot(i int, id core.ReplicaID) core.Incarnation {
	if w.bounds.Wipes == 0 {
		return core.Incarnation{}
	}
	return core.Incarnation{1 + w.cl[i].restarts[id-1]}
}

// wipe replaces a follower by a new process with an empty disk. The messages of the old process stay in flight, and
// the leader hears of the registration later (N5).
func (w *world) wipe(i int, id core.ReplicaID) {
	c := &w.cl[i]
	w.empty(i, id)
	w.wipes++
	c.restarts[id-1]++
	c.isr, c.pe, c.version = []core.ReplicaID{c.leader}, c.pe+1, c.version+1
}

// empty gives a broker new machines and an empty disk.
func (w *world) empty(i int, id core.ReplicaID) {
	b := w.edit(i, id)
	*b = broker{part: partition.New(partitionID(id)), hw: highwater.New("ledger/t/0"), partOwned: true, hwOwned: true, unclean: b.unclean}
	w.saved(b)
	b.view = partition.Describe(b.part)
}

package node

import (
	"lockstep/actors/core"
	"lockstep/actors/core/orders"
	"lockstep/journal"
)

// assign tells a replica its role, after creating it if necessary.
func (b *Broker) assign(id core.PartitionID) {
	if r := b.ensure(id); r != nil {
		r.tellRole()
	}
}

// ensure returns the replica of a partition, or nil if there is none and none may be created.
func (b *Broker) ensure(id core.PartitionID) *Replica {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mayCreate(id) && orders.MayCreate(b.control.Newest(), id, b.id) {
		b.replicas[id] = newReplica(b, id, nil)
	}
	return b.replicas[id]
}

// mayCreate needs b.mu.
func (b *Broker) mayCreate(id core.PartitionID) bool {
	return b.replicas[id] == nil && b.closing[id] == nil && b.running && b.lost == nil && b.suspended[id] == 0
}

// Drop implements seam.Node. The streams of a lost volume stay until Start reports them. Its actors end now, because
// a mirrored topic can return under the same id and would need their names.
func (n Node) Drop(id core.PartitionID) {
	n.mu.Lock()
	r, store, lost := n.replicas[id], n.store, n.lost != nil
	if store == nil || lost && r == nil {
		n.mu.Unlock()
		return
	}
	n.suspended[id]++
	delete(n.minEpoch, id)
	dropStreams := func() {
		if lost {
			n.Resume(id)
			return
		}
		store.Drop(ledgerStream(id), nil)
		store.Drop(n.partitionStream(id), func(journal.Seq, error) { n.Resume(id) })
	}
	if r != nil {
		n.remove(r, func() {})
	}
	waiting, closing := n.closing[id]
	if closing { // its actors may still write
		n.closing[id] = append(waiting, dropStreams)
	}
	n.mu.Unlock()
	if !closing {
		dropStreams()
	}
}

// Suspend implements seam.Node.
func (n Node) Suspend(id core.PartitionID, closed func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if r := n.replicas[id]; r != nil && n.running && n.lost == nil {
		n.suspended[id]++
		n.minEpoch[id] = r.endEpoch()
		n.remove(r, closed)
	}
}

// Resume implements seam.Node. It waits for the image, so that a new replica never takes the role of the old one.
func (n Node) Resume(id core.PartitionID) {
	n.whenCurrent(func() {
		n.mu.Lock()
		if n.suspended[id]--; n.suspended[id] == 0 {
			delete(n.suspended, id)
		}
		n.mu.Unlock()
		if orders.Assigned(n.Image(), id, n.id) {
			n.assign(id)
		}
	})
}

// remove closes a replica and calls closed from one of its actors. It needs b.mu.
func (b *Broker) remove(r *Replica, closed func()) {
	delete(b.replicas, r.id)
	b.closing[r.id] = []func(){closed}
	b.stopping++
	r.close(func() {
		r.tail.dropFrom(0)
		b.mu.Lock()
		waiting := b.closing[r.id]
		delete(b.closing, r.id)
		b.mu.Unlock()
		for _, f := range waiting {
			f()
		}
		b.stopped()
	})
}

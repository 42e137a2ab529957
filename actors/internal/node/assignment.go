package node

import (
	"lockstep/actors/core"
	"lockstep/actors/core/orders"
	"lockstep/journal"
)

// assign tells a replica its role, after creating it if necessary.
func (n *Node) assign(id core.PartitionID) {
	if r := n.ensure(id); r != nil {
		r.tellRole()
		n.heldJoins.release(r)
	}
}

// ensure returns the replica of a partition, or nil if there is none and none may be created.
func (n *Node) ensure(id core.PartitionID) *Replica {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.replicas.get(id)
	if r == nil && n.mayCreate(id) && orders.MayCreate(n.control.Newest(), id, n.id) {
		r = newReplica(n, id, nil)
		n.replicas.put(r)
	}
	return r
}

// mayCreate needs n.mu.
func (n *Node) mayCreate(id core.PartitionID) bool {
	return n.replicas.get(id) == nil && n.closing[id] == nil && n.running && n.lost == nil && n.suspended[id] == 0
}

// Drop implements seam.Node. The streams of a lost volume stay until Start reports them. Its actors end now, because
// a mirrored topic can return under the same id and would need their names.
func (n *Node) Drop(id core.PartitionID) { n.drop(id, func() {}) }

// drop calls queued once every later write to the volume will follow the deletion.
func (n *Node) drop(id core.PartitionID, queued func()) {
	n.mu.Lock()
	r, store, lost := n.replicas.get(id), n.store, n.lost != nil
	if store == nil || lost && r == nil {
		n.mu.Unlock()
		queued()
		return
	}
	n.suspended[id]++
	delete(n.minEpoch, id)
	dropStreams := func() {
		defer queued()
		if lost {
			n.Resume(id)
			return
		}
		store.Drop(ledgerStream(id), nil)
		store.Drop(n.partitionStream(id), func(journal.Seq, error) {
			n.mode.noteDeletion()
			n.Resume(id)
		})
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
func (n *Node) Suspend(id core.PartitionID, closed func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if r := n.replicas.get(id); r != nil && n.running && n.lost == nil {
		n.suspended[id]++
		n.minEpoch[id] = r.endEpoch()
		n.remove(r, closed)
	}
}

// Resume implements seam.Node. It waits for the image, so that a new replica never takes the role of the old one.
func (n *Node) Resume(id core.PartitionID) {
	n.WhenCurrent(func() {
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

// remove closes a replica and calls closed from one of its actors. It needs n.mu.
func (n *Node) remove(r *Replica, closed func()) {
	n.replicas.remove(r.id)
	r.statusChanged()
	n.closing[r.id] = []func(){closed}
	n.stopping++
	r.close(func() {
		r.tail.dropFrom(0)
		n.mu.Lock()
		waiting := n.closing[r.id]
		delete(n.closing, r.id)
		n.mu.Unlock()
		for _, f := range waiting {
			f()
		}
		n.stopped()
	})
}

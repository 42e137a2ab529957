package seam

import "lockstep/actors/core"

// Local joins the nodes of one process by direct calls into their mailboxes. It implements Peers and Hosts.
type Local struct{ Nodes []Node }

// Node looks a node up.
func (l *Local) Node(id core.ReplicaID) (Node, bool) {
	for _, n := range l.Nodes {
		if n.ID() == id {
			return n, true
		}
	}
	return nil, false
}

// Host implements Hosts.
func (l *Local) Host(id core.ReplicaID) (Host, bool) { return l.Node(id) }

// All implements Hosts.
func (l *Local) All() []Host {
	all := make([]Host, len(l.Nodes))
	for i, n := range l.Nodes {
		all[i] = n
	}
	return all
}

// Send implements Peers.
func (l *Local) Send(m Message) {
	if n, ok := l.Node(m.To); ok {
		n.Receive(m)
	}
}

// Status implements Peers.
func (l *Local) Status(node core.ReplicaID, id core.PartitionID) (Status, bool) {
	if n, ok := l.Node(node); ok {
		return n.Status(id)
	}
	return Status{}, false
}

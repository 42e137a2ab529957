package image

import (
	"maps"
	"slices"

	"lockstep/actors/core"
)

// Node is the process behind a broker of a multi-node site.
type Node struct {
	Epoch        int64            // the broker epoch of its lease; 0 while it is fenced
	Boot         core.Incarnation // drawn at each process start
	Volume       core.Incarnation // zero after an operator has given the volume up
	Rack         string
	Listeners    map[string]string  // advertised host:port, by name
	Leaving      bool               // it is shutting down, and joins no ISR
	Draining     bool               // it gets no new replicas
	FeatureLevel int32              // 0 stands for level 1
	Unreached    []core.ReplicaID   // live nodes to which it has no connection, by id
	Ended        []core.Incarnation // its recent processes whose end the site has witnessed
	Former       []core.Incarnation // its recent earlier processes
}

// NodeChanged adds or replaces a node. A BrokerChanged accompanies it.
type NodeChanged struct {
	ID   core.ReplicaID
	Node Node
}

// NodeRemoved removes a node, its broker and its settings.
type NodeRemoved struct{ ID core.ReplicaID }

func (NodeChanged) isFact() {}
func (NodeRemoved) isFact() {}

// SawEnd reports whether the site has witnessed the end of a process of one of its nodes.
func (i *Image) SawEnd(boot core.Incarnation) bool {
	for _, n := range i.Nodes {
		if slices.Contains(n.Ended, boot) {
			return true
		}
	}
	return false
}

// FormerRuns are the ids of the earlier processes of a single-process site, joined. A slice would keep ClusterNamed from
// being comparable.
type FormerRuns string

// JoinRuns returns the FormerRuns of a list.
func JoinRuns(runs []core.Incarnation) FormerRuns {
	var joined []byte
	for _, run := range runs {
		joined = append(joined, run[:]...)
	}
	return FormerRuns(joined)
}

func (f FormerRuns) contains(run core.Incarnation) bool {
	for ; len(f) >= len(run); f = f[len(run):] {
		if string(f[:len(run)]) == string(run[:]) {
			return true
		}
	}
	return false
}

// Remembers reports whether a process is part of the site's recent history. One that ran after a backup was taken is not
// part of the history of a site that was restored from it.
func (i *Image) Remembers(boot core.Incarnation) bool {
	for _, n := range i.Nodes {
		if n.Boot == boot || slices.Contains(n.Former, boot) {
			return true
		}
	}
	return i.Incarnation == boot || i.Former.contains(boot)
}

// MultiNode reports whether each broker is a process of its own.
func (i *Image) MultiNode() bool { return i.Term > 0 }

// BrokerNoun is what messages call a broker of this site.
func (i *Image) BrokerNoun() string {
	if i.MultiNode() {
		return "node"
	}
	return "broker"
}

// Equal reports whether two nodes are the same.
func (n Node) Equal(o Node) bool {
	return n.Epoch == o.Epoch && n.Boot == o.Boot && n.Volume == o.Volume && n.Rack == o.Rack &&
		n.Leaving == o.Leaving && n.Draining == o.Draining && n.FeatureLevel == o.FeatureLevel && maps.Equal(n.Listeners, o.Listeners) &&
		slices.Equal(n.Unreached, o.Unreached) && slices.Equal(n.Ended, o.Ended) && slices.Equal(n.Former, o.Former)
}

func (w *writer) removeNode(id core.ReplicaID) {
	own(&w.img.Nodes, &w.nodes)
	own(&w.img.Brokers, &w.brokers)
	own(&w.img.Settings, &w.settings)
	delete(w.img.Nodes, id)
	delete(w.img.Brokers, id)
	delete(w.img.Settings, id)
}

package site

import (
	"maps"
	"slices"
	"sync"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/internal/seam"
	"lockstep/actors/shell"
)

// statusCache holds what each connected node reported last.
type statusCache struct {
	mu    sync.RWMutex
	nodes map[core.ReplicaID]nodeStatus
}

type nodeStatus struct {
	full     bool
	replicas map[core.PartitionID]seam.Status
}

func (c *statusCache) add(node core.ReplicaID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	put(&c.nodes, node, nodeStatus{})
}

func (c *statusCache) remove(node core.ReplicaID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.nodes, node)
}

// clear drops all reports, for a node that will get no more.
func (c *statusCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for node := range c.nodes {
		c.nodes[node] = nodeStatus{}
	}
}

// peers lists the connected nodes.
func (c *statusCache) peers() []core.ReplicaID {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.Sorted(maps.Keys(c.nodes))
}

func (c *statusCache) store(from core.ReplicaID, report statusReport, now int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	node, connected := c.nodes[from]
	if !connected {
		return
	}
	if node.full = report.Full; report.Whole {
		node.replicas = nil
	}
	for _, r := range report.Replicas {
		if r.Status.View == nil {
			delete(node.replicas, r.ID)
			continue
		}
		shiftClock(r.Status.Gates, now-report.SentAt)
		put(&node.replicas, r.ID, r.Status)
	}
	c.nodes[from] = node
}

// shiftClock converts another node's monotonic times. Those from before this process started become negative.
func shiftClock(gates *highwater.PublishGates, by int64) {
	shift := func(at *int64) {
		if *at != 0 {
			*at += by
		}
	}
	shift(&gates.LastWeakAck)
	for i := range gates.Gates {
		shift(&gates.Gates[i].LastReport)
		shift(&gates.Gates[i].HoldsSince)
	}
}

func (c *statusCache) status(node core.ReplicaID, id core.PartitionID) (seam.Status, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	status, ok := c.nodes[node].replicas[id]
	return status, ok
}

func (c *statusCache) partitions(env shell.Env, node core.ReplicaID) (ids []core.PartitionID) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for id := range shell.Entries(env, c.nodes[node].replicas) {
		ids = append(ids, id)
	}
	return ids
}

func (c *statusCache) full(node core.ReplicaID) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.nodes[node].full
}

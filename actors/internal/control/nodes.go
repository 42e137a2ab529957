package control

import (
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/image"
	"lockstep/actors/internal/seam"
	"lockstep/actors/shell"
)

const fullCheckInterval = 100 * time.Millisecond

// leader returns the node that leads a partition in the newest image, if its replica is running.
func (c *View) leader(id core.PartitionID) (n seam.Host, status seam.Status, ok bool) {
	if n, ok = c.hosts.Host(c.Newest().Leader(id)); ok {
		status, ok = n.Status(id)
	}
	return n, status, ok
}

// logEnds collects the durable ends of the given partitions, or of all, for an election.
func (c *Plane) logEnds(ids ...core.PartitionID) (ends []controller.ReplicaLog) {
	for _, n := range c.hosts.All() {
		ends = append(ends, n.LogEnds(ids...)...)
	}
	return ends
}

func (c *View) tellHighWatermark(node core.ReplicaID, id core.PartitionID, cmd highwater.Command) {
	if n, ok := c.hosts.Host(node); ok {
		n.TellHighWatermark(id, cmd)
	}
}

// ReportFloor forwards a destination's report to the leader. Without one it is dropped, and the destination repeats it.
func (c *View) ReportFloor(id core.PartitionID, report highwater.ReportFloor) {
	c.tellHighWatermark(c.Newest().Leader(id), id, report)
}

// ReportReplicas is ReportFloor for a destination that speaks only the KIP (R14).
func (c *View) ReportReplicas(id core.PartitionID, report highwater.ReportReplicas) {
	c.tellHighWatermark(c.Newest().Leader(id), id, report)
}

// LowWatermark is the lowest durable log start among the replicas on live brokers, or core.Unknown if there are none.
func (c *View) LowWatermark(id core.PartitionID) core.Offset {
	img, low := c.Newest(), core.Unknown
	p, _ := img.Partition(id)
	for _, node := range p.Replicas {
		start := core.Offset(0)
		if status, ok := c.ReplicaStatus(node, id); ok {
			start = status.View.LogStart
		}
		if img.Brokers[node].Live && (low == core.Unknown || start < low) {
			low = start
		}
	}
	return low
}

// Watermarks implements seam.Control.
func (c Server) Watermarks(id core.PartitionID) *seam.Watermarks {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.watermarks[id.Topic] == nil {
		c.watermarks[id.Topic] = map[int32]*seam.Watermarks{}
	}
	topic := c.watermarks[id.Topic]
	if topic[id.Index] == nil {
		topic[id.Index] = &seam.Watermarks{}
	}
	return topic[id.Index]
}

// FullVolumes lists the brokers whose volumes have less free space than their reserve. Callers must not modify it.
func (c *View) FullVolumes() []core.ReplicaID { return c.shared.Load().Full }

func (c *Plane) scheduleFullCheck(scanned *image.Image) {
	c.system.After(fullCheckInterval, func() { c.fullWatcher.Post(scanned) })
}

// checkFullVolumes evicts full brokers from the ISRs that can do without them. The image scanned is known to have none.
func (c *Plane) checkFullVolumes(scanned *image.Image) {
	var full []core.ReplicaID
	for _, n := range c.hosts.All() {
		if n.Full() {
			full = append(full, n.ID())
		}
	}
	if before := c.FullVolumes(); !slices.Equal(full, before) {
		c.share(nil, func(s *Shared) { s.Full = full })
		scanned = nil
		for _, n := range c.nodes.Nodes {
			n.FullVolumesChanged(before, full)
		}
	}
	if img := c.Newest(); len(full) == 0 || img == scanned || !anyEvictable(img, full) {
		c.scheduleFullCheck(img)
		return
	}
	shell.Ask(c.controller, controller.EvictFull{Brokers: full, Logs: c.logEnds()}, func(controller.Done, *shell.Failed) { c.scheduleFullCheck(nil) })
}

func anyEvictable(img *image.Image, full []core.ReplicaID) bool {
	for _, t := range img.Topics {
		for _, p := range t.Partitions {
			if _, evictable := controller.FullInISR(p, full); evictable {
				return true
			}
		}
	}
	return false
}

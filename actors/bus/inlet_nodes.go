package bus

import (
	"lockstep/actors/core"
	"lockstep/protocol/messages"
)

// SourceNode is an optional interface of a Source that can be one node of a multi-node site. Its ReportFloor then
// forwards to the node that leads the partition.
type SourceNode interface {
	MultiNode() bool
	IsController() bool
	// Leads reports whether this node leads a partition.
	Leads(core.PartitionID) bool
	// ReachesPeers reports whether this node is connected to every other live node.
	ReachesPeers() bool
}

// shared reports whether the other nodes receive the same messages, because they all use one external server.
// A Transport stands in for the embedded one.
func (n *inlet) shared() bool {
	return n.node != nil && n.bus.options.URL != "" && n.bus.options.Transport == nil
}

// canForward is false while floors might not reach their leader. Probes then go unanswered, so that destinations
// report in band.
func (n *inlet) canForward() bool { return n.node == nil || n.node.ReachesPeers() }

// answers reports whether this node is the one to respond to an unsigned request.
func (n *inlet) answers(c *messages.ControlRequest) bool {
	if n.shared() {
		return isOpenProbe(c) || n.node.IsController()
	}
	return !isOpenProbe(c) || n.canForward()
}

package node

import (
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/registration"
)

// RepeatReports sends again what this node's leaders have told the control plane. A report is lost with its
// controller, and a fenced or idle partition has no occasion for another.
func (n *Node) RepeatReports() {
	img := n.control.Newest()
	for _, r := range n.Replicas() {
		applied := r.gates.Load()
		if !orders.Leads(img, r.id, n.id, applied.Epoch) {
			continue
		}
		for _, g := range applied.Gates {
			n.control.Report(registration.ReportGate{Key: g.Key, ID: r.id, Epoch: g.Epoch, LeaderEpoch: applied.Epoch, GateStart: g.GateStart})
			for _, registered := range img.Sync[r.id.Topic].Gates {
				if registered.Key == g.Key && r.id.Index >= registered.Partitions && g.LastReport != 0 {
					n.control.Report(registration.ReportAddition{Key: g.Key, ID: r.id, Epoch: g.Epoch})
				}
			}
		}
		r.reportFence()
		r.tellHW(highwater.RepeatProposal{})
	}
}

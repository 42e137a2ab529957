package daemon

import (
	"lockstep/actors/bus"
	"lockstep/actors/core"
)

var _ bus.SourceNode = (*wiring)(nil)

func (w *wiring) MultiNode() bool    { return w.cluster.MultiNode() }
func (w *wiring) IsController() bool { return w.cluster.IsController() }
func (w *wiring) ReachesPeers() bool { return w.cluster.ReachesPeers() }

func (w *wiring) Leads(id core.PartitionID) bool {
	_, leads := w.cluster.Leader(id)
	return leads
}

package broker

import (
	"lockstep/actors/core"
	"lockstep/actors/core/partition"
)

// LeaderView is the view of a partition's leader, on whichever node that runs. It returns false until a view of the
// current leader epoch has arrived. Within the epoch, another node's view may be as old as LeaderStatus.
func (c *Cluster) LeaderView(id core.PartitionID) (partition.View, bool) {
	p, _ := c.Newest().Partition(id)
	status, ok := c.LeaderStatus(id)
	if !ok || !status.View.IsLeader || c.MultiNode() && status.View.Epoch < p.LeaderEpoch {
		return partition.View{}, false
	}
	return *status.View, true
}

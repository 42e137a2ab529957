package seam

import (
	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
)

// Hosts are the nodes as the control plane sees them.
type Hosts interface {
	All() []Host
	// Host returns false for a node that is unknown or unreachable.
	Host(core.ReplicaID) (Host, bool)
}

// Host is the part of a Node that the control plane can use across a network. No method blocks, so for a remote node
// reads come from a cache, and orders without a reply may be lost.
type Host interface {
	ID() core.ReplicaID
	// Status returns false if the node runs no replica of the partition.
	Status(core.PartitionID) (Status, bool)
	// LogEnds returns the durable ends of the given replicas, or of all. A lost volume has none.
	LogEnds(...core.PartitionID) []controller.ReplicaLog
	Full() bool
	ToPartition(core.PartitionID) shell.Target[partition.Command]
	TellHighWatermark(core.PartitionID, highwater.Command)
	// Drop deletes a replica and its log.
	Drop(core.PartitionID)
}

// LogEnd describes a replica's view for an election.
func LogEnd(node core.ReplicaID, id core.PartitionID, v *partition.View) controller.ReplicaLog {
	end := controller.ReplicaLog{ID: id, Replica: node, LastEpoch: core.NoEpoch, LEO: v.LEO}
	if n := len(v.Epochs); n > 0 {
		end.LastEpoch = v.Epochs[n-1].Epoch
	}
	return end
}

package orders

import (
	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/partition"
)

// LocalLoss returns what the mirror of a partition must hear if the partition has ever lost committed records here.
func LocalLoss(id core.PartitionID, p image.Partition) (report mirror.ReportLocalLoss, lost bool) {
	if p.Lossy {
		return mirror.ReportLocalLoss{ID: id, Epoch: max(p.LeaderEpoch, 1)}, true
	}
	return mirror.ReportLocalLoss{ID: id, Epoch: p.LastUnclean}, p.LastUnclean > 0
}

// LeadersHaveCheckedLogs reports whether every leader of a writable topic has started, and has lowered the group offsets
// beyond its log end. view returns nil for a leader that has not reported. An offline partition is not waited for.
func LeadersHaveCheckedLogs(img *image.Image, view func(core.PartitionID) *partition.View) bool {
	for _, t := range img.Topics {
		if Role(img, t.ID) == partition.Mirroring {
			continue
		}
		for index, p := range t.Partitions {
			if p.Leader == core.NoReplica {
				continue
			}
			if v := view(core.PartitionID{Topic: t.ID, Index: int32(index)}); v == nil || !v.IsLeader || v.Epoch < p.LeaderEpoch || v.Lowering {
				return false
			}
		}
	}
	return true
}

package sim

import (
	"math/rand/v2"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
)

const reassignKind = "reassign"

// reassign moves one partition to as many brokers as it has, or cancels what moves it. Their number stays: with another
// one min.insync.replicas would be another at once, and leaders hear of it later.
func (f *faults) reassign(r *rand.Rand, s *site) {
	home := s.alive()
	if home == nil || !home.ready || len(home.newest.Topics) == 0 {
		return
	}
	topic := pick(r, sortedTopics(home.newest.Topics))
	parts := home.newest.Topics[topic].Partitions
	index := r.IntN(len(parts))
	e := controller.ReassignmentAlteration{ID: core.PartitionID{Topic: topic, Index: int32(index)}}
	if now := parts[index]; len(now.Adding) == 0 || chance(r, 0.7) {
		for _, at := range r.Perm(len(home.brokers))[:len(now.Replicas)-len(now.Removing)] {
			e.Target = append(e.Target, home.brokers[at].id)
		}
	}
	f.world.say("%s: %s is to be on %v", s.id, e.ID, e.Target)
	order(home.controller.Ref, controller.AlterReassignments{Entries: []controller.ReassignmentAlteration{e}})
}

package sim

import "lockstep/actors/core"

// prefer is kafka-leader-election.sh --election-type preferred, of all topics.
func (f *faults) prefer(s *site) {
	home := s.alive()
	if home == nil || !home.ready {
		return
	}
	for _, id := range sortedTopics(home.newest.Topics) {
		for i := range home.newest.Topics[id].Partitions {
			home.Go(func() { home.cluster.ElectPreferred(core.PartitionID{Topic: id, Index: int32(i)}, func(any) {}) })
		}
	}
}

package controller

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

// EvictFull removes brokers with full volumes from every ISR that can do without them, and moves their leaderships.
// Logs are the durable ends of all replicas. Answered with Done.
type EvictFull struct {
	Ref     core.RequestID
	Brokers []core.ReplicaID
	Logs    []ReplicaLog
}

func (EvictFull) isCommand() {}

// FullInISR lists the in-sync replicas that are on full volumes, and reports whether they can leave the ISR.
// They stay if too few would remain: writes would fail either way, and an ISR below its minimum would also
// stop the high watermark, and with it deletion and failover.
func FullInISR(p image.Partition, full []core.ReplicaID) (members []core.ReplicaID, evictable bool) {
	members = filter(p.ISR, func(id core.ReplicaID) bool { return slices.Contains(full, id) })
	return members, len(members) > 0 && p.Leader != core.NoReplica && len(p.ISR)-len(members) >= max(1, int(p.MinISR))
}

func (s *State) evictFull(c EvictFull) outcome {
	if s.multiNode() {
		return s.evictFullFollowers(c)
	}
	e := s.electorate(c.Logs)
	for _, id := range c.Brokers {
		e.live[id] = false
	}
	var out outcome
	var changed []PartitionRecord
	for _, t := range s.inOrder() {
		for _, p := range t.partitions {
			if _, evictable := FullInISR(s.toldMoving(t, p, s.moving[p.id()]), c.Brokers); !evictable {
				continue
			}
			if next := elect(p, e); next.Leader != core.NoReplica {
				out.Events = append(out.Events, PartitionChanged{Partition: next})
				changed = append(changed, next)
			}
		}
	}
	if len(changed) > 0 {
		out = s.handOver(publish(out, s.facts(changed)...), changed...)
	}
	return reply(out, Done{Ref: c.Ref})
}

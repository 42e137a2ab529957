package sim

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/protocol/batch"
)

// replicaLog is what one in-sync replica has on disk.
type replicaLog struct {
	name    string
	batches []batch.Batch
}

// checkTables compares what a read_committed consumer would get from every in-sync replica at every site. Logs that end
// in the same batch have one history, whatever compaction has left of it.
func (m *model) checkTables() {
	for _, t := range m.topics {
		for index := range t.partitions() {
			logs := m.replicaLogs(t, core.PartitionID{Topic: t.id, Index: index})
			for i, a := range logs {
				for _, b := range logs[:i] {
					if bytes.Equal(a.batches[len(a.batches)-1].Bytes, b.batches[len(b.batches)-1].Bytes) {
						m.compareTables(fmt.Sprintf("%s-%d", t.name, index), a, b)
					}
				}
			}
		}
	}
}

// replicaLogs is empty unless compaction has worked on one of them.
func (m *model) replicaLogs(t *modelTopic, id core.PartitionID) (logs []replicaLog) {
	compacted := false
	for _, s := range m.world.sites {
		if m.lacksReplacements(t, s, id) {
			continue
		}
		p, _ := s.proc.newest.Partition(id)
		for _, broker := range s.intact(p) {
			if list := s.onDisk(broker, id); len(list) > 0 && !list[len(list)-1].IsNothing() {
				logs = append(logs, replicaLog{fmt.Sprintf("%s/broker-%d", s.id, broker), list})
				compacted = compacted || slices.ContainsFunc(list, batch.Batch.Cleaned)
			}
		}
	}
	if !compacted {
		return nil
	}
	return logs
}

// lacksReplacements reports whether a copy is behind a compacted log, so that it can lack both values of a key. A restore
// of the source does not change that, until the copy fetches again or claims protection.
func (m *model) lacksReplacements(t *modelTopic, s *site, id core.PartitionID) bool {
	c := &t.copies[s.index]
	if c.role != roleCopy || c.upstream == nil {
		return false
	}
	ours, theirs := m.logOf(s, id), m.logOf(c.upstream, id)
	if !slices.ContainsFunc(ours, batch.Batch.Cleaned) {
		return false
	}
	end := ours[len(ours)-1].LastOffset() + 1
	if len(theirs) > 0 && end <= theirs[len(theirs)-1].LastOffset() {
		if c.behindAt == nil {
			c.behindAt = map[int32]int64{}
		}
		c.behindAt[id.Index] = end
		return true
	}
	return (c.behindAt[id.Index] == end || awaitsComparison(s, c.upstream, id)) && c.protectedAt == 0
}

// awaitsComparison reports whether a copy has yet to compare its log with that of its source's present leader epoch.
func awaitsComparison(s, source *site, id core.PartitionID) bool {
	p := s.serving()
	if p == nil {
		return false
	}
	status, led := p.cluster.LeaderStatus(id)
	theirs, _ := source.proc.newest.Partition(id)
	return led && status.View.Adopted < theirs.LeaderEpoch
}

func (m *model) compareTables(partition string, a, b replicaLog) {
	// An empty batch can reach below the log start.
	start := func(l replicaLog) int64 {
		if first := l.batches[0]; first.IsNothing() && first.BaseOffset > 0 {
			return first.LastOffset() + 1
		}
		return l.batches[0].BaseOffset
	}
	from := max(start(a), start(b))
	if ours, theirs := tableOf(a.batches, from), tableOf(b.batches, from); !maps.Equal(ours, theirs) {
		m.world.found(ruleTable, "consumers of %s get the keys and offsets %v from %s, and %v from %s", partition, ours, a.name, theirs, b.name)
	}
	m.world.cover(coverTables)
}

// tableOf gives the offset of each key's newest committed value from an offset on, and of each open transaction.
func tableOf(log []batch.Batch, from int64) map[string]int64 {
	table, commits, newest := map[string]int64{}, map[int64]bool{}, map[string]bool{}
	for _, b := range slices.Backward(log[find(log, core.Offset(from)):]) {
		if marker, ok := b.EndOfTxn(); ok {
			commits[b.ProducerID] = marker.Commit
		}
		commit, ended := commits[b.ProducerID]
		if b.IsTransactional() && !ended {
			table[fmt.Sprint("open transaction of ", b.ProducerID)] = b.BaseOffset
		}
		for _, r := range slices.Backward(records(b)) {
			if key := string(r.Key); !newest[key] && (commit || !b.IsTransactional()) {
				if newest[key] = true; r.Value != nil {
					table[key] = r.Offset
				}
			}
		}
	}
	return table
}

package controller

import (
	"fmt"

	"lockstep/protocol/perr"
)

// The settings that bound the size of a cluster.
const (
	MaxTopicsSetting     = "lockstep.max.topics"
	MaxPartitionsSetting = "lockstep.max.partitions"
	MaxMirrorsSetting    = "lockstep.max.mirrors"
)

// Limits bound the whole cluster; 0 is unlimited. They are checked only when something is created, so a cluster
// that is above them still opens and serves.
type Limits struct {
	Topics, Partitions int64
	// The copies of deleted topics do not count.
	ExemptTopics, ExemptPartitions int
}

func (s *State) checkTopicLimit(l Limits, name string) problem {
	count := len(s.topics) - l.ExemptTopics
	if l.Topics == 0 || int64(count) < l.Topics {
		return problem{}
	}
	return problem{perr.PolicyViolation, fmt.Sprintf("topic %s: the cluster has %d topics and %s is %d; delete topics or raise the limit",
		name, count, MaxTopicsSetting, l.Topics)}
}

func (s *State) checkPartitionLimit(l Limits, name string, added int) problem {
	total := s.partitionCount + added - l.ExemptPartitions
	if l.Partitions == 0 || int64(total) <= l.Partitions {
		return problem{}
	}
	return problem{perr.PolicyViolation, fmt.Sprintf("topic %s: the cluster would have %d partitions and %s is %d; delete topics or raise the limit",
		name, total, MaxPartitionsSetting, l.Partitions)}
}

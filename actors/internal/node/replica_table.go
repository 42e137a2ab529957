package node

import (
	"iter"

	"lockstep/actors/core"
	"lockstep/actors/shell"
)

// replicaTable holds the replicas of a broker by topic and partition index. A failover looks up every partition several
// times, in order, and in one large map each of those lookups would miss the CPU's cache.
type replicaTable struct {
	topics map[core.TopicID]*topicReplicas
	count  int
}

type topicReplicas struct {
	byIndex []*Replica // nil for a partition that is not here
	count   int
}

func newReplicaTable() replicaTable { return replicaTable{topics: map[core.TopicID]*topicReplicas{}} }

// get returns nil if the broker has no such replica.
func (t *replicaTable) get(id core.PartitionID) *Replica {
	if topic := t.topics[id.Topic]; topic != nil && id.Index >= 0 && int(id.Index) < len(topic.byIndex) {
		return topic.byIndex[id.Index]
	}
	return nil
}

// put replaces any replica of the same partition.
func (t *replicaTable) put(r *Replica) {
	t.remove(r.id)
	topic := t.topics[r.id.Topic]
	if topic == nil {
		topic = &topicReplicas{}
		t.topics[r.id.Topic] = topic
	}
	if missing := int(r.id.Index) + 1 - len(topic.byIndex); missing > 0 {
		topic.byIndex = append(topic.byIndex, make([]*Replica, missing)...)
	}
	topic.byIndex[r.id.Index] = r
	topic.count++
	t.count++
}

func (t *replicaTable) remove(id core.PartitionID) {
	if t.get(id) == nil {
		return
	}
	topic := t.topics[id.Topic]
	topic.byIndex[id.Index] = nil
	t.count--
	if topic.count--; topic.count == 0 {
		delete(t.topics, id.Topic)
	}
}

// all yields the replicas, in a fixed order in a simulation.
func (t *replicaTable) all(env shell.Env) iter.Seq[*Replica] {
	return func(yield func(*Replica) bool) {
		for id := range shell.Entries(env, t.topics) {
			for r := range t.ofTopic(id) {
				if !yield(r) {
					return
				}
			}
		}
	}
}

// ofTopic yields the replicas of one topic by partition index.
func (t *replicaTable) ofTopic(id core.TopicID) iter.Seq[*Replica] {
	return func(yield func(*Replica) bool) {
		if topic := t.topics[id]; topic != nil {
			for _, r := range topic.byIndex {
				if r != nil && !yield(r) {
					return
				}
			}
		}
	}
}

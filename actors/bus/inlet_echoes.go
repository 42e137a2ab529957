package bus

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/protocol/messages"
)

// reporter is one process of a mirror's destination. A multi-node destination has several at once.
type reporter struct {
	Key    core.MirrorKey
	Sender [16]byte
}

// echoes holds the send times that evidence returns to destinations. Only the process that sent a time can renew its
// claim with it, so the evidence of a partition echoes the process that last reported that partition.
type echoes struct {
	sent        map[reporter]int64 // of its newest report, in its own mono ns
	byMirror    map[core.MirrorKey][16]byte
	byPartition map[core.PartitionID][]reporter // one for each gate of the partition
}

func newEchoes() echoes {
	return echoes{sent: map[reporter]int64{}, byMirror: map[core.MirrorKey][16]byte{}, byPartition: map[core.PartitionID][]reporter{}}
}

func (n *inlet) hear(key core.MirrorKey, m *messages.ReplicaFloors) {
	n.mu.Lock()
	defer n.mu.Unlock()
	e, from := &n.echoes, reporter{key, m.Sender}
	if len(e.sent) >= maxHeard {
		*e = newEchoes() // the processes that still run report again
	}
	e.sent[from], e.byMirror[key] = max(e.sent[from], m.SentMono), m.Sender
	for _, t := range m.Topics {
		for i := range t.Partitions {
			id := core.PartitionID{Topic: t.TopicId, Index: t.Partitions[i].Partition}
			if known := e.find(key, id); known != nil {
				*known = from
			} else if slices.ContainsFunc(n.gated[id].list, func(gate Evidence) bool { return gate.Key == key }) {
				e.byPartition[id] = append(e.byPartition[id], from)
			}
		}
	}
}

func (e *echoes) find(key core.MirrorKey, id core.PartitionID) *reporter {
	list := e.byPartition[id]
	if i := slices.IndexFunc(list, func(r reporter) bool { return r.Key == key }); i >= 0 {
		return &list[i]
	}
	return nil
}

func (e *echoes) reporterOf(key core.MirrorKey, id core.PartitionID) reporter {
	if known := e.find(key, id); known != nil {
		return *known
	}
	return reporter{key, e.byMirror[key]}
}

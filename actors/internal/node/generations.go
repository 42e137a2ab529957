package node

import (
	"encoding/json"
	"fmt"
	"strconv"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
	"lockstep/journal"
)

// A mirrored topic keeps its id when it is deleted and created again. A node that missed both would take its old logs
// for the new topic's, and leader epochs need not tell them apart, because they are the source's.

// generationStream has the image.Topic.Generation of the topic's logs on this volume as its snapshot, unless that is 0.
func generationStream(id core.TopicID) journal.Stream {
	return journal.Stream("node/topics/" + id.String())
}

// dropOlderGenerations must precede the image that the facts lead to. It returns false if the node began to close.
func (n *Node) dropOlderGenerations(before *image.Image, facts []image.Fact) bool {
	for _, fact := range facts {
		changed, ok := fact.(image.TopicChanged)
		if !ok || changed.Topic.Generation == 0 || !dropLogsOfDeletedTopic {
			continue
		}
		if old, known := before.Topic(changed.Topic.ID); known && old.Generation == changed.Topic.Generation {
			continue
		}
		if err := n.beginGeneration(changed.Topic); n.member.ctx.Err() != nil {
			return false
		} else if err != nil {
			n.volumeLost(fmt.Errorf("drop the old logs of topic %q: %w", changed.Topic.Name, err))
		}
	}
	return true
}

// beginGeneration queues its record behind the drops and ahead of all new batches, so a crash at any point is safe.
func (n *Node) beginGeneration(t image.Topic) error {
	var stored int64
	err := n.store.Replay(generationStream(t.ID), func(b []byte) error { return json.Unmarshal(b, &stored) }, func(journal.Seq, core.Entry) error { return nil })
	if err != nil || stored >= t.Generation {
		return err
	}
	old, err := n.logsOf(t.ID)
	if err != nil {
		return err
	}
	allQueued := make(chan struct{})
	queued := shell.Countdown(len(old)+1, func() { close(allQueued) })
	for id := range shell.Entries(n.system.Env, old) {
		n.drop(id, queued)
	}
	queued()
	if n.system.Env.Wait(allQueued, n.member.ctx.Done()) == 0 && n.Err() == nil {
		n.store.Snapshot(generationStream(t.ID), strconv.AppendInt(nil, t.Generation, 10), nil)
	}
	return nil
}

// logsOf returns the partitions of a topic that have a log on the volume, or actors that may be writing one.
func (n *Node) logsOf(topic core.TopicID) (map[core.PartitionID]bool, error) {
	found := map[core.PartitionID]bool{}
	add := func(id core.PartitionID) {
		if id.Topic == topic {
			found[id] = true
		}
	}
	n.mu.RLock()
	for r := range n.replicas.ofTopic(topic) {
		add(r.id)
	}
	for id := range n.closing {
		add(id)
	}
	n.mu.RUnlock()
	streams, err := n.store.Streams("partition/" + topic.String() + "/")
	for _, s := range streams {
		if id, ok := partitionIn(s); ok {
			add(id)
		}
	}
	return found, err
}

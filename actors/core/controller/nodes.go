package controller

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/protocol/perr"
)

// BeginTerm is the first command of each controller of a multi-node site. It acts as FenceNodes and publishes all
// facts. Leaders on the remaining nodes keep their epochs. Answered with Done.
type BeginTerm struct {
	Ref         core.RequestID
	Cluster     core.ClusterID
	Incarnation core.Incarnation // used only in the first term
	Defaults    Defaults
	Controller  core.ReplicaID
	Term        int32 // raised if it is not above the previous term
	Members     map[core.ReplicaID]int64
	Met         []core.Incarnation // see FenceNodes
}

// FenceNodes fences every node that is not registered under its epoch in Members. The leases of those nodes must have
// ended, because their partitions get new leaders at once. Answered with Done.
type FenceNodes struct {
	Ref     core.RequestID
	Members map[core.ReplicaID]int64
	// Met are the processes that the controller's own has been connected to.
	Met []core.Incarnation
}

// RegisterNode is a node's description of itself. The node sends it for each new lease, and when it stops, starts,
// begins to leave, or gains or loses a peer. The caller checks that Node.Epoch is the node's current lease. Answered with Done.
type RegisterNode struct {
	Ref    core.RequestID
	Broker image.Broker
	Node   image.Node
	Boots  []Boot       // the recent processes that the volume has a record of
	Logs   []ReplicaLog // everything on the volume
	// MetPrevious is set by the controller's node, if its process was connected to the one that was registered last.
	MetPrevious bool
}

// Boot is a volume's record of one process. A volume has a single commit log, so it holds all that was written before
// that record.
type Boot struct {
	ID     core.Incarnation `json:"id"`
	Mark   int64            `json:"mark"`   // rises every few seconds while records are written
	Closed bool             `json:"closed"` // written after the last record, in a clean shutdown
}

// NoteVolumeMark reports a mark that is durable on a node's volume. Answered with Done.
type NoteVolumeMark struct {
	Ref    core.RequestID
	Broker core.ReplicaID
	Boot   Boot
}

func (BeginTerm) isCommand()      {}
func (FenceNodes) isCommand()     {}
func (RegisterNode) isCommand()   {}
func (NoteVolumeMark) isCommand() {}

func (s *State) multiNode() bool { return s.term > 0 }

func (n NodeRecord) image() image.Node {
	listeners := make(map[string]string, len(n.Listeners))
	for _, l := range n.Listeners {
		listeners[l.Name] = l.Value
	}
	return image.Node{Epoch: n.Epoch, Boot: n.Boot, Volume: n.Volume, Rack: n.Rack, Listeners: listeners, Leaving: n.Leaving, Draining: n.Draining,
		FeatureLevel: n.FeatureLevel, Unreached: n.Unreached, Ended: n.Ended, Former: n.Former}
}

// serves reports whether a broker may take on leaderships and join an ISR.
func (s *State) serves(id core.ReplicaID) bool { return s.brokers[id].Live && !s.nodes[id].Leaving }

func (s *State) beginTerm(c BeginTerm) outcome {
	d := s.draft()
	d.emit(TermBegan{
		Cluster: c.Cluster, Incarnation: cmp.Or(s.incarnation, c.Incarnation), Defaults: DefaultsRecord(c.Defaults),
		Term: max(c.Term, s.term+1), Controller: c.Controller,
	})
	d.fence(c.Met, s.expired(c.Members)...)
	d.commit(d.partitions(everywhere)) // the default minimum ISR may have changed
	out := publish(outcome{Events: d.events}, d.Facts()...)
	return reply(d.handOver(out, d.partitions(everywhere)...), Done{Ref: c.Ref})
}

func (s *State) fenceNodes(c FenceNodes) outcome {
	d := s.draft()
	d.fence(c.Met, s.expired(c.Members)...)
	return reply(d.outcome(), Done{Ref: c.Ref})
}

func (s *State) expired(members map[core.ReplicaID]int64) []core.ReplicaID {
	return filter(s.brokerIDs(), func(id core.ReplicaID) bool { return s.nodes[id].Epoch != 0 && s.nodes[id].Epoch != members[id] })
}

// fence takes all ids at once, so that none of them is elected in place of another.
func (d *draft) fence(met []core.Incarnation, ids ...core.ReplicaID) {
	for _, id := range ids {
		b, n := d.brokers[id], d.nodes[id]
		if b.Text = "its lease in etcd expired"; n.Leaving {
			b.Text = "shut down"
		}
		if slices.Contains(met, n.Boot) {
			n.noteEnded(n.Boot) // a new leader that never met the process would otherwise pass for restored
		}
		b.Live, n.Epoch, n.Leaving = false, 0, false
		d.emit(NodeChanged{Broker: b, Node: n})
	}
	d.revisit(ids, func(*PartitionRecord) {})
}

// revisit commits the partitions of nodes that have changed. A new partition epoch voids the ISR proposals in flight,
// which may rest on the reports of a process that is gone.
func (d *draft) revisit(ids []core.ReplicaID, change func(*PartitionRecord)) {
	partitions := d.partitions(on(ids...))
	for i := range partitions {
		if change(&partitions[i]); restartVoidsProposals {
			partitions[i].PartitionEpoch++
		}
	}
	d.commit(partitions)
}

func (s *State) registerNode(c RegisterNode) outcome {
	id := c.Broker.ID
	if text := s.refusesNode(c); text != "" {
		return reply(outcome{}, Done{Ref: c.Ref, Code: perr.InvalidRequest, Text: text})
	}
	old, known := s.nodes[id]
	ev := NodeChanged{Broker: brokerRecord(c.Broker), Node: NodeRecord{
		Broker: id, Epoch: c.Node.Epoch, Boot: c.Node.Boot, Volume: c.Node.Volume, Rack: c.Node.Rack, Leaving: c.Node.Leaving, Draining: old.Draining,
		FeatureLevel: c.Node.FeatureLevel, Unreached: old.Unreached, Ended: old.Ended, Former: old.Former,
	}}
	for _, name := range slices.Sorted(maps.Keys(c.Node.Listeners)) {
		ev.Node.Listeners = append(ev.Node.Listeners, SettingRecord{Name: name, Value: c.Node.Listeners[name]})
	}
	if ev.Broker == s.brokers[id] && ev.Node.image().Equal(old.image()) {
		return reply(s.dropLeftovers(s.noteUnreached(id, c.Node.Unreached), c.Logs), Done{Ref: c.Ref})
	}
	ev.Node.Unreached = c.Node.Unreached
	d, crashed := s.draft(), false
	if old.Boot == c.Node.Boot {
		ev.Node.Mark = old.Mark
	} else if known {
		if old.Epoch != 0 {
			d.fence(nil, id)
		}
		crashed, ev.Loss = old.checkVolume(c)
		ev.Purged, ev.Node.Former = s.purged(id, c.Logs), appendRecent(old.Former, old.Boot, formerKept)
		if c.MetPrevious || !crashed {
			ev.Node.noteEnded(old.Boot)
		}
	}
	if c.Node.Leaving {
		ev.Node.noteEnded(c.Node.Boot)
	}
	d.emit(ev)
	d.raiseFeatureLevel()
	d.revisit([]core.ReplicaID{id}, func(p *PartitionRecord) {
		switch {
		case ev.Loss != "":
			p.Lossy = including(p.Lossy, id)
		case crashed && verifyAfterCrash:
			p.Unverified = including(p.Unverified, id)
		}
	})
	return reply(s.dropLeftovers(d.outcome(), c.Logs), Done{Ref: c.Ref, Text: ev.Loss})
}

// noteEnded records that the site's state is newer than all that a process acknowledged. A process that merely appears
// to have crashed is not recorded, because that is also how it looks in a backup that was taken while it ran.
func (n *NodeRecord) noteEnded(boot core.Incarnation) {
	if !slices.Contains(n.Ended, boot) {
		n.Ended = appendRecent(n.Ended, boot, endsKept)
	}
}

func including(ids []core.ReplicaID, id core.ReplicaID) []core.ReplicaID {
	return append(without(ids, id), id)
}

// refusesNode keeps a mistyped id or an unmounted disk from writing off the last copy of a partition.
func (s *State) refusesNode(c RegisterNode) string {
	id := c.Broker.ID
	if !s.multiNode() || id < 0 || c.Node.Epoch == 0 {
		return fmt.Sprintf("node %d cannot register with broker epoch %d in term %d", id, c.Node.Epoch, s.term)
	}
	if level := max(c.Node.FeatureLevel, 1); level < s.featureLevel() && refuseOlderNodes {
		return fmt.Sprintf("node %d supports feature level %d, and the site already uses level %d; upgrade clusterd on that node", id, level, s.featureLevel())
	}
	// Deletions are not remembered for a removed node, so its logs could pass for those of newer topics with the same ids.
	if _, known := s.nodes[id]; !known && len(c.Logs) > 0 {
		return fmt.Sprintf("node %d was removed from the site, and its data directory still holds %d old partition log(s); start it with an empty --data-dir", id, len(c.Logs))
	}
	if s.nodes[id].Volume == c.Node.Volume {
		return ""
	}
	if last := s.lastCopies(id); last != "" {
		return fmt.Sprintf("node %d was registered with another data directory, which holds the only complete copy of %s; "+
			"check --node-id and --data-dir, or give that copy up with clusterctl brokers replace %[1]d --force. "+
			"If you deleted all volumes to start an empty site, stop every node, delete the keys under --etcd-prefix, and empty the volumes again", id, last)
	}
	return ""
}

// lastCopies names the partitions of which only this broker has every acknowledged record.
func (s *State) lastCopies(id core.ReplicaID) string {
	return s.summary(s.partitions(func(p PartitionRecord) bool { return slices.Equal(p.holders(), []core.ReplicaID{id}) }))
}

func (s *State) summary(partitions []PartitionRecord) string {
	if len(partitions) == 0 {
		return ""
	}
	text := fmt.Sprintf("%s/%d", s.topics[partitions[0].Topic].name, partitions[0].Index)
	if len(partitions) > 1 {
		text += fmt.Sprintf(" and %d more", len(partitions)-1)
	}
	return text
}

// checkVolume compares the volume of a new process with what is known of the previous one. After a crash, a volume
// that went back by less than one mark looks like an intact one.
func (n NodeRecord) checkVolume(c RegisterNode) (crashed bool, loss string) {
	i := slices.IndexFunc(c.Boots, func(b Boot) bool { return b.ID == n.Boot })
	switch {
	case !detectRollback:
		return len(c.Boots) > 1 && !c.Boots[len(c.Boots)-2].Closed, ""
	case n.Volume != c.Node.Volume:
		return true, "the volume was replaced"
	case i < 0 || c.Boots[i].Mark < n.Mark:
		return true, "the volume is damaged or was restored from an older copy"
	default:
		return !c.Boots[i].Closed, ""
	}
}

// purged lists the deleted topics of which a broker has no log left.
func (s *State) purged(id core.ReplicaID, logs []ReplicaLog) (topics []core.TopicID) {
	found := map[core.TopicID]bool{}
	for _, l := range logs {
		found[l.ID.Topic] = true
	}
	for _, topic := range s.deletedIDs() {
		if !found[topic] && slices.Contains(s.deleted[topic].Replicas, id) {
			topics = append(topics, topic)
		}
	}
	return topics
}

func (s *State) applyPurged(id core.ReplicaID, topics []core.TopicID) {
	for _, topic := range topics {
		d := s.deleted[topic]
		d.Replicas = without(d.Replicas, id)
		if s.deleted[topic] = d; len(d.Replicas) == 0 {
			delete(s.deleted, topic)
		}
	}
}

func (s *State) noteVolumeMark(c NoteVolumeMark) (out outcome) {
	if n, known := s.nodes[c.Broker]; known && n.Boot == c.Boot.ID && n.Mark < c.Boot.Mark {
		out.Events = []Event{VolumeMarked{Broker: c.Broker, Mark: c.Boot.Mark}}
	}
	return reply(out, Done{Ref: c.Ref})
}

// Package orders is what a broker's image says to the replicas of that broker: who leads, in which role,
// and what the high watermark waits for. Pure, so that a simulated broker gives the same orders.
package orders

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
)

// Role is what a leader does with the log of a topic.
func Role(img *image.Image, topic core.TopicID) partition.Role {
	m, mirrored := img.Mirrors[topic]
	switch {
	case !mirrored || m.State == image.MirrorStopped:
		return partition.Writable
	case m.State == image.MirrorStopping:
		return partition.Stopping
	default:
		return partition.Mirroring
	}
}

// Lead is the seat of the leader that p names.
func Lead(img *image.Image, id core.PartitionID, p image.Partition) partition.Lead {
	m := img.Mirrors[id.Topic]
	fence := img.Sync[id.Topic].Fence
	lead := partition.Lead{Epoch: p.LeaderEpoch, Role: Role(img, id.Topic), Replicas: p.Replicas, Unclean: p.LastUnclean + 1, Fence: partition.Fence{Number: fence.Number, Code: fence.Code, Text: fence.Text, Final: fence.Moved}}
	lead.Takeover = partition.Takeover{Epoch: p.TakeoverEpoch, KeepIdempotent: p.KeepIdempotent}
	// All disks may have lost their last writes, while etcd kept the groups' offsets. A copy fetches those records again (R12).
	if lead.Role == partition.Writable && p.LastUnverified > p.TakeoverEpoch && crashMayLoseRecords {
		lead.Unclean = max(lead.Unclean, p.LastUnverified+1)
	}
	for _, gate := range img.Sync[id.Topic].Gates {
		if !gate.Plain && img.Supports(image.FeatureLevel2) {
			lead.Registration = max(lead.Registration, gate.Epoch)
		}
	}
	if lead.Role != partition.Writable {
		lead.Mirror, lead.Session, lead.Opening = m.Mirror, m.Session, m.Opening
	}
	return lead
}

// Applied is what the high watermark of the leader that p names must know of the image.
func Applied(img *image.Image, id core.PartitionID, p image.Partition) highwater.AppliedImage {
	a := highwater.AppliedImage{
		Epoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, ISR: p.ISR, MinISR: p.MinISR,
		Version: img.Version, LastUnclean: p.LastUnclean, Released: img.Sync[id.Topic].Released,
		Incarnation: Incarnation(img, p.Leader), Awaited: img.Awaited(id.Topic), Era: img.Sync[id.Topic].Era,
	}
	for _, replica := range p.Replicas {
		node, multiNode := img.Nodes[replica]
		if multiNode {
			a.Boots = append(a.Boots, highwater.ReplicaBoot{Replica: replica, Boot: node.Boot})
		}
		if !img.Brokers[replica].Live || node.Leaving {
			a.Fenced = append(a.Fenced, replica)
		}
	}
	for _, g := range img.Sync[id.Topic].Gates {
		a.Gates = append(a.Gates, highwater.Gate{Key: g.Key, Epoch: g.Epoch, Incarnation: g.Incarnation, MinISR: g.MinISR, Plain: g.Plain, Missing: g.Partitions > 0 && id.Index >= g.Partitions})
	}
	if t, known := img.Topic(id.Topic); known {
		a.StrictLedger = t.Config["lockstep.ledger"] == "strict"
	}
	switch Role(img, id.Topic) {
	case partition.Writable:
		a.Mode = highwater.Leading
	case partition.Mirroring:
		a.Mode = highwater.Mirroring
	case partition.Stopping:
		// A takeover commits its markers without waiting for a mirror, so the ledger must not name a gate that is still leaving.
		a.Mode, a.Gates = highwater.Stopping, nil
	}
	if m, mirrored := img.Mirrors[id.Topic]; mirrored && a.Mode != highwater.Leading {
		a.MirrorOf = highwater.MirrorOf{Mirror: m.Mirror, PinnedISR: m.PinnedISR, Incarnation: m.Incarnation, Reporting: m.Reporting, Epoch: m.Epoch, RepeatNs: m.RepeatNs, Halted: m.Halted}
		if img.MultiNode() && loneMirrorStatesNoFloor { // recovery relies on a lone leader below its minimum ISR confirming nothing (N4)
			a.MirrorOf.PinnedISR = max(m.PinnedISR, min(2, p.MinISR))
		}
	}
	return a
}

// Touched lists the partitions that facts say something about, each once: in the order of the facts, and
// within a fact about a whole broker by topic id.
func Touched(facts []image.Fact, before, now *image.Image) []core.PartitionID {
	list := slices.Grow([]core.PartitionID(nil), len(facts))
	seen, wholeCount := make(map[core.PartitionID]bool, len(facts)), map[core.TopicID]int32{}
	add := func(id core.PartitionID) {
		if id.Index >= wholeCount[id.Topic] && !seen[id] {
			seen[id] = true
			list = append(list, id)
		}
	}
	whole := func(topic core.TopicID) {
		count := wholeCount[topic]
		for _, img := range []*image.Image{before, now} {
			for t, ok := img.Topic(topic); ok && int(count) < len(t.Partitions); count++ {
				if id := (core.PartitionID{Topic: topic, Index: count}); !seen[id] {
					list = append(list, id)
				}
			}
		}
		wholeCount[topic] = count
	}
	for _, fact := range facts {
		switch f := fact.(type) {
		case image.ClusterNamed, image.FeaturesChanged, image.QuotaChanged, image.SettingsChanged, image.CredentialChanged, image.NodeChanged, image.NodeRemoved, image.ContactChanged, image.BehindChanged:
		case image.PatternsChanged, image.ACLsChanged:
			if len(now.Patterns) == 0 {
				continue
			}
			for _, id := range sorted(now) {
				if !slices.Equal(before.Awaited(id), now.Awaited(id)) {
					whole(id)
				}
			}
		case image.BrokerChanged: // leaders learn whom the controller would refuse in an ISR
			for _, id := range sorted(now) {
				for i, p := range now.Topics[id].Partitions {
					if slices.Contains(p.Replicas, f.Broker.ID) {
						add(core.PartitionID{Topic: id, Index: int32(i)})
					}
				}
			}
		case image.TopicChanged:
			whole(f.Topic.ID)
		case image.PartitionChanged:
			add(f.ID)
		case image.TopicGone:
			whole(f.ID)
		case image.MirrorTopicChanged:
			whole(f.ID)
		case image.RegistrationsChanged:
			whole(f.ID)
		default:
			panic("orders: unknown fact")
		}
	}
	return list
}

func sorted(img *image.Image) []core.TopicID {
	ids := make([]core.TopicID, 0, len(img.Topics))
	for id := range img.Topics {
		ids = append(ids, id)
	}
	slices.SortFunc(ids, func(a, b core.TopicID) int { return slices.Compare(a[:], b[:]) })
	return ids
}

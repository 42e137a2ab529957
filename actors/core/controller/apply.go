package controller

import (
	"slices"

	"lockstep/actors/core"
)

func apply(s *State, ev Event) {
	switch ev := ev.(type) {
	case ClusterRestarted:
		if s.incarnation != (core.Incarnation{}) && s.incarnation != ev.Incarnation {
			s.former = appendRecent(s.former, s.incarnation, formerKept)
		}
		s.cluster, s.incarnation, s.defaults = ev.Cluster, ev.Incarnation, ev.Defaults
		s.retirePrefix()
		clear(s.brokers) // a directory that is not given any more is a broker that is not there
		for _, b := range ev.Brokers {
			s.brokers[b.Broker] = b
		}
		s.setPartitions(ev.Partitions)
		for _, id := range ev.Forgotten {
			delete(s.deleted, id)
		}
	case BrokerChanged:
		s.brokers[ev.Broker.Broker] = ev.Broker
		s.setPartitions(ev.Partitions)
	case TermBegan:
		s.cluster, s.incarnation, s.defaults, s.term, s.controller = ev.Cluster, ev.Incarnation, ev.Defaults, ev.Term, ev.Controller
		s.retirePrefix()
	case NodeChanged:
		s.brokers[ev.Node.Broker], s.nodes[ev.Node.Broker] = ev.Broker, ev.Node
		s.applyPurged(ev.Node.Broker, ev.Purged)
	case NodeRemoved:
		delete(s.brokers, ev.Broker)
		delete(s.nodes, ev.Broker)
		delete(s.brokerSets, ev.Broker)
		s.applyPurged(ev.Broker, s.deletedIDs())
	case FeatureLevelRaised:
		s.raisedLevel = ev.Level
	case VolumeMarked:
		n := s.nodes[ev.Broker]
		n.Mark = ev.Mark
		s.nodes[ev.Broker] = n
	case PartitionChanged:
		s.setPartitions([]PartitionRecord{ev.Partition})
	case PartitionsChanged:
		s.setPartitions(ev.Partitions)
	case TopicCreated:
		s.addTopic(ev.Topic)
		s.placed += int64(len(ev.Topic.Partitions))
	case TopicDeleted:
		if t := s.topics[ev.Topic]; t != nil {
			s.deleted[ev.Topic] = s.leftover(t)
			for i := range t.partitions {
				delete(s.moving, core.PartitionID{Topic: ev.Topic, Index: int32(i)})
			}
			s.removeName(t.name)
			delete(s.topics, ev.Topic)
			s.partitionCount -= len(t.partitions)
		}
		s.noteDeletion(ev)
	case TopicRenamed:
		s.rename(ev)
	case PartitionsAdded:
		if t := s.topics[ev.Topic]; t != nil {
			t.partitions = append(slices.Clone(t.partitions), ev.Partitions...)
			s.placed += int64(len(ev.Partitions))
			s.partitionCount += len(ev.Partitions)
		}
	case TopicConfigured:
		if t := s.topics[ev.Topic]; t != nil {
			t.settings = ev.Settings
		}
	case BrokerConfigured:
		s.setBroker(ev.Settings)
	case FeaturesUpdated:
		s.features = ev.Features
	case ReassignmentChanged:
		s.setPartitions([]PartitionRecord{ev.Partition})
		s.setReassignment(ev.Reassignment)
	case QuotaAltered:
		s.setQuota(ev.Quota)
	case ACLsAltered:
		s.acls = s.acls.Changed(bindings(ev.Added), bindings(ev.Removed))
	case CredentialAltered:
		s.setCredential(ev.Credential)
	case OriginsChanged:
		s.setOrigins(ev.Origins)
	case CheckpointSaved:
		s.setCheckpoint(ev.Checkpoint)
	case ProducerIDsAllocated:
		s.prefix, s.nextID = ev.Prefix, ev.Next
	default:
		panic("controller: unknown event")
	}
}

func (s *State) addTopic(r TopicRecord) {
	if replaced := s.topics[r.Topic]; replaced != nil {
		s.partitionCount -= len(replaced.partitions)
	}
	s.partitionCount += len(r.Partitions)
	s.topics[r.Topic] = &topic{id: r.Topic, name: r.Name, generation: r.Generation, settings: r.Settings, partitions: slices.Clone(r.Partitions)}
	s.addName(r.Name, r.Topic)
	delete(s.deleted, r.Topic) // a mirrored topic that is made again keeps its id
}

func (s *State) setPartitions(changed []PartitionRecord) {
	for _, p := range changed {
		if t, _, known := s.partition(core.PartitionID{Topic: p.Topic, Index: p.Index}); known {
			t.partitions[p.Index] = p
		}
	}
}

package controller

import (
	"lockstep/actors/core/access"
	"lockstep/protocol/wire"
)

// level1Snapshot is the newest snapshot version that a node of feature level 1 reads.
const level1Snapshot = 6

func (s *State) snapshot() []byte {
	out := Snapshot{
		Cluster: s.cluster, Incarnation: s.incarnation, Former: s.former, Defaults: s.defaults,
		Placed: s.placed, Prefix: s.prefix, Next: s.nextID, Features: s.features, Quotas: s.quotasInOrder(), Reassignments: s.movingInOrder(),
		BrokerSettings: s.brokerSetsInOrder(), ACLs: aclRecords(s.acls.Selected(access.Everything())), Credentials: s.credentialsInOrder(),
		Origins: s.originsInOrder(), Checkpoints: s.checkpointsInOrder(), Term: s.term, Controller: s.controller, FeatureLevel: s.raisedLevel,
	}
	out.Deletions, out.DeletionTimes = s.deletionLists()
	for _, id := range s.brokerIDs() {
		out.Brokers = append(out.Brokers, s.brokers[id])
		if n, ok := s.nodes[id]; ok {
			out.Nodes = append(out.Nodes, n)
		}
	}
	for _, t := range s.inOrder() {
		out.Topics = append(out.Topics, t.record())
	}
	for _, id := range s.deletedIDs() {
		out.Deleted = append(out.Deleted, s.deleted[id])
	}
	if s.raisedLevel == 0 {
		return out.appendTo(wire.AppendInt16(nil, level1Snapshot), level1Snapshot, true)
	}
	return out.AppendTo(nil)
}

func restore(_ string, b []byte) (*State, error) {
	var in Snapshot
	if err := in.ReadFrom(b); err != nil {
		return nil, err
	}
	s := newState()
	s.cluster, s.incarnation, s.former, s.defaults = in.Cluster, in.Incarnation, in.Former, in.Defaults
	s.placed, s.prefix, s.nextID, s.features = in.Placed, in.Prefix, in.Next, in.Features
	for _, b := range in.Brokers {
		s.brokers[b.Broker] = b
	}
	s.term, s.controller, s.raisedLevel = in.Term, in.Controller, in.FeatureLevel
	for _, n := range in.Nodes {
		s.nodes[n.Broker] = n
	}
	for _, t := range in.Topics {
		s.addTopic(t)
	}
	for _, q := range in.Quotas {
		s.setQuota(q)
	}
	s.acls = access.NewRules(bindings(in.ACLs))
	for _, c := range in.Credentials {
		s.setCredential(c)
	}
	for _, r := range in.BrokerSettings {
		s.setBroker(r)
	}
	for _, r := range in.Reassignments {
		s.setReassignment(r)
	}
	for _, d := range in.Deleted {
		s.deleted[d.Topic] = d
	}
	s.setDeletions(in.Deletions, in.DeletionTimes)
	s.setOrigins(in.Origins)
	for _, r := range in.Checkpoints {
		s.setCheckpoint(r)
	}
	return s, nil
}

func (t *topic) record() TopicRecord {
	return TopicRecord{Topic: t.id, Name: t.name, Generation: t.generation, Settings: t.settings, Partitions: t.partitions}
}

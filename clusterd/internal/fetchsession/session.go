// Package fetchsession implements incremental fetch sessions (KIP-227), in which requests and responses list only the
// partitions that changed. A session belongs to a principal, not to a connection.
package fetchsession

import (
	"math"
	"slices"
	"sync"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/protocol/messages"
)

// Partition is one partition that a fetch reads.
type Partition struct {
	Topic   string       // before Fetch v13
	TopicID core.TopicID // since Fetch v13
	Request messages.FetchRequestPartition

	sent offsets // what the client knows
	// What the response being built says.
	pending    offsets
	hasRecords bool
}

type offsets struct{ hw, lso, logStart int64 }

// unknown also follows an error, so that the next good response lists the partition whatever its offsets.
var unknown = offsets{-1, -1, -1}

type partitionKey struct {
	topic string
	id    core.TopicID
	index int32
}

func (p *Partition) key() partitionKey { return partitionKey{p.Topic, p.TopicID, p.Request.Partition} }

func partitionsOf(r *messages.FetchRequest) (all []*Partition) {
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			all = append(all, &Partition{Topic: t.Topic, TopicID: t.TopicId, Request: p, sent: unknown})
		}
	}
	return all
}

type session struct {
	id           int32
	usesTopicIDs bool
	owner        access.Principal

	mu         sync.Mutex   // locked before Cache.mu
	epoch      int32        // of the next request
	partitions []*Partition // in reading order
	index      map[partitionKey]*Partition
}

func newSession(usesTopicIDs bool, owner access.Principal, partitions []*Partition) *session {
	s := &session{usesTopicIDs: usesTopicIDs, owner: owner, epoch: 1, index: make(map[partitionKey]*Partition, len(partitions))}
	for _, p := range partitions {
		s.add(p)
	}
	return s
}

// add returns the session's entry for a partition, which is p itself if there was none.
func (s *session) add(p *Partition) *Partition {
	if known := s.index[p.key()]; known != nil {
		return known
	}
	s.index[p.key()], s.partitions = p, append(s.partitions, p)
	return p
}

// update applies an incremental request. mu must be held.
func (s *session) update(r *messages.FetchRequest) {
	s.epoch = s.epoch%math.MaxInt32 + 1 // skips 0, which opens a session
	for _, p := range partitionsOf(r) {
		s.add(p).Request = p.Request
	}
	for _, t := range r.ForgottenTopicsData {
		for _, index := range t.Partitions {
			delete(s.index, partitionKey{t.Topic, t.TopicId, index})
		}
	}
	if len(s.index) < len(s.partitions) {
		s.partitions = slices.DeleteFunc(s.partitions, func(p *Partition) bool { return s.index[p.key()] == nil })
	}
}

// rotate moves the partitions that returned records to the end, so that none can use up every response. mu must be held.
func (s *session) rotate() {
	var served []*Partition
	waiting := s.partitions[:0]
	for _, p := range s.partitions {
		if p.hasRecords {
			served = append(served, p)
		} else {
			waiting = append(waiting, p)
		}
	}
	s.partitions = append(waiting, served...)
}

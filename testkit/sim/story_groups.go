package sim

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

const storyGroup = "billing"

// appGroup is a consumer group that reads one topic and commits what it has read.
type appGroup struct {
	*appLog
	classic   bool
	processed map[string]bool
	committed [storyPartitions]int64 // highest acknowledged commit
	attempted [storyPartitions]int64
}

// member is one session of a consumer. After an error the consumer starts a new one, which the old one must not disturb.
type member struct {
	*appGroup
	coordinator brokerClient
	memberID    string
	generation  int32
	assigned    []int32
}

func (s *story) consumeInGroup(log *appLog) {
	g := &appGroup{appLog: log, classic: chance(s.random, 0.5), processed: map[string]bool{}}
	running := func() bool { return !s.done }
	for i := range 2 {
		var m *member
		s.application(fmt.Sprint("member/", i), running, func(c *client) {
			if m == nil || m.coordinator.client != c {
				coordinator, ok := c.coordinator(storyGroup, 0)
				if !ok {
					return
				}
				m = &member{appGroup: g, coordinator: coordinator}
			}
			if !m.poll() {
				m = nil
			}
		})
	}
	observer := newClient(s.world.newHost("offset sync"), s.west)
	observer.Go(func() {
		for ; s.phase == 0; observer.sleep(500 * ms) {
			g.checkCopiedOffset(observer)
		}
	})
	s.checks = append(s.checks, g.checkFinalOffsets)
}

func (m *member) poll() bool {
	if m.classic && !m.classicHeartbeat() || !m.classic && !m.consumerHeartbeat() {
		return false
	}
	return len(m.assigned) == 0 || m.consume(pick(m.coordinator.client.random, m.assigned))
}

// consumerHeartbeat follows KIP-848.
func (m *member) consumerHeartbeat() bool {
	if m.memberID == "" {
		m.memberID = m.coordinator.client.env.RandomText()
	}
	request := kmsg.ConsumerGroupHeartbeatRequest{Group: storyGroup, MemberID: m.memberID, MemberEpoch: m.generation, RebalanceTimeoutMillis: 6000,
		SubscribedTopicNames: []string{m.name}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
	if len(m.assigned) > 0 {
		request.Topics = append(request.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: m.id, Partitions: m.assigned})
	}
	got, err := request.RequestWith(context.Background(), m.coordinator)
	if err != nil || got.ErrorCode != 0 {
		return false
	}
	if m.generation = got.MemberEpoch; got.Assignment != nil {
		m.assigned = nil
		for _, t := range got.Assignment.Topics {
			m.assigned = t.Partitions
		}
	}
	return true
}

func (m *member) classicHeartbeat() bool {
	ctx := context.Background()
	if m.generation > 0 {
		got, err := (&kmsg.HeartbeatRequest{Group: storyGroup, MemberID: m.memberID, Generation: m.generation}).RequestWith(ctx, m.coordinator)
		if err != nil || perr.Code(got.ErrorCode) != perr.RebalanceInProgress {
			return err == nil && got.ErrorCode == 0
		}
	}
	m.generation, m.assigned = 0, nil
	join := kmsg.JoinGroupRequest{Group: storyGroup, MemberID: m.memberID, SessionTimeoutMillis: 6000, RebalanceTimeoutMillis: 6000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "roundrobin", Metadata: (&kmsg.ConsumerMemberMetadata{Topics: []string{m.name}}).AppendTo(nil)}}}
	joined, err := join.RequestWith(ctx, m.coordinator)
	if err != nil {
		return false
	}
	if m.memberID = joined.MemberID; joined.ErrorCode != 0 {
		return perr.Code(joined.ErrorCode) == perr.MemberIdRequired
	}
	sync := kmsg.SyncGroupRequest{Version: 4, Group: storyGroup, MemberID: m.memberID, Generation: joined.Generation}
	for i, other := range joined.Members {
		share := kmsg.SyncGroupRequestGroupAssignment{MemberID: other.MemberID}
		for index := i; index < storyPartitions; index += len(joined.Members) {
			share.MemberAssignment = append(share.MemberAssignment, byte(index)) // opaque to the coordinator
		}
		sync.GroupAssignment = append(sync.GroupAssignment, share)
	}
	synced, err := sync.RequestWith(ctx, m.coordinator)
	if err != nil || synced.ErrorCode != 0 {
		return err == nil && perr.Code(synced.ErrorCode) == perr.RebalanceInProgress
	}
	m.generation = joined.Generation
	for _, index := range synced.MemberAssignment {
		m.assigned = append(m.assigned, int32(index))
	}
	return true
}

// consume reads from the committed offset and commits. It reports whether the session is still good.
func (m *member) consume(index int32) bool {
	ctx, known := context.Background(), m.committed[index]
	from, ok := m.coordinator.committedOffset(storyGroup, m.name, index)
	if from = max(from, 0); ok && from < known && m.phase == 0 {
		m.world.found("I67", "the offset of %s-%d went back from %d to %d", m.name, index, known, from)
	}
	id, leader, err := m.coordinator.client.locate(ctx, m.name, index)
	if !ok || err != nil {
		return ok
	}
	got, _ := leader.fetch(id, from, 0) // an error leaves no records, and the next poll retries
	next := from
	for _, r := range committedRecords(got) {
		m.processed[string(r.Value)], next = true, r.Offset+1
	}
	if next == from {
		return true
	}
	m.attempted[index] = max(m.attempted[index], next)
	commit := kmsg.OffsetCommitRequest{Version: 9, Group: storyGroup, MemberID: m.memberID, Generation: m.generation, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: m.name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: index, Offset: next, LeaderEpoch: -1}}}}}
	if done, err := commit.RequestWith(ctx, m.coordinator); err != nil || done.Topics[0].Partitions[0].ErrorCode != 0 {
		return false
	}
	if m.committed[index] = max(m.committed[index], next); m.classic {
		m.world.cover(coverClassicCommit)
	} else {
		m.world.cover(coverConsumerCommit)
	}
	return true
}

// checkCopiedOffset verifies that the destination is never ahead of the group.
func (g *appGroup) checkCopiedOffset(c *client) {
	index := c.random.Int32N(storyPartitions)
	if offset := g.offsetAt(c, index); offset > g.attempted[index] {
		g.world.found("I67", "the destination has offset %d of %s-%d, but the group has only reached %d", offset, g.name, index, g.attempted[index])
	} else if offset > 0 {
		g.world.cover(coverOffsetSync)
	}
}

// offsetAt is -1 if there is no offset or the site does not respond.
func (g *appGroup) offsetAt(c *client, index int32) int64 {
	if offset, ok := c.committedOffset(storyGroup, g.name, index); ok {
		return offset
	}
	return -1
}

// checkFinalOffsets waits until the group has skipped nothing and both sites have its last commits.
func (g *appGroup) checkFinalOffsets() (unsettled string) {
	for _, r := range g.sent {
		if r.offset >= 0 && !g.processed[r.value] {
			return fmt.Sprintf("the group has not read offset %d of %s-%d", r.offset, g.name, r.partition)
		}
	}
	for _, s := range g.world.sites {
		c := newClient(g.host, s)
		for index, want := range g.attempted {
			if got := max(g.offsetAt(c, int32(index)), 0); got != want {
				return fmt.Sprintf("%s has offset %d of %s-%d, and the group is at %d", s.id, got, g.name, index, want)
			}
		}
	}
	return ""
}

// coordinator finds the broker of a group (kind 0) or a transactional id (kind 1).
func (c *client) coordinator(key string, kind int8) (b brokerClient, ok bool) {
	got, err := (&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: key, CoordinatorType: kind}).RequestWith(context.Background(), c)
	if err != nil {
		return b, false
	}
	return brokerClient{c, core.ReplicaID(got.NodeID)}, got.ErrorCode == 0
}

// committedOffset asks the group's coordinator. The offset is -1 if the group has none.
func (c *client) committedOffset(group, topic string, index int32) (offset int64, ok bool) {
	coordinator, ok := c.coordinator(group, 0)
	if !ok {
		return 0, false
	}
	return coordinator.committedOffset(group, topic, index)
}

func (b brokerClient) committedOffset(group, topic string, index int32) (offset int64, ok bool) {
	request := kmsg.OffsetFetchRequest{Version: 7, Group: group, RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{index}}}}
	got, err := request.RequestWith(context.Background(), b)
	if err != nil || got.ErrorCode != 0 {
		return 0, false
	}
	p := got.Topics[0].Partitions[0]
	return p.Offset, p.ErrorCode == 0
}

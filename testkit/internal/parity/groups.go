package parity

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// offsetCommit returns a function that commits the position after one record.
func (g *generator) offsetCommit(group string) (args string, commit func(s *session, member string, generation int32) string) {
	at, choice, metadata, version := g.partition(), g.rng.IntN(100), pick(g, "", "note"), g.version(5, 9)
	return words(group, at, "record", choice, metadata), func(s *session, member string, generation int32) string {
		s.usedGroups[group] = true
		return show(send[*kmsg.OffsetCommitResponse](s, &kmsg.OffsetCommitRequest{Version: version, Group: group, MemberID: member, Generation: generation,
			Topics: []kmsg.OffsetCommitRequestTopic{{Topic: at.topic,
				Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: at.index, Offset: s.offset(at, choice, -1) + 1, LeaderEpoch: -1, Metadata: &metadata}}}}}))
	}
}

func (g *generator) commit() (string, func(*session) string) {
	args, commit := g.offsetCommit(g.group())
	return args, func(s *session) string { return commit(s, "", -1) }
}

// commitAsMember leaves again, because members have to rejoin after a move.
func (g *generator) commitAsMember() (string, func(*session) string) {
	group := g.group()
	args, commit := g.offsetCommit(group)
	subscription := (&kmsg.ConsumerMemberMetadata{Topics: []string{g.topic()}}).AppendTo(nil)
	return args, func(s *session) string {
		join := &kmsg.JoinGroupRequest{Version: 7, Group: group, SessionTimeoutMillis: 60_000, RebalanceTimeoutMillis: 60_000, ProtocolType: "consumer",
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription}}}
		join.MemberID = send[*kmsg.JoinGroupResponse](s, join).MemberID
		joined := send[*kmsg.JoinGroupResponse](s, join)
		synced := send[*kmsg.SyncGroupResponse](s, &kmsg.SyncGroupRequest{Version: 4, Group: group, Generation: joined.Generation, MemberID: joined.MemberID})
		committed := commit(s, joined.MemberID, joined.Generation)
		left := send[*kmsg.LeaveGroupResponse](s, &kmsg.LeaveGroupRequest{Version: 4, Group: group, Members: []kmsg.LeaveGroupRequestMember{{MemberID: joined.MemberID}}})
		return show(joined) + show(synced) + committed + show(left)
	}
}

func (g *generator) fetchOffsets() (string, func(*session) string) {
	req := &kmsg.OffsetFetchRequest{Version: g.version(2, 7), Group: g.group(), RequireStable: true}
	if at := g.partition(); g.rarely() {
		req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: at.topic, Partitions: []int32{at.index}}}
	}
	return show(req), func(s *session) string {
		resp := send[*kmsg.OffsetFetchResponse](s, req)
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				s.rank(partition{t.Topic, t.Partitions[i].Partition}, &t.Partitions[i].Offset)
			}
		}
		return show(resp)
	}
}

// mayExpire reports whether a group has no offsets left. Kafka drops such a group within minutes, and a move does so at once.
func (s *session) mayExpire(group string) bool {
	return s.usedGroups[group] && len(send[*kmsg.OffsetFetchResponse](s, &kmsg.OffsetFetchRequest{Version: 7, Group: group}).Topics) == 0
}

func (g *generator) deleteOffset() (string, func(*session) string) {
	at := g.partition()
	req := &kmsg.OffsetDeleteRequest{Group: g.group(), Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: at.topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: at.index}}}}}
	return words(req.Group, at), func(s *session) string {
		if s.mayExpire(req.Group) {
			return ""
		}
		return show(send[*kmsg.OffsetDeleteResponse](s, req))
	}
}

func (g *generator) deleteGroup() (string, func(*session) string) {
	group := g.group()
	req := &kmsg.DeleteGroupsRequest{Version: g.version(0, 2), Groups: []string{group}}
	return group, func(s *session) string {
		if s.mayExpire(group) {
			return ""
		}
		delete(s.usedGroups, group)
		return show(send[*kmsg.DeleteGroupsResponse](s, req))
	}
}

func (g *generator) describeGroup() (string, func(*session) string) {
	group := g.group()
	req := &kmsg.DescribeGroupsRequest{Version: g.version(0, 6), Groups: []string{group}}
	return group, func(s *session) string {
		if s.mayExpire(group) {
			return ""
		}
		return show(send[*kmsg.DescribeGroupsResponse](s, req))
	}
}

func (g *generator) listGroups() (string, func(*session) string) {
	req := &kmsg.ListGroupsRequest{Version: g.version(0, 5)}
	return "", func(s *session) string {
		resp := send[*kmsg.ListGroupsResponse](s, req)
		resp.Groups = slices.DeleteFunc(resp.Groups, func(l kmsg.ListGroupsResponseGroup) bool {
			return !strings.HasPrefix(l.Group, g.prefix) || s.mayExpire(l.Group)
		})
		return show(resp)
	}
}

package sim

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/protocol/batch"
)

// reader is a consumer without a group. It compares what the writer shows, by offset and by time, with what producers were told.
type reader struct {
	*app
	positions map[core.PartitionID]int64
}

func (r *reader) round(ctx context.Context) error {
	m, name := r.model, r.anyTopic()
	c := r.connect(name)
	if c == nil || m.roleOf(c.target, name) != roleWriter {
		return errNoSite
	}
	s, t, asked := c.target, m.topicAt(c.target, name), r.world.now
	id := pick(r.random, partitionsOf(*s.proc.newest.Topics[t.id]))
	leader := brokerClient{c, s.proc.newest.Leader(id)}
	if chance(r.random, 0.15) {
		r.positions[id] = 0
	}
	batches, from, err := leader.readFrom(readUncommitted, id, r.positions[id])
	if err != nil || len(batches) == 0 || m.changedSince(t, s, asked) {
		return err
	}
	r.positions[id] = batches[len(batches)-1].LastOffset() + 1
	shown := map[*record]bool{}
	for _, b := range batches {
		shown[m.consumed(s, t, b)] = true
	}
	owed := m.owedRecords(s, t, id.Index, asked)
	for _, one := range owed {
		if one.offset >= from && one.offset < r.positions[id] && !shown[one] {
			r.world.found(ruleRecords+" a consumer skips a record", "a consumer at %s reads from offset %d to %d, and does not get %s", s.id, from, r.positions[id], one)
		}
	}
	if r.world.cover(coverRead); len(owed) == 0 {
		return nil
	}
	return r.seek(ctx, leader, pick(r.random, owed))
}

// changedSince reports whether a response of a site may be from before it gained, lost or restored a topic.
func (m *model) changedSince(t *modelTopic, s *site, asked int64) bool {
	return t.deleted || t.copies[s.index].role != roleWriter || max(t.copies[s.index].since, m.sites[s.index].damagedAt) >= asked
}

// owedRecords are those of a partition that a site must have shown at an instant, and still must.
func (m *model) owedRecords(s *site, t *modelTopic, index int32, asked int64) []*record {
	m.applyPolicies(s, t)
	return slices.DeleteFunc(slices.Clone(t.records), func(r *record) bool {
		return r.partition != index || !r.held.has(s) || r.weak || r.expired || r.stale() || r.ackedAt >= asked || r.ackedAt < m.sites[s.index].damagedAt
	})
}

// consumed judges a batch that a consumer was given, and returns its record.
func (m *model) consumed(s *site, t *modelTopic, b batch.Batch) *record {
	m.checkControl(s, t, b)
	r := m.recordIn(b)
	if r == nil {
		return nil
	}
	if r.offset < 0 || r.onlyRead != 0 {
		c := t.copies[s.index]
		r.shownByStop = (r.offset < 0 || r.shownByStop) && s != r.site && c.role == roleWriter && !c.tookOver
		r.onlyRead.add(s)
	}
	switch got := records(b)[0]; {
	case r.topic != t || got.Timestamp != r.timestamp || string(got.Key) != r.key:
		m.world.found(ruleRecords+" a record changes", "%s shows key %q and time %d at offset %d of %s, for %s", s.id, got.Key, got.Timestamp, got.Offset, t.name, r)
	case r.offset < 0:
		r.offset, r.ackedAt, r.weak = got.Offset, m.world.now, true // nobody has acknowledged it, but it is committed
	case r.offset != got.Offset && !r.expired && !m.mayRepeat(t, r.firstSentAt):
		m.world.found(ruleRecords+" a record is repeated", "%s shows %s at offset %d", s.id, r, got.Offset)
	}
	return r
}

// checkControl verifies that a consumer gets no control record that Kafka does not have.
func (m *model) checkControl(s *site, t *modelTopic, b batch.Batch) {
	if _, ends := b.EndOfTxn(); b.IsControl() && !ends && b.Records > 0 {
		kind := " marker of a move"
		if _, begins := b.TransactionNote(); begins {
			kind = " record that begins a transaction"
		}
		m.world.fail(ruleRecords+" consumers get the"+kind, "%s gives a consumer offset %d of %s", s.id, b.BaseOffset, t.name)
	}
}

// seek asks for the end of the log and for the time of a record, and for the topics that a pattern would select.
func (r *reader) seek(ctx context.Context, leader brokerClient, one *record) error {
	s, t, asked := leader.client.target, one.topic, r.world.now
	for _, at := range []int64{-1, one.timestamp} {
		request := kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
			{Topic: t.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: one.partition, CurrentLeaderEpoch: -1, Timestamp: at}}}}}
		response, err := request.RequestWith(ctx, leader)
		if err != nil || response.Topics[0].Partitions[0].ErrorCode != 0 || r.model.changedSince(t, s, asked) || !slices.Contains(r.model.owedRecords(s, t, one.partition, asked), one) {
			return err
		}
		got := response.Topics[0].Partitions[0]
		if r.world.cover(coverSeek); at < 0 && got.Offset <= one.offset || at >= 0 && (got.Offset < 0 || got.Offset > one.offset || got.Timestamp < at) {
			r.world.fail(ruleRecords+" wrong offset for a time", "%s gives offset %d for time %d, and has %s of time %d", s.id, got.Offset, at, one, one.timestamp)
		}
	}
	all, err := (&kmsg.MetadataRequest{}).RequestWith(ctx, leader)
	if err == nil && slices.ContainsFunc(all.Topics, func(t kmsg.MetadataResponseTopic) bool { return core.IsOldCopy(*t.Topic) }) {
		r.world.fail(ruleRecords+" patterns select the copy of a deleted topic", "%s takes the writes, and lists a topic that no client has created", s.id)
	}
	return err
}

// readFrom fetches up to the high watermark. Out of range, it starts at the beginning, which it returns.
func (b brokerClient) readFrom(isolation int8, id core.PartitionID, from int64) ([]batch.Batch, int64, error) {
	got, err := b.fetchAt(isolation, id, from, 0)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		from = 0
		if stored := b.client.target.onDisk(b.id, id); len(stored) > 0 {
			from = max(stored[0].BaseOffset, got.LogStartOffset)
		}
		got, err = b.fetchAt(isolation, id, from, 0)
	}
	return parseBatches(got.RecordBatches), from, err
}

const shippingGroup = "shipping"

// member is the only consumer of its group. Like a real one, it keeps its member id when it reaches another site.
type member struct {
	*app
	classic    bool
	instance   *string // of a static member
	pattern    *string // instead of the topic's name
	id         string
	generation int32
}

func newMember(a *app) *member {
	m := &member{app: a, classic: chance(a.random, 0.6)}
	if chance(a.random, 0.7) {
		m.instance = new("shipping-0")
	}
	if chance(a.random, 0.5) {
		m.pattern = new(".*app-a.*")
	}
	return m
}

func (m *member) round(ctx context.Context) error {
	c := m.connect(topicNames[0])
	if c == nil {
		return errNoSite
	}
	t := m.model.topicAt(c.target, topicNames[0])
	coordinator, ok := c.coordinator(shippingGroup, 0)
	if !ok {
		return errNoCoordinator
	}
	heartbeat, feature := m.heartbeat, coverConsumerCommit
	if m.classic {
		heartbeat, feature = m.classicHeartbeat, coverClassicCommit
	}
	switch err := heartbeat(ctx, coordinator); {
	case errors.Is(err, kerr.FencedInstanceID), errors.Is(err, kerr.UnreleasedInstanceID):
		m.world.fail(ruleGroups+" the only static member is fenced", "%s responds with %v", c.target.id, err)
		fallthrough
	case errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.IllegalGeneration), errors.Is(err, kerr.FencedMemberEpoch), errors.Is(err, kerr.GroupIDNotFound):
		m.id, m.generation = "", 0
		return nil
	case err != nil:
		return err
	}
	err := m.run.advanceGroup(ctx, coordinator, t, shippingGroup, kmsg.OffsetCommitRequest{MemberID: m.id, Generation: m.generation, InstanceID: m.instance})
	if err == nil {
		m.world.cover(feature)
	}
	return err
}

// heartbeat follows KIP-848. The member gives up partitions at once, so it owns none.
func (m *member) heartbeat(ctx context.Context, coordinator brokerClient) error {
	m.id = "shipping-member"
	request := kmsg.ConsumerGroupHeartbeatRequest{Group: shippingGroup, MemberID: m.id, InstanceID: m.instance, MemberEpoch: m.generation, RebalanceTimeoutMillis: 6000,
		SubscribedTopicNames: topicNames[:1], Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
	if m.pattern != nil {
		request.SubscribedTopicNames, request.SubscribedTopicRegex = []string{}, m.pattern
	}
	got, err := request.RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	if got.ErrorCode == 0 {
		m.generation = got.MemberEpoch
	}
	return kerr.ErrorForCode(got.ErrorCode)
}

func (m *member) classicHeartbeat(ctx context.Context, coordinator brokerClient) error {
	if m.generation > 0 {
		got, err := (&kmsg.HeartbeatRequest{Group: shippingGroup, MemberID: m.id, InstanceID: m.instance, Generation: m.generation}).RequestWith(ctx, coordinator)
		if err != nil {
			return err
		}
		if got.ErrorCode != kerr.RebalanceInProgress.Code {
			return kerr.ErrorForCode(got.ErrorCode)
		}
	}
	join := kmsg.JoinGroupRequest{Group: shippingGroup, MemberID: m.id, InstanceID: m.instance, SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 1000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: (&kmsg.ConsumerMemberMetadata{Topics: topicNames[:1]}).AppendTo(nil)}}}
	joined, err := join.RequestWith(ctx, coordinator)
	if m.generation = 0; err != nil {
		return err
	}
	if joined.ErrorCode == 0 || joined.ErrorCode == kerr.MemberIDRequired.Code {
		m.id = joined.MemberID
	}
	if joined.ErrorCode != 0 {
		return kerr.ErrorForCode(joined.ErrorCode)
	}
	synced, err := (&kmsg.SyncGroupRequest{Version: 4, Group: shippingGroup, MemberID: m.id, InstanceID: m.instance, Generation: joined.Generation}).RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	if synced.ErrorCode == 0 {
		m.generation = joined.Generation
	}
	return kerr.ErrorForCode(synced.ErrorCode)
}

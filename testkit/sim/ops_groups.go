package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
)

// Both groups read the first partition of a topic.
const (
	billingGroup = "billing" // one application, which runs wherever the writes are
	indexerGroup = "indexer" // a separate application at each site, which the mirrors exclude
)

var errNoCoordinator = errors.New("the group coordinator does not respond")

type memberKey struct {
	site  int
	group string
}

// groupMember is a consumer that has not left its group. Its session outlives a crash of the site.
type groupMember struct{ epoch int32 }

func (o *operatorRun) consumeBilling(at *site, s Step) error {
	if t := o.model.topicAt(at, s.Topic); t == nil || t.copies[at.index].role != roleWriter {
		return errors.New("the application runs only where the writes are")
	}
	return o.consume(at, billingGroup, s.Topic, s.Variant == "and stay")
}

func (o *operatorRun) consumeIndexer(at *site, s Step) error {
	return o.consume(at, indexerGroup, s.Topic, false)
}

func (o *operatorRun) heartbeat(ctx context.Context, coordinator brokerClient, key memberKey, topic string, epoch int32) error {
	request := kmsg.ConsumerGroupHeartbeatRequest{Group: key.group, MemberID: fmt.Sprint("consumer-", key.site), MemberEpoch: epoch, RebalanceTimeoutMillis: 6000,
		SubscribedTopicNames: []string{topic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
	got, err := request.RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	if delete(o.members, key); got.ErrorCode == 0 && epoch >= 0 {
		o.members[key] = &groupMember{epoch: got.MemberEpoch}
	}
	return refusal(got.ErrorCode, got.ErrorMessage)
}

// consume joins a group, reads from its offset to the end and commits.
func (o *operatorRun) consume(at *site, group, topic string, stay bool) error {
	text := fmt.Sprintf("consume %s --group %s", topic, group)
	if stay {
		text += " (and keep running)"
	}
	return o.command(at, text, commandTimeout, func(ctx context.Context) error {
		c, key := o.clients[at.index], memberKey{at.index, group}
		id, _, err := c.locate(ctx, topic, 0)
		if err != nil {
			return err
		}
		coordinator, ok := c.coordinator(group, 0)
		if !ok {
			return errNoCoordinator
		}
		if err := o.heartbeat(ctx, coordinator, key, topic, 0); err != nil {
			return err
		}
		if !stay {
			defer func() { _ = o.heartbeat(ctx, coordinator, key, topic, -1) }() // otherwise its session expires
		}
		t := o.model.topic(id.Topic)
		if t == nil {
			return errNoTopic
		}
		return o.advanceGroup(ctx, coordinator, t, group, o.commitAs(key))
	})
}

// advanceGroup reads the first partition from a group's offset to the end, and commits.
func (o *operatorRun) advanceGroup(ctx context.Context, coordinator brokerClient, t *modelTopic, group string, as kmsg.OffsetCommitRequest) error {
	at, id := coordinator.client.target, core.PartitionID{Topic: t.id}
	from, ok := coordinator.committedOffset(group, t.name, 0)
	if !ok {
		return errNoCoordinator
	}
	batches, next, err := brokerClient{coordinator.client, at.proc.newest.Leader(id)}.readFrom(readCommitted, id, max(from, 0))
	if err != nil {
		return err
	}
	for _, b := range batches {
		if r := o.model.recordIn(b); r != nil && group != shippingGroup {
			r.readBy(group, at)
		}
		next = b.LastOffset() + 1
	}
	return o.commit(ctx, coordinator, t, group, as, next)
}

func (o *operatorRun) commitAs(key memberKey) kmsg.OffsetCommitRequest {
	if m := o.members[key]; m != nil {
		return kmsg.OffsetCommitRequest{MemberID: fmt.Sprint("consumer-", key.site), Generation: m.epoch}
	}
	return kmsg.OffsetCommitRequest{Generation: -1}
}

func (o *operatorRun) commit(ctx context.Context, coordinator brokerClient, t *modelTopic, group string, request kmsg.OffsetCommitRequest, offset int64) error {
	request.Version, request.Group = 9, group
	request.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: t.name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}
	send := func() error {
		got, err := request.RequestWith(ctx, coordinator)
		if err != nil {
			return err
		}
		o.world.say("%s: %s commits offset %d of %s: error code %d", coordinator.client.target.id, group, offset, t.name, got.Topics[0].Partitions[0].ErrorCode)
		return refusal(got.Topics[0].Partitions[0].ErrorCode, nil)
	}
	if group == indexerGroup {
		return send()
	}
	f := o.model.offsetFact(group, t)
	return o.model.change(f, coordinator.client.target, version{value: itoa(offset), admin: f.restartsAt(coordinator.client.target, offset)}, send)
}

// restartsAt reports whether an offset is certainly the group's first, or lower than the one that it replaces.
func (f *fact) restartsAt(at *site, offset int64) bool {
	return f.owed[at.index] != anyVersion && !slices.ContainsFunc(f.versions[max(f.owed[at.index], 0):], func(v version) bool {
		before, err := strconv.ParseInt(v.value, 10, 64)
		return err == nil && before <= offset
	})
}

func (m *model) offsetFact(group string, t *modelTopic) *fact {
	return m.fact(offsetFact, group, t, func(_ context.Context, c *client) (string, error) {
		switch offset, ok := c.committedOffset(group, t.name, 0); {
		case !ok:
			return "", errNoCoordinator
		case offset >= 0:
			return itoa(offset), nil
		}
		return "", nil
	})
}

// deleteGroup deletes a group with its offsets of all topics.
func (o *operatorRun) deleteGroup(ctx context.Context, c *client, group string) error {
	send := func() error {
		coordinator, ok := c.coordinator(group, 0)
		if !ok {
			return errNoCoordinator
		}
		got, err := (&kmsg.DeleteGroupsRequest{Groups: []string{group}}).RequestWith(ctx, coordinator)
		if err != nil {
			return err
		}
		return refusal(got.Groups[0].ErrorCode, nil)
	}
	for _, f := range o.model.facts {
		if inner := send; f.kind == offsetFact && f.name == group {
			send = func() error {
				return o.model.change(f, c.target, version{admin: true, what: "deletion of the group " + group}, inner)
			}
		}
	}
	return send()
}

func (o *operatorRun) deleteBilling(at *site, _ Step) error {
	return o.command(at, "groups delete "+billingGroup, commandTimeout, func(ctx context.Context) error {
		return o.deleteGroup(ctx, o.clients[at.index], billingGroup)
	})
}

// rewind stops the application at a site and halves its offset.
func (o *operatorRun) rewind(at *site, s Step) error {
	return o.command(at, fmt.Sprintf("groups reset %s --topic %s to half its offset", billingGroup, s.Topic), commandTimeout, func(ctx context.Context) error {
		t, key := o.model.topicAt(at, s.Topic), memberKey{at.index, billingGroup}
		if t == nil {
			return errNoTopic
		}
		coordinator, ok := o.clients[at.index].coordinator(billingGroup, 0)
		if !ok {
			return errNoCoordinator
		}
		if o.members[key] != nil {
			_ = o.heartbeat(ctx, coordinator, key, s.Topic, -1) // the commit fails if the member is still there
		}
		from, _ := coordinator.committedOffset(billingGroup, s.Topic, 0)
		if from <= 0 {
			return errors.New("the group has no offset")
		}
		return o.commit(ctx, coordinator, t, billingGroup, o.commitAs(key), from/2)
	})
}

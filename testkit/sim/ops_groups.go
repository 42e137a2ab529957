package sim

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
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
		id, leader, err := c.locate(ctx, topic, 0)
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
		from, ok := coordinator.committedOffset(group, topic, 0)
		if !ok {
			return errNoCoordinator
		}
		next, err := o.read(leader, readCommitted, id, max(from, 0), func(r *record) { r.readBy(group, at) })
		if err != nil {
			return err
		}
		return o.commit(ctx, coordinator, topic, key, next)
	})
}

// read passes the records from an offset up to the high watermark to see. Out of range, it starts at the beginning.
func (o *operatorRun) read(leader brokerClient, isolation int8, id core.PartitionID, from int64, see func(*record)) (next int64, err error) {
	got, err := leader.fetchAt(isolation, id, from, 0)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		from = 0
		if stored := leader.client.target.onDisk(leader.id, id); len(stored) > 0 {
			from = stored[0].BaseOffset
		}
		got, err = leader.fetchAt(isolation, id, from, 0)
	}
	for _, b := range parseBatches(got.RecordBatches) {
		if r := o.model.recordIn(b); r != nil {
			see(r)
		}
		from = b.LastOffset() + 1
	}
	return from, err
}

func (o *operatorRun) commit(ctx context.Context, coordinator brokerClient, topic string, key memberKey, offset int64) error {
	request := kmsg.OffsetCommitRequest{Version: 9, Group: key.group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}}
	if m := o.members[key]; m != nil {
		request.MemberID, request.Generation = fmt.Sprint("consumer-", key.site), m.epoch
	}
	got, err := request.RequestWith(ctx, coordinator)
	if err == nil {
		err = refusal(got.Topics[0].Partitions[0].ErrorCode, nil)
	}
	if err == nil {
		o.log("    committed offset %d", offset)
	}
	return err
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
		return o.commit(ctx, coordinator, s.Topic, key, from/2)
	})
}

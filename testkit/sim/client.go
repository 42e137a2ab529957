package sim

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/protocol"
	"lockstep/protocol/batch"
	"lockstep/protocol/messages"
)

const requestTimeout = 35 * time.Second

// client speaks the Kafka protocol to one site. It stands in for franz-go, whose goroutines cannot be scheduled.
type client struct {
	*host
	target *site
	ports  core.ReplicaID // added to a broker's id for another listener than the first
	idle   map[core.ReplicaID][]net.Conn
	seed   core.ReplicaID // gets the requests that any broker serves
}

func newClient(h *host, target *site) *client {
	return &client{host: h, target: target, idle: map[core.ReplicaID][]net.Conn{}, seed: core.ReplicaID(1 + h.random.IntN(len(target.volumes)))}
}

// pipeline sends requests on one connection and returns the responses that arrived before any error.
// A request of version 0 is sent in the newest version.
func (c *client) pipeline(ctx context.Context, to core.ReplicaID, timeout time.Duration, requests ...kmsg.Request) (responses []kmsg.Response, err error) {
	conn, err := c.connect(ctx, to)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = conn.Close()
		} else {
			c.idle[to] = append(c.idle[to], conn)
		}
	}()
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, c.env.Until(deadline))
	}
	_ = conn.SetDeadline(c.Now().Add(timeout))
	var frames []byte
	first := c.random.Int32N(1 << 30)
	for i, request := range requests {
		if api, _ := messages.APIOf(request.Key()); request.GetVersion() == 0 {
			request.SetVersion(api.Max)
		}
		frames = protocol.AppendRequest(frames, first+int32(i), new("sim"), request)
	}
	if _, err := conn.Write(frames); err != nil {
		return nil, err
	}
	for i, request := range requests {
		if produce, ok := request.(*kmsg.ProduceRequest); ok && produce.Acks == 0 {
			continue
		}
		frame, err := protocol.ReadFrame(conn, 64<<20)
		if err != nil {
			return responses, err
		}
		response := request.ResponseKind()
		if id, _ := protocol.ResponseCorrelation(frame); id != first+int32(i) || protocol.DecodeResponse(frame, response) != nil {
			c.world.found("I10", "%s sent a malformed or misplaced response to %T", c.target.id, request)
		}
		responses = append(responses, response)
	}
	return responses, nil
}

func (c *client) connect(ctx context.Context, to core.ReplicaID) (net.Conn, error) {
	for len(c.idle[to]) > 0 {
		next := c.idle[to][0]
		c.idle[to] = c.idle[to][1:]
		if next.(*conn).err == nil {
			return next, nil
		}
		_ = next.Close()
	}
	return c.env.Dial(ctx, &net.Dialer{Timeout: 3 * time.Second}, c.target.address(c.ports+to))
}

func (c *client) close() {
	for _, to := range sortedKeys(c.idle) {
		for _, conn := range c.idle[to] {
			_ = conn.Close()
		}
	}
}

// brokerClient is a kmsg.Requestor for one broker.
type brokerClient struct {
	client *client
	id     core.ReplicaID
}

func (b brokerClient) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	responses, err := b.client.pipeline(ctx, b.id, requestTimeout, request)
	if err != nil {
		return nil, err
	}
	return responses[0], nil
}

// Request implements kmsg.Requestor. It splits ListOffsets among the leaders and sends the rest to any broker that responds.
func (c *client) Request(ctx context.Context, request kmsg.Request) (response kmsg.Response, err error) {
	if r, ok := request.(*kmsg.ListOffsetsRequest); ok {
		return c.listOffsets(ctx, *r)
	}
	for range c.target.volumes {
		if response, err = (brokerClient{c, c.seed}).Request(ctx, request); err == nil {
			break
		}
		c.seed = c.seed%core.ReplicaID(len(c.target.volumes)) + 1
	}
	return response, err
}

func (c *client) listOffsets(ctx context.Context, request kmsg.ListOffsetsRequest) (kmsg.Response, error) {
	merged := kmsg.NewPtrListOffsetsResponse()
	for _, t := range request.Topics {
		for one := range slices.Chunk(t.Partitions, 1) {
			_, leader, err := c.locate(ctx, t.Topic, one[0].Partition)
			if err != nil {
				return nil, err
			}
			request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: t.Topic, Partitions: one}}
			response, err := request.RequestWith(ctx, leader)
			if err != nil {
				return nil, err
			}
			merged.Topics = append(merged.Topics, response.Topics...)
		}
	}
	return merged, nil
}

// locate asks for the id and the leader of a partition.
func (c *client) locate(ctx context.Context, topic string, index int32) (id core.PartitionID, leader brokerClient, err error) {
	response, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(ctx, c)
	if err != nil {
		return id, leader, err
	}
	t := response.Topics[0]
	if int(index) >= len(t.Partitions) || t.Partitions[index].Leader < 0 {
		return id, leader, fmt.Errorf("%s-%d has no leader", topic, index)
	}
	return core.PartitionID{Topic: t.TopicID, Index: index}, brokerClient{c, core.ReplicaID(t.Partitions[index].Leader)}, nil
}

func produceRequest(id core.PartitionID, acks int16, timeout int64, b batch.Batch) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 13, Acks: acks, TimeoutMillis: int32(timeout / ms), Topics: []kmsg.ProduceRequestTopic{
		{TopicID: id.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: id.Index, Records: b.Bytes}}}}}
}

// fetch reads a partition with isolation level read_committed.
func (b brokerClient) fetch(id core.PartitionID, from, wait int64) (kmsg.FetchResponseTopicPartition, error) {
	return b.fetchAt(readCommitted, id, from, wait)
}

// logStart asks for the first offset of a topic's first partition.
func logStart(ctx context.Context, to kmsg.Requestor, topic string) (int64, error) {
	got, err := (&kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -2}}}}}).RequestWith(ctx, to)
	if err != nil {
		return 0, err
	}
	return got.Topics[0].Partitions[0].Offset, kerr.ErrorForCode(got.Topics[0].Partitions[0].ErrorCode)
}

// fetchAll reads a topic's first partition from its log start, which differs between sites that have both taken writes.
func (b brokerClient) fetchAll(topic string, id core.PartitionID) (none kmsg.FetchResponseTopicPartition, err error) {
	start, err := logStart(context.Background(), b, topic)
	if err != nil {
		return none, err
	}
	return b.fetch(id, start, 0)
}

// The isolation levels of a fetch.
const readUncommitted, readCommitted int8 = 0, 1

func (b brokerClient) fetchAt(isolation int8, id core.PartitionID, from, wait int64) (none kmsg.FetchResponseTopicPartition, err error) {
	request, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = id.Index, from, 1<<20
	request.Version, request.MinBytes, request.MaxWaitMillis, request.IsolationLevel = 17, 1, int32(wait/ms), isolation
	request.Topics = []kmsg.FetchRequestTopic{{TopicID: id.Topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	response, err := request.RequestWith(context.Background(), b)
	if err != nil {
		return none, err
	}
	got := response.Topics[0].Partitions[0]
	return got, kerr.ErrorForCode(got.ErrorCode)
}

func parseBatches(data []byte) (list []batch.Batch) {
	for len(data) > 0 {
		b, rest, err := batch.Parse(data)
		if err != nil {
			panic(err)
		}
		list, data = append(list, b), rest
	}
	return list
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

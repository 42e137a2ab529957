package fetcher

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/shell"
	"lockstep/protocol/batch"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

const (
	oldestFetchVersion = 10 // Kafka 2.1
	// debuggingReplicaID makes Kafka answer ListOffsets with its log end. Its high watermark can lag after an election.
	debuggingReplicaID = -2
	latest             = -1
)

// fetchVersion is the newest Fetch version in which the broker can be asked for a topic.
func (c *Conn) fetchVersion(id core.TopicID, name string) int16 {
	version := min(syncFetchVersion, c.newest(messages.KeyFetch))
	if version < syncFetchVersion && id == derivedTopicID(c.cluster, name) {
		return min(version, idFetchVersion-1)
	}
	return version
}

// resolveTopicIDs fills in the ids of a response that names its topics.
func resolveTopicIDs(req *messages.FetchRequest, resp *messages.FetchResponse) {
	ids := make(map[string]core.TopicID, len(req.Topics))
	for _, t := range req.Topics {
		ids[t.Topic] = t.TopicId
	}
	for i, t := range resp.Responses {
		resp.Responses[i].TopicId = ids[t.Topic]
	}
}

// readBatches returns the verified batches of a response. Only clusterd sends evidence, and only its logs are known to
// be contiguous and in format v2. Any Kafka log can have gaps, whatever its cleanup.policy is today.
func (c *cursor) readBatches(q asked, p *messages.FetchResponsePartition) ([]batch.Batch, error) {
	if p.Evidence != nil {
		return Verify(p.Records, q.offset, c.last, q.epoch, false)
	}
	records, converted, err := batch.UpConvert(p.Records, int64(q.offset), int32(max(c.last, 0)))
	if err != nil {
		return nil, err
	}
	c.noEpochs = c.noEpochs || converted
	return Verify(records, q.offset, c.last, q.epoch, true)
}

// confirmTopicIDs follows requests that could only use names: it fails the topics that were deleted or recreated.
func confirmTopicIDs(ctx context.Context, conn *Conn, list []question, results map[core.PartitionID]*check) error {
	md, err := describeByName(ctx, conn, topicIDs(list))
	if err != nil {
		return err
	}
	exists := md.existence()
	for id, r := range results {
		if r.code == 0 && !exists[id.Topic] {
			r.code, r.text = perr.UnknownTopicId, "the source no longer lists this topic"
		}
	}
	return nil
}

// askLogEnds completes the divergence check of Kafka logs in message format v0 or v1. They have no epoch history, so
// the only divergence that can be detected is a source log shorter than the copy.
func askLogEnds(ctx context.Context, conn *Conn, list []question, results map[core.PartitionID]*check) error {
	partitions := map[string][]kmsg.ListOffsetsRequestTopicPartition{}
	for _, q := range list {
		r := results[q.id]
		if r.code != 0 || r.endEpoch != core.NoEpoch || q.last == core.NoEpoch || q.last > q.epoch {
			continue
		}
		r.noEpochs, r.code, r.text = true, perr.UnknownServerError, unanswered
		partitions[q.topic] = append(partitions[q.topic],
			kmsg.ListOffsetsRequestTopicPartition{Partition: q.id.Index, CurrentLeaderEpoch: int32(q.epoch), Timestamp: latest})
	}
	if len(partitions) == 0 {
		return nil
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.ReplicaID = min(7, conn.newest(req.Key())), debuggingReplicaID
	for topic, wanted := range shell.Entries(conn.tcp.env, partitions) {
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: wanted})
	}
	resp, err := do[*kmsg.ListOffsetsResponse](ctx, conn, req)
	if err != nil {
		return err
	}
	ids := topicIDs(list)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			r := results[core.PartitionID{Topic: ids[t.Topic], Index: p.Partition}]
			if r != nil && r.noEpochs && (p.ErrorCode != 0 || p.Offset >= 0) {
				r.code, r.text, r.endEpoch, r.endOffset = perr.Code(p.ErrorCode), "", r.last, core.Offset(p.Offset)
			}
		}
	}
	return nil
}

package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/perr"
)

// refuseAcknowledgedTail stops a failback that would quarantine committed records. The old source can have them in
// partitions that were not SYNC at the failover, and in topics that it released without the destination's knowledge.
func (f Failback) refuseAcknowledgedTail(ctx context.Context, state failbackState, topics []failbackTopic) error {
	released, err := f.releasedTopics(ctx)
	if err != nil {
		return fmt.Errorf("list the registrations at the old source: %w", err)
	}
	var refusals []error
	for _, t := range topics {
		if _, exists := state.atSource[t.name]; f.AcceptSource || !exists || t.forward == nil || t.forward.Verb != "failover" ||
			int(t.forward.ArmedPartitions) == len(t.forward.Partitions) && !released[t.name] {
			continue
		}
		finding := "only cluster %s has its last acknowledged records"
		ends, err := f.Source.endOffsets(ctx, t.name, highWatermarks)
		if errors.Is(err, kerr.OffsetNotAvailable) {
			// A new leader confirms its high watermark only after a report from every SYNC mirror, which may never come.
			finding = "only cluster %s has its last records, which may have been acknowledged"
			ends, err = f.Source.endOffsets(ctx, t.name, logEnds)
		}
		if err != nil {
			return fmt.Errorf("list the offsets of topic %q at the old source: %w", t.name, err)
		}
		mirrored := map[int32]int64{}
		for _, p := range t.forward.Partitions {
			mirrored[p.PartitionIndex] = max(p.DestinationOffset, 0)
		}
		var tail int64
		for partition, end := range ends {
			tail += max(end-mirrored[partition], 0)
		}
		if tail > 0 {
			refusals = append(refusals, &Error{Code: perr.InvalidClusterMirrorState, Text: fmt.Sprintf(
				"topic %q was not SYNC at the failover, and "+finding+" (%d offset(s) beyond the copy): "+
					"repeat with --accept-source to move them to quarantine, or leave the topic out with --topics", t.name, state.mirror.SourceClusterId, tail)})
		}
	}
	return errors.Join(refusals...)
}

// releasedTopics returns the old source's writable topics that no longer wait for the mirror.
func (f Failback) releasedTopics(ctx context.Context) (map[string]bool, error) {
	topics, err := f.Source.Sources(ctx)
	released := map[string]bool{}
	for _, t := range topics {
		for _, r := range t.Registrations {
			if t.Standing == "PRIMARY" && r.MirrorName == f.Mirror && !r.Registered {
				released[t.TopicName] = true
			}
		}
	}
	return released, err
}

// The replica id of a ListOffsets request selects which end it returns.
const highWatermarks, logEnds = -1, -2

// endOffsets returns the end of every partition of a topic.
func (c *Client) endOffsets(ctx context.Context, topic string, replicaID int32) (map[int32]int64, error) {
	metadata, err := ask[*kmsg.MetadataResponse](ctx, c, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}})
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID, req.Topics = replicaID, []kmsg.ListOffsetsRequestTopic{{Topic: topic}}
	for _, t := range metadata.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return nil, err
		}
		for _, p := range t.Partitions {
			latest := kmsg.NewListOffsetsRequestTopicPartition()
			latest.Partition, latest.Timestamp = p.Partition, -1
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, latest)
		}
	}
	res, err := ask[*kmsg.ListOffsetsResponse](ctx, c, req)
	if err != nil {
		return nil, err
	}
	ends := map[int32]int64{}
	for _, t := range res.Topics {
		for _, p := range t.Partitions {
			ends[p.Partition], err = p.Offset, cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	if asked := len(req.Topics[0].Partitions); err == nil && len(ends) < asked {
		err = fmt.Errorf("the response has only %d of %d partitions", len(ends), asked)
	}
	return ends, err
}

// ownTopics returns the destination's topics that the old source protects with a mirror of its own. The destination
// still knows them after the old source has lost its disks.
func (f Failback) ownTopics(ctx context.Context, source string) (map[string]bool, error) {
	topics, err := f.Destination.Sources(ctx)
	own := map[string]bool{}
	for _, t := range topics {
		for _, r := range t.Registrations {
			own[t.TopicName] = own[t.TopicName] || r.ClusterId == source && r.MirrorName != f.ReverseMirror()
		}
	}
	return own, err
}

// patternsRestored reports whether the old source gates new topics again.
func (s failbackState) patternsRestored() bool {
	return len(s.topics) == 0 || len(s.mirror.RetiredPatterns) == 0 && len(s.obsoleteStops()) == 0 && !s.mirror.PatternsUnconfirmed
}

// obsoleteStops are the patterns that a partial failover took out of the mirror and whose topics have moved back.
func (s failbackState) obsoleteStops() (patterns []string) {
	for _, pattern := range s.mirror.StoppedPatterns {
		matches := matcher([]string{pattern})
		if slices.ContainsFunc(s.topics, func(t failbackTopic) bool { return matches(t.name) }) {
			patterns = append(patterns, pattern)
		}
	}
	return patterns
}

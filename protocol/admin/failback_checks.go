package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"lockstep/protocol/perr"
)

// refuseAcknowledgedTail stops a failback that would quarantine committed records. The old source can have them in
// partitions that were not SYNC at the failover.
func (f Failback) refuseAcknowledgedTail(ctx context.Context, state failbackState, topics []failbackTopic) error {
	var refusals []error
	for _, t := range topics {
		if _, exists := state.atSource[t.name]; f.AcceptSource || !exists || t.forward == nil || t.forward.Verb != "failover" ||
			int(t.forward.ArmedPartitions) == len(t.forward.Partitions) {
			continue
		}
		ends, err := kadm.NewClient(f.Source.Kafka).ListEndOffsets(ctx, t.name)
		if err := errors.Join(err, ends.Error()); err != nil {
			return fmt.Errorf("list the offsets of topic %q at the old source: %w", t.name, err)
		}
		mirrored := map[int32]int64{}
		for _, p := range t.forward.Partitions {
			mirrored[p.PartitionIndex] = max(p.DestinationOffset, 0)
		}
		var tail int64
		for partition, end := range ends[t.name] {
			tail += max(end.Offset-mirrored[partition], 0)
		}
		if tail > 0 {
			refusals = append(refusals, &Error{Code: perr.InvalidClusterMirrorState, Text: fmt.Sprintf(
				"topic %q was not SYNC at the failover, and only cluster %s has its last acknowledged records (%d offset(s) beyond the copy): "+
					"repeat with --accept-source to move them to quarantine, or leave the topic out with --topics", t.name, state.mirror.SourceClusterId, tail)})
		}
	}
	return errors.Join(refusals...)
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

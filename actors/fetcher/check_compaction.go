package fetcher

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/protocol/perr"
)

// askCompaction reads the source's compaction settings for the logs that start to follow it. The local topic's settings
// cannot tell, because they may still be those that the log was compacted under.
func askCompaction(ctx context.Context, conn *Conn, list []question, results map[core.PartitionID]*check) error {
	var resources []kmsg.DescribeConfigsRequestResource
	var asked []question
	waiting, answers := map[string][]*check{}, map[core.PartitionID]*check{}
	for _, q := range list {
		restored := results[q.id].mayBeRestored || results[q.id].differs
		if !q.rejoining && !q.accepted && !restored && !partition.MovedBetween(q.last, q.epoch) {
			continue
		}
		if waiting[q.topic] == nil {
			resources = append(resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: q.topic,
				ConfigNames: []string{"cleanup.policy", "min.compaction.lag.ms", "delete.retention.ms"},
			})
		}
		waiting[q.topic] = append(waiting[q.topic], results[q.id])
		asked, answers[q.id] = append(asked, q), results[q.id]
	}
	if len(resources) == 0 {
		return nil
	}
	described, err := describeConfigs(ctx, conn, resources)
	for _, topic := range described {
		for _, r := range waiting[topic.ResourceName] {
			r.compaction = compactionOf(topic.Configs)
			// A topic that has just been deleted has no settings, and the only copy would be emptied for that.
			if code := perr.Code(topic.ErrorCode); code.Retriable() && r.code == perr.None {
				r.code, r.text = code, "reading the source's compaction settings"
			}
		}
	}
	if err != nil || !confirmOwnerOfSettings {
		return err
	}
	// Settings are read by name, so they may be those of a topic that has just replaced this one.
	return confirmTopicIDs(ctx, conn, asked, answers)
}

// compactionOf allows no compaction if a setting is missing, so that a compacted log is copied again.
func compactionOf(configs []kmsg.DescribeConfigsResponseResourceConfig) partition.Compaction {
	values := map[string]string{}
	for _, c := range configs {
		if c.Value != nil {
			values[c.Name] = *c.Value
		}
	}
	lag, lagErr := strconv.ParseInt(values["min.compaction.lag.ms"], 10, 64)
	retention, retentionErr := strconv.ParseInt(values["delete.retention.ms"], 10, 64)
	if !strings.Contains(values["cleanup.policy"], "compact") || errors.Join(lagErr, retentionErr) != nil {
		return partition.Compaction{}
	}
	return partition.Compaction{Enabled: true, MinLagMs: lag, DeleteRetentionMs: retention}
}

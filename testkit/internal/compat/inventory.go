package compat

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	dc "lockstep/testkit/datacenter"
)

// inventory returns what a client can see of a cluster, one sorted line per fact. It leaves out the topics that
// change in the background.
func inventory(ctx context.Context, site *dc.Datacenter) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, dc.Patience)
	defer cancel()
	client, err := kadm.NewOptClient(kgo.SeedBrokers(site.Bootstrap()...))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	topics, topicsErr := topicFacts(ctx, client, site)
	groups, groupsErr := groupFacts(ctx, client)
	access, accessErr := accessFacts(ctx, client)
	facts := slices.Concat(topics, groups, access)
	slices.Sort(facts)
	return facts, errors.Join(topicsErr, groupsErr, accessErr)
}

func topicFacts(ctx context.Context, client *kadm.Client, site *dc.Datacenter) (facts []string, err error) {
	topics, err := client.ListTopics(ctx)
	maps.DeleteFunc(topics, func(name string, _ kadm.TopicDetail) bool {
		return strings.HasPrefix(name, "load") || strings.HasPrefix(name, "scratch-") || core.IsOldCopy(name) // only 0.3 lists those
	})
	starts, startsErr := client.ListStartOffsets(ctx, topics.Names()...)
	ends, endsErr := client.ListEndOffsets(ctx, topics.Names()...)
	configs, configsErr := client.DescribeTopicConfigs(ctx, topics.Names()...)
	if err := errors.Join(err, startsErr, endsErr, configsErr, topics.Error(), starts.Error(), ends.Error()); err != nil {
		return nil, err
	}
	for name, topic := range topics {
		for partition := range topic.Partitions {
			start, end := starts[name][partition].Offset, ends[name][partition].Offset
			records, err := readCommitted(ctx, site, name, partition, start, end)
			if err != nil {
				return nil, err
			}
			// The digest covers the offsets. The end is left out, because up to 0.3 it counts a trailing marker of a move.
			facts = append(facts, fmt.Sprintf("partition %s/%d id=%s start=%d records=%d digest=%x",
				name, partition, topic.ID, start, len(records), digest(records)))
		}
	}
	for _, topic := range configs {
		err = errors.Join(err, topic.Err)
		for _, config := range topic.Configs {
			if config.Source == kmsg.ConfigSourceDynamicTopicConfig {
				facts = append(facts, fmt.Sprintf("config %s %s=%s", topic.Name, config.Key, config.MaybeValue()))
			}
		}
	}
	return facts, err
}

func readCommitted(ctx context.Context, site *dc.Datacenter, topic string, partition int32, start, end int64) (records []*kgo.Record, err error) {
	// Transaction markers are kept because the last offset may be one.
	client, err := kgo.NewClient(kgo.SeedBrokers(site.Bootstrap()...), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(start)}}))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	for next := start; next < end; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("read %s/%d at offset %d of %d: %w", topic, partition, next, end, err)
		}
		for record := range fetches.RecordsAll() {
			if next = record.Offset + 1; !record.Attrs.IsControl() {
				records = append(records, record)
			}
		}
	}
	return records, nil
}

func digest(records []*kgo.Record) []byte {
	var lines []byte
	for _, r := range records {
		lines = fmt.Appendf(lines, "%d %d %q %q %v\n", r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers)
	}
	sum := sha256.Sum256(lines)
	return sum[:8]
}

func groupFacts(ctx context.Context, client *kadm.Client) (facts []string, err error) {
	groups, err := client.ListGroups(ctx)
	for group := range groups {
		offsets, fetchErr := client.FetchOffsets(ctx, group)
		err = errors.Join(err, fetchErr, offsets.Error())
		offsets.Each(func(o kadm.OffsetResponse) {
			facts = append(facts, fmt.Sprintf("group %s %s/%d at %d %q", group, o.Topic, o.Partition, o.At, o.Metadata))
		})
	}
	return facts, err
}

func accessFacts(ctx context.Context, client *kadm.Client) (facts []string, err error) {
	everyACL := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Allow().AllowHosts().Deny().DenyHosts().Operations()
	filters, err := client.DescribeACLs(ctx, everyACL)
	for _, filter := range filters {
		err = errors.Join(err, filter.Err)
		for _, acl := range filter.Described {
			facts = append(facts, fmt.Sprintf("acl %s %s %s %s", acl.Principal, acl.Name, acl.Operation, acl.Permission))
		}
	}
	users, usersErr := client.DescribeUserSCRAMs(ctx)
	for name, user := range users {
		facts = append(facts, fmt.Sprintf("user %s%v", name, user.CredInfos))
	}
	quotas, quotasErr := client.DescribeClientQuotas(ctx, false, nil)
	for _, quota := range quotas {
		facts = append(facts, fmt.Sprintf("quota %s %v", quota.Entity, quota.Values))
	}
	return facts, errors.Join(err, usersErr, quotasErr)
}

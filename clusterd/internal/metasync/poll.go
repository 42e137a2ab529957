package metasync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// pageSize is how many topics or groups one request asks about.
const pageSize = 200

// poll reads a source that has no change feed through Kafka's admin APIs.
func (r *reader) poll(ctx context.Context, q query, u *update) error {
	md, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, r.client)
	if err != nil {
		return err
	}
	if err := r.checkCluster(*cmp.Or(md.ClusterID, new(string))); err != nil {
		return err
	}
	u.complete = true
	// Inherited values are those of the broker that answers, so each topic is described by one of its leaders.
	byLeader := map[int32][]string{}
	for _, t := range md.Topics {
		if t.Topic == nil || t.IsInternal {
			continue
		}
		u.topics[*t.Topic] = sourceTopic{id: t.TopicID, problem: "the source did not describe the topic's settings"}
		slices.SortFunc(t.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
		led := slices.IndexFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader >= 0 })
		if led >= 0 && q.topics[*t.Topic] {
			leader := t.Partitions[led].Leader
			byLeader[leader] = append(byLeader[leader], *t.Topic)
		}
	}
	for leader, names := range byLeader {
		for page := range slices.Chunk(names, pageSize) {
			if err := r.pollSettings(ctx, leader, page, u); err != nil {
				u.errs[taskSettings] = fmt.Errorf("describe topic settings at source broker %d: %w", leader, err)
			}
		}
	}
	if r.config.enabled(taskOffsets) {
		u.errs[taskOffsets] = r.pollGroups(ctx, q, u)
	}
	r.pollPolicies(ctx, u)
	return nil
}

func (r *reader) pollSettings(ctx context.Context, broker int32, topics []string, u *update) error {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range topics {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
	}
	raw, err := r.kafka.Broker(int(broker)).RetriableRequest(ctx, req)
	if err != nil {
		return err
	}
	for _, resource := range raw.(*kmsg.DescribeConfigsResponse).Resources {
		topic := sourceTopic{id: u.topics[resource.ResourceName].id}
		switch err := responseError(resource.ErrorCode, resource.ErrorMessage); {
		case perr.Code(resource.ErrorCode) == perr.TopicAuthorizationFailed:
			topic.problem = settingsDenied
		case err != nil:
			topic.problem = err.Error()
		default:
			topic.settings = kafkaSettings(resource.Configs)
		}
		u.topics[resource.ResourceName] = topic
	}
	return nil
}

// kafkaSettings translates the single timestamp bound of Kafka before 4.0 into the two that replaced it.
func kafkaSettings(configs []kmsg.DescribeConfigsResponseResourceConfig) topicSettings {
	const unbounded = "9223372036854775807"
	settings := topicSettings{}
	var difference string
	for _, c := range configs {
		switch {
		case c.Value == nil:
		case c.Name == "message.timestamp.difference.max.ms":
			difference = *c.Value
		default:
			settings.add(c.Name, setting{*c.Value, c.Source == kmsg.ConfigSourceDynamicTopicConfig})
		}
	}
	for _, name := range []string{"message.timestamp.before.max.ms", "message.timestamp.after.max.ms"} {
		if s, known := settings[name]; difference != "" && (!known || s.Value == unbounded) {
			settings.add(name, setting{difference, s.Override})
		}
	}
	return settings
}

// pollGroups reads what it can: the error of one coordinator does not hold back the groups of the others.
func (r *reader) pollGroups(ctx context.Context, q query, u *update) error {
	if !r.versions.HasKey(messages.KeyListGroups) {
		u.note(taskOffsets, "all groups", "the source does not support ListGroups")
		return nil
	}
	admin := kadm.NewClient(r.kafka)
	listed, failure := admin.ListGroups(ctx)
	if failure != nil {
		failure = fmt.Errorf("list the source's groups: %w", failure)
	}
	for _, name := range q.live {
		if !slices.Contains([]string{"", "Empty", "Dead"}, listed[name].State) {
			u.atTwoSites = append(u.atTwoSites, name)
		}
	}
	// A group that has left the listing is fetched once more, which tells a deleted group from a hidden one.
	names := r.knownGroups
	for name, g := range listed {
		switch {
		case !r.config.followsGroup(name):
			u.groups[name] = sourceGroup{problem: groupExcluded}
		case g.ProtocolType == "share":
			u.groups[name] = sourceGroup{problem: shareGroup}
		default:
			names = append(names, name)
		}
	}
	slices.Sort(names)
	r.knownGroups = nil
	for page := range slices.Chunk(slices.Compact(names), pageSize) {
		var stable kadm.FetchOffsetsResponses
		if q.final {
			stable = admin.FetchManyOffsets(kadm.RequireStable(ctx), page...)
		}
		for name, fetched := range admin.FetchManyOffsets(ctx, page...) {
			g, err := polledGroup(fetched, stable[name])
			g.hadConsumers = listed[name].ProtocolType == "consumer"
			if u.groups[name] = g; len(g.offsets) > 0 || g.problem != "" {
				r.knownGroups = append(r.knownGroups, name)
			}
			failure = cmp.Or(failure, err)
		}
	}
	if len(u.groups) == 0 && failure == nil {
		u.note(taskOffsets, "any group that the source hides", "the source lists no groups; if it has some, "+groupDenied)
	}
	return failure
}

func polledGroup(fetched, stable kadm.FetchOffsetsResponse) (sourceGroup, error) {
	switch err := cmp.Or(fetched.Err, fetched.Fetched.Error()); {
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return sourceGroup{problem: groupDenied}, nil
	case err != nil && !errors.Is(err, kerr.GroupIDNotFound):
		return sourceGroup{problem: err.Error()}, fmt.Errorf("fetch group offsets: %w", err)
	}
	g := sourceGroup{offsets: map[topicPartition]commit{}}
	fetched.Fetched.Each(func(o kadm.OffsetResponse) {
		g.offsets[topicPartition{o.Topic, o.Partition}] = commit{offset: core.Offset(o.At), epoch: core.LeaderEpoch(o.LeaderEpoch), metadata: o.Metadata}
	})
	stable.Fetched.Each(func(o kadm.OffsetResponse) {
		if errors.Is(o.Err, kerr.UnstableOffsetCommit) {
			g.unstable = append(g.unstable, o.Topic)
		}
	})
	return g, nil
}

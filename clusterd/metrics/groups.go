package metrics

import (
	"cmp"
	"context"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"lockstep/actors/core"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
)

const (
	maxGroupTopics = 10_000 // pairs of a group and a topic that have series
	maxGroupName   = 255
	groupsTimeout  = 2 * time.Second
	unknownLag     = -1
)

// groups shows committed offsets and lag under the names and labels of kafka_exporter.
type groups struct{ Process }

var (
	groupOffset    = describe("kafka_consumergroup_current_offset", "Committed offset of a group.", "consumergroup", "topic", "partition")
	groupLag       = describe("kafka_consumergroup_lag", "Offsets that a group can still read, up to the high watermark.", "consumergroup", "topic", "partition")
	groupOffsetSum = describe("kafka_consumergroup_current_offset_sum", "Sum of a group's committed offsets in a topic.", "consumergroup", "topic")
	groupLagSum    = describe("kafka_consumergroup_lag_sum", "Sum of a group's lag in a topic. Absent if the lag of any partition is unknown.", "consumergroup", "topic")
	groupsOmitted  = describe("kafka_server_consumergroup_omitted_offsets", "Committed offsets that have no lag series of their own: partition_limit, topic_limit, group_name or unknown_lag.", "reason")
	groupsUnread   = describe("kafka_server_consumergroup_unread_shards", "Group shards that did not respond to this scrape. Their groups are absent.")
)

// Describe implements prometheus.Collector.
func (groups) Describe(to chan<- *prometheus.Desc) {
	declare(to, groupOffset, groupLag, groupOffsetSum, groupLagSum, groupsOmitted, groupsUnread)
}

// groupTopic is the progress of one group in one topic.
type groupTopic struct {
	group, topic string
	positions    []position
	lag          int64 // of the partitions whose lag is known
}

type position struct {
	partition   int32
	offset, lag int64
}

// Collect implements prometheus.Collector.
func (g groups) Collect(to chan<- prometheus.Metric) {
	if !g.Cluster.IsController() {
		return
	}
	exported, unread := g.export()
	gauge(to, groupsUnread, float64(unread))
	if len(exported) > 0 {
		// Log ends are read after the offsets, or a group that keeps up would seem to be beyond them. A node that does
		// not respond keeps its last report.
		ctx, cancel := context.WithTimeout(context.Background(), groupsTimeout)
		defer cancel()
		_ = g.Cluster.RefreshStatuses(ctx)
	}
	img := g.Cluster.Newest()
	var all []groupTopic
	for _, e := range exported {
		all = append(all, g.measure(img, e)...)
	}
	renderGroups(to, all, maxGroupTopics, g.Partitions)
}

func (g groups) export() (all []group.ExportedGroup, unread int) {
	ctx, cancel := context.WithTimeout(context.Background(), groupsTimeout)
	defer cancel()
	for shard := range int32(group.Shards) {
		exported, err := shell.Call(ctx, g.Cluster.Env(), g.Cluster.ToGroups(shard), group.ExportOffsets{})
		if err != nil {
			unread++
		}
		all = append(all, exported.Groups...)
	}
	return all, unread
}

// measure skips the offsets of deleted topics, and relies on the others being sorted by topic.
func (g groups) measure(img *image.Image, e group.ExportedGroup) (topics []groupTopic) {
	for _, o := range e.Offsets {
		id, exists := img.Names[o.Topic]
		if !exists || !o.TopicID.IsZero() && o.TopicID != id || o.Offset < 0 {
			continue
		}
		if len(topics) == 0 || topics[len(topics)-1].topic != o.Topic {
			topics = append(topics, groupTopic{group: e.Group, topic: o.Topic})
		}
		t, p := &topics[len(topics)-1], position{o.Partition, int64(o.Offset), unknownLag}
		// A group beyond the end would skip records, so it must not look caught up.
		if v, led := g.Cluster.LeaderView(core.PartitionID{Topic: id, Index: o.Partition}); led && o.Offset <= max(v.HW, v.Coming) {
			p.lag = int64(max(0, max(v.HW, v.Coming)-max(o.Offset, v.LogStart)))
			t.lag += p.lag
		}
		t.positions = append(t.positions, p)
	}
	return topics
}

// renderGroups spends its limits on the largest lags first, so that alerts work with any number of groups.
func renderGroups(to chan<- prometheus.Metric, all []groupTopic, topicsLeft, partitionsLeft int) {
	slices.SortFunc(all, func(a, b groupTopic) int {
		return cmp.Or(cmp.Compare(b.lag, a.lag), cmp.Compare(a.group, b.group), cmp.Compare(a.topic, b.topic))
	})
	omitted := map[string]int{"partition_limit": 0, "topic_limit": 0, "group_name": 0, "unknown_lag": 0}
	for _, t := range all {
		switch {
		case len(t.group) > maxGroupName || !utf8.ValidString(t.group):
			omitted["group_name"] += len(t.positions)
			continue
		case topicsLeft == 0:
			omitted["topic_limit"] += len(t.positions)
			continue
		}
		topicsLeft--
		detailed := len(t.positions) <= partitionsLeft
		if detailed {
			partitionsLeft -= len(t.positions)
		}
		offsets, known := 0.0, true
		for _, p := range t.positions {
			offsets += float64(p.offset)
			if detailed {
				gauge(to, groupOffset, float64(p.offset), t.group, t.topic, number(p.partition))
			}
			switch {
			case p.lag == unknownLag:
				omitted["unknown_lag"]++
				known = false
			case detailed:
				gauge(to, groupLag, float64(p.lag), t.group, t.topic, number(p.partition))
			default:
				omitted["partition_limit"]++
			}
		}
		gauge(to, groupOffsetSum, offsets, t.group, t.topic)
		if known {
			gauge(to, groupLagSum, float64(t.lag), t.group, t.topic)
		}
	}
	each(to, groupsOmitted, omitted)
}

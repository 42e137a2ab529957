package parity

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// topicSettings has valid and invalid values, none of which removes a record within a run.
var topicSettings = map[string][]string{
	"retention.ms":          {"86400000", "-1", "604800000", "soon"},
	"cleanup.policy":        {"delete", "compact", "compact,delete", "shred"},
	"max.message.bytes":     {"300", "2000000", "-1"},
	"compression.type":      {"gzip", "producer", "lz4"},
	"min.compaction.lag.ms": {"0", "60000"},
	"segment.ms":            {"86400000", "0"},
}

var settingNames = slices.Sorted(maps.Keys(topicSettings))

func (g *generator) setting() (name, value string) {
	name = pick(g, settingNames...)
	return name, pick(g, topicSettings[name]...)
}

func (g *generator) createTopic() (string, func(*session) string) {
	t := kmsg.CreateTopicsRequestTopic{Topic: g.topic(), NumPartitions: pick[int32](g, -1, 1, 2, 2, 3), ReplicationFactor: pick[int16](g, -1, 1)}
	if g.rng.IntN(3) == 0 {
		name, value := g.setting()
		t.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: name, Value: &value}}
	}
	if g.rarely() {
		t.NumPartitions, t.ReplicationFactor = pick[int32](g, 0, 1), pick[int16](g, 0, 1, 2)
	}
	req := &kmsg.CreateTopicsRequest{Version: g.version(4, 7), Topics: []kmsg.CreateTopicsRequestTopic{t}, TimeoutMillis: 30_000, ValidateOnly: g.rarely()}
	if g.made <= len(topics) {
		req.Topics, req.ValidateOnly = []kmsg.CreateTopicsRequestTopic{{Topic: g.prefix + topics[g.made-1], NumPartitions: 2, ReplicationFactor: -1}}, false
	}
	return show(req), func(s *session) string {
		resp := send[*kmsg.CreateTopicsResponse](s, req)
		for i := range resp.Topics {
			t := &resp.Topics[i]
			t.Configs = slices.DeleteFunc(t.Configs, func(c kmsg.CreateTopicsResponseTopicConfig) bool { return topicSettings[c.Name] == nil })
		}
		return show(resp)
	}
}

func (g *generator) deleteTopic() (string, func(*session) string) {
	topic := g.topic()
	req := &kmsg.DeleteTopicsRequest{Version: g.version(1, 6), TopicNames: []string{topic}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &topic}}, TimeoutMillis: 30_000}
	return topic, func(s *session) string {
		maps.DeleteFunc(s.offsets, func(p partition, _ []int64) bool { return p.topic == topic })
		for _, instances := range s.producers {
			for _, p := range instances {
				maps.DeleteFunc(p.open, func(at partition, _ bool) bool { return at.topic == topic })
			}
		}
		return show(send[*kmsg.DeleteTopicsResponse](s, req))
	}
}

func (g *generator) createPartitions() (string, func(*session) string) {
	req := &kmsg.CreatePartitionsRequest{Version: g.version(0, 3), TimeoutMillis: 30_000, ValidateOnly: g.rarely(),
		Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: g.topic(), Count: pick[int32](g, 1, 2, 3, 4)}}}
	return show(req), func(s *session) string { return show(send[*kmsg.CreatePartitionsResponse](s, req)) }
}

func (g *generator) alterConfig() (string, func(*session) string) {
	name, value := g.setting()
	op := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value, Op: pick[kmsg.IncrementalAlterConfigOp](g, 0, 0, 0, 0, 1, 1, 2, 3)}
	if op.Op == kmsg.IncrementalAlterConfigOpDelete {
		op.Value = nil
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Version: g.version(0, 1), ValidateOnly: g.rarely(), Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: g.topic(), Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{op}}}}
	return show(req), func(s *session) string { return show(send[*kmsg.IncrementalAlterConfigsResponse](s, req)) }
}

func (g *generator) replaceConfigs() (string, func(*session) string) {
	name, value := g.setting()
	req := &kmsg.AlterConfigsRequest{Version: g.version(0, 2), Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: g.topic(), Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: name, Value: &value}}}}}
	return show(req), func(s *session) string { return show(send[*kmsg.AlterConfigsResponse](s, req)) }
}

func (g *generator) describeConfigs() (string, func(*session) string) {
	topic := g.topic()
	req := &kmsg.DescribeConfigsRequest{Version: g.version(1, 4), Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: settingNames}}}
	return topic, func(s *session) string { return show(send[*kmsg.DescribeConfigsResponse](s, req)) }
}

func (g *generator) metadata() (string, func(*session) string) {
	req := &kmsg.MetadataRequest{Version: g.version(4, 12)}
	if g.rng.IntN(2) == 0 {
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: new(g.topic())}}
	}
	return show(req), func(s *session) string {
		resp := send[*kmsg.MetadataResponse](s, req)
		resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.MetadataResponseTopic) bool { return !strings.Contains(*t.Topic, g.prefix) })
		return show(resp)
	}
}

package controlapi

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
)

// setting is the effective value of one setting and where it comes from, nearest first.
type setting struct {
	controller.Setting
	value    string
	source   kmsg.ConfigSource
	readOnly bool
	synonyms []synonym
}

type synonym struct {
	name   string // "": the setting's own
	value  string
	source kmsg.ConfigSource
}

// sourceOf has Kafka's names for the origins of a setting.
var sourceOf = map[controller.Place]kmsg.ConfigSource{
	controller.FromTopic:   kmsg.ConfigSourceDynamicTopicConfig,
	controller.FromBroker:  kmsg.ConfigSourceDynamicBrokerConfig,
	controller.FromCluster: kmsg.ConfigSourceDynamicDefaultBrokerConfig,
	controller.FromStart:   kmsg.ConfigSourceStaticBrokerConfig,
	controller.FromTable:   kmsg.ConfigSourceDefaultConfig,
}

// topicSetting resolves one setting for a topic: its override, the broker's value, the default.
func (h *Handlers) topicSetting(s controller.Setting, t *image.Topic) setting {
	out := resolve(s, h.Layers(t))
	if s.Name == "min.insync.replicas" && len(out.synonyms) == 0 && len(t.Partitions) > 0 {
		out.setDefault(int(t.Partitions[0].MinISR))
	}
	return out
}

// brokerSetting resolves one setting for this broker.
func (h *Handlers) brokerSetting(s controller.Setting) setting {
	out := resolve(s, h.Layers(nil))
	out.readOnly = s.Scope&(controller.DynamicScope|controller.ClusterScope) == 0
	switch {
	case len(out.synonyms) > 0:
	case s.Name == "default.replication.factor":
		out.setDefault(h.defaultReplication())
	case s.Name == "min.insync.replicas":
		out.setDefault(controller.DefaultMinISR(h.defaultReplication()))
	}
	return out
}

// defaultReplication is the replication factor of a topic that is created without one.
func (h *Handlers) defaultReplication() int {
	if n, err := strconv.Atoi(h.Settings["default.replication.factor"]); err == nil {
		return n
	}
	img := h.Broker.Image()
	return controller.DefaultReplication(len(img.Brokers), img.Term > 0)
}

// setDefault gives a setting a default that the table cannot state.
func (s *setting) setDefault(n int) {
	s.value = strconv.Itoa(n)
	s.synonyms = append(s.synonyms, synonym{value: s.value, source: kmsg.ConfigSourceDefaultConfig})
}

// flagSettings are set by flags. The daemon gives each broker its own values, under Kafka's names.
var flagSettings = []controller.Setting{
	{Name: "advertised.listeners", Type: controller.String, Meaning: "Addresses that clients are given for this broker."},
	{Name: "broker.id", Type: controller.Int, Meaning: "Same as node.id."},
	{Name: "listeners", Type: controller.String, Meaning: "Addresses on which this broker listens."},
	{Name: "log.dirs", Type: controller.String, Meaning: "Data directory of this broker."},
	{Name: "node.id", Type: controller.Int, Meaning: "Id of this broker."},
}

func resolve(s controller.Setting, l controller.Layers) setting {
	out := setting{Setting: s, source: kmsg.ConfigSourceDefaultConfig}
	value, found := s.Find(l)
	for _, in := range found {
		out.synonyms = append(out.synonyms, synonym{in.Name, in.Value, sourceOf[in.In]})
	}
	if out.value = value; len(found) > 0 {
		out.source = sourceOf[found[0].In]
	}
	return out
}

// settle takes the first synonym.
func (s *setting) settle() {
	s.source = kmsg.ConfigSourceDefaultConfig
	if len(s.synonyms) > 0 {
		s.value, s.source = s.synonyms[0].value, s.synonyms[0].source
	}
}

// Layers returns where this broker finds settings, including those of t unless it is nil.
func (h *Handlers) Layers(t *image.Topic) (l controller.Layers) {
	if h.Broker != nil {
		l = h.Broker.Layers(h.Broker.Image(), t)
	}
	l.Static = h.Settings
	if t != nil && h.UpgradesWeakAcks(t.ID) {
		l.Static = withUpgrade(l.Static)
	}
	return l
}

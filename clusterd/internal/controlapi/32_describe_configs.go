package controlapi

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/clusterd/internal/handler"
	"lockstep/protocol/perr"
	"lockstep/protocol/properties"
	"lockstep/protocol/wire"
)

// natsURL is a read-only setting of the BROKER resource.
const natsURL = "lockstep.nats.url"

// MirrorResource is the KIP's resource type of a mirror.
const MirrorResource kmsg.ConfigResourceType = 64

// DescribeConfigs v1–4 returns the settings of topics, brokers, groups and mirrors (compat-A12). A broker also shows the
// cluster's NATS URL, which is how a destination learns it (D19).
func (h *Handlers) DescribeConfigs(r *kmsg.DescribeConfigsRequest, call *Call) {
	r.Resources = mergeResources(r.Resources)
	h.withGroups(call, r.Resources, func(groups map[string]group.Configured) {
		if !slices.ContainsFunc(r.Resources, func(rr kmsg.DescribeConfigsRequestResource) bool { return rr.ResourceType == MirrorResource }) {
			call.Turn(func() (kmsg.Response, bool) { return h.answerConfigs(r, call, nil, groups), true })
			return
		}
		h.withMirrors(func(all []mirror.Description, failures []mirrorFailure) {
			call.Turn(func() (kmsg.Response, bool) {
				resp := h.answerConfigs(r, call, all, groups)
				for i, out := range resp.Resources {
					at := slices.IndexFunc(failures, func(m mirrorFailure) bool { return string(m.name) == out.ResourceName })
					if at >= 0 && perr.Code(out.ErrorCode) == perr.UnknownClusterMirror {
						resp.Resources[i].ErrorCode, resp.Resources[i].ErrorMessage = int16(mirrorFailed), text(failures[at].why)
					}
				}
				return resp, true
			})
		})
	})
}

// mergeResources joins the entries for one resource, because each would get a response fifty times its size.
func mergeResources(asked []kmsg.DescribeConfigsRequestResource) []kmsg.DescribeConfigsRequestResource {
	at := map[resource]int{}
	merged := asked[:0]
	for _, rr := range asked {
		key := resource{rr.ResourceType, rr.ResourceName}
		i, again := at[key]
		if !again {
			at[key] = len(merged)
			merged = append(merged, rr)
			continue
		}
		if first := &merged[i]; len(first.ConfigNames) == 0 || len(rr.ConfigNames) == 0 {
			first.ConfigNames = nil // all of them
		} else {
			first.ConfigNames = append(first.ConfigNames, rr.ConfigNames...)
		}
	}
	return merged
}

func (h *Handlers) answerConfigs(r *kmsg.DescribeConfigsRequest, call *Call, mirrors []mirror.Description, groups map[string]group.Configured) *kmsg.DescribeConfigsResponse {
	resp := r.ResponseKind().(*kmsg.DescribeConfigsResponse)
	resp.Resources = make([]kmsg.DescribeConfigsResponseResource, len(r.Resources))
	img := h.Broker.Image()
	shared := map[plainTopic][]kmsg.DescribeConfigsResponseResourceConfig{}
	for i, rr := range r.Resources {
		out := &resp.Resources[i]
		*out = kmsg.NewDescribeConfigsResponseResource()
		out.ResourceType, out.ResourceName = rr.ResourceType, rr.ResourceName
		var list []setting
		code, why := perr.None, ""
		// Every mirror asks for this setting. With an authorizer it is empty, so a denial would only fill the log.
		if rr.ResourceType != kmsg.ConfigResourceTypeBroker || !slices.Equal(rr.ConfigNames, []string{natsURL}) || h.Settings[natsURL] != "" {
			code, why = call.mayConfigure(access.DescribeConfigs, rr.ResourceType, rr.ResourceName)
		}
		kind, isPlain := h.plainTopic(img, rr)
		if isPlain = isPlain && code == perr.None; isPlain && shared[kind] != nil {
			out.Configs = shared[kind]
			continue
		}
		if code == perr.None {
			list, code, why = h.settingsOf(img, rr, mirrors, groups)
		}
		out.ErrorCode, out.ErrorMessage = int16(code), text(why)
		named := make(map[string]bool, min(len(rr.ConfigNames), 1024))
		for _, name := range rr.ConfigNames {
			named[name] = true
		}
		for _, s := range list {
			if len(named) == 0 || named[s.Name] { // an empty list asks for all, as a null one does
				out.Configs = append(out.Configs, describeSetting(s, r))
			}
		}
		if isPlain {
			shared[kind] = out.Configs
		}
	}
	return resp
}

// plainTopic is all that tells apart the settings of topics that have none of their own. A mirror asks for thousands of them.
type plainTopic struct {
	minISR       int32
	upgradesAcks bool
}

func (h *Handlers) plainTopic(img *image.Image, rr kmsg.DescribeConfigsRequestResource) (_ plainTopic, ok bool) {
	if rr.ResourceType != kmsg.ConfigResourceTypeTopic || len(rr.ConfigNames) > 0 {
		return plainTopic{}, false
	}
	topic, code := handler.FindTopic(img, rr.ResourceName, core.TopicID{}, false)
	if code != perr.None || len(topic.Config) > 0 || len(topic.Partitions) == 0 {
		return plainTopic{}, false
	}
	return plainTopic{topic.Partitions[0].MinISR, h.UpgradesWeakAcks(topic.ID)}, true
}

func (h *Handlers) settingsOf(img *image.Image, rr kmsg.DescribeConfigsRequestResource, mirrors []mirror.Description, groups map[string]group.Configured) ([]setting, perr.Code, string) {
	var list []setting
	switch rr.ResourceType {
	case kmsg.ConfigResourceTypeTopic:
		if !wire.LegalTopicName(rr.ResourceName) {
			return nil, perr.InvalidTopicException, perr.InvalidTopicException.Message()
		}
		topic, code := handler.FindTopic(img, rr.ResourceName, core.TopicID{}, false)
		if code != perr.None {
			return nil, code, code.Message()
		}
		for _, s := range controller.Settings {
			if s.Scope&controller.TopicScope != 0 && (len(rr.ConfigNames) == 0 || slices.Contains(rr.ConfigNames, s.Name)) {
				list = append(list, h.topicSetting(s, topic))
			}
		}
		return list, perr.None, ""
	case kmsg.ConfigResourceTypeBroker:
		if rr.ResourceName == "" {
			return h.clusterSettings(img), perr.None, ""
		}
		if rr.ResourceName != strconv.Itoa(int(h.Broker.ID())) {
			return nil, perr.InvalidRequest, fmt.Sprintf("this is broker %d; send the request to broker %s", h.Broker.ID(), rr.ResourceName)
		}
		for _, s := range controller.Settings {
			if s.Scope&controller.BrokerScope != 0 {
				list = append(list, h.brokerSetting(s))
			}
		}
		for _, s := range flagSettings {
			list = append(list, h.brokerSetting(s))
		}
		nats := h.brokerSetting(controller.Setting{Name: natsURL, Type: controller.String,
			Meaning: "NATS URL advertised to mirrors on other clusters. Empty if they need credentials, which come with the URL."})
		return append(list, nats), perr.None, ""
	case kmsg.ConfigResourceTypeGroupConfig:
		return settingsOfGroup(groups, rr.ResourceName)
	case MirrorResource:
		return h.mirrorSettings(mirrors, core.MirrorName(rr.ResourceName))
	default:
		return nil, perr.InvalidRequest, fmt.Sprintf("unsupported config resource type %d; use topic (2), broker (4), group (32) or mirror (64)", rr.ResourceType)
	}
}

// clusterSettings returns the settings for all brokers, which Kafka shows under the empty broker name.
func (h *Handlers) clusterSettings(img *image.Image) (list []setting) {
	all := img.Settings[core.NoReplica]
	for _, name := range slices.Sorted(maps.Keys(all)) {
		s, known := controller.FindSetting(name)
		if !known {
			continue // set by another release
		}
		list = append(list, resolve(controller.Setting{Name: name, Type: s.Type, Meaning: s.Meaning}, controller.Layers{Cluster: all}))
	}
	return list
}

// mirrorSettings lists what a mirror was created or altered with. Mirrors have no defaults to show.
func (h *Handlers) mirrorSettings(mirrors []mirror.Description, name core.MirrorName) ([]setting, perr.Code, string) {
	for _, m := range mirrors {
		if m.Mirror != name {
			continue
		}
		var list []setting
		for _, key := range slices.Sorted(maps.Keys(m.Config)) {
			kind := controller.String
			if properties.Secret(key) || strings.HasSuffix(key, natsURL) && strings.Contains(m.Config[key], "@") { // older releases stored the secret itself
				kind = controller.Password
			}
			s := setting{Name: key, Type: kind, synonyms: []synonym{{value: m.Config[key], source: kmsg.ConfigSourceDynamicTopicConfig}}}
			s.settle()
			list = append(list, s)
		}
		return list, perr.None, ""
	}
	return nil, perr.UnknownClusterMirror, h.noMirror(name)
}

func describeSetting(s setting, r *kmsg.DescribeConfigsRequest) kmsg.DescribeConfigsResponseResourceConfig {
	out := kmsg.NewDescribeConfigsResponseResourceConfig()
	if out.Name = s.Name; s.value != "" || s.Type == controller.String || s.Type == controller.List {
		out.Value = &s.value // an unset number without a default stays null
	}
	out.Source, out.IsDefault, out.ReadOnly = s.source, s.source == kmsg.ConfigSourceDefaultConfig, s.readOnly
	out.ConfigType, out.IsSensitive = kmsg.ConfigType(s.Type), s.Type == controller.Password
	if out.IsSensitive {
		out.Value = nil
	}
	if r.IncludeSynonyms {
		for _, from := range s.synonyms {
			y := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
			y.Name, y.Value, y.Source = cmp.Or(from.name, s.Name), &from.value, from.source
			if out.IsSensitive {
				y.Value = nil
			}
			out.ConfigSynonyms = append(out.ConfigSynonyms, y)
		}
	}
	if r.IncludeDocumentation {
		out.Documentation = text(s.Meaning)
	}
	return out
}

// mayConfigure judges what is about the settings of a resource: those of brokers belong to the cluster.
func (call *Call) mayConfigure(op access.Operation, kind kmsg.ConfigResourceType, name string) (perr.Code, string) {
	var t access.ResourceType
	var denied perr.Code
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		t, denied = access.Topic, perr.TopicAuthorizationFailed
	case kmsg.ConfigResourceTypeGroupConfig:
		t, denied = access.Group, perr.GroupAuthorizationFailed
	case MirrorResource:
		t, denied = access.ClusterMirror, perr.ClusterMirrorAuthorizationFailed
	default:
		t, name, denied = access.Cluster, access.ClusterName, perr.ClusterAuthorizationFailed
	}
	if call.May(op, t, name) {
		return perr.None, ""
	}
	return denied, call.Denial(op, t, name)
}

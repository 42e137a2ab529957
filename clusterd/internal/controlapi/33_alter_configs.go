package controlapi

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/clusterd/internal/handler"
	"lockstep/protocol/perr"
)

// AlterConfigs v0–2 replaces all overrides of a resource, and other settings return to their defaults (compat-A01). It
// refuses mirrors, which would lose the settings that name their source.
func (h *Handlers) AlterConfigs(r *kmsg.AlterConfigsRequest, call *Call) {
	resp := r.ResponseKind().(*kmsg.AlterConfigsResponse)
	resp.Resources = make([]kmsg.AlterConfigsResponseResource, len(r.Resources))
	done := handler.Countdown(len(r.Resources), func() { call.Reply(resp) })
	times := map[resource]int{}
	for _, rr := range r.Resources {
		times[resource{rr.ResourceType, rr.ResourceName}]++
	}
	for i := range r.Resources {
		rr, out := &r.Resources[i], &resp.Resources[i]
		*out = kmsg.NewAlterConfigsResponseResource()
		out.ResourceType, out.ResourceName = rr.ResourceType, rr.ResourceName
		answer := func(code perr.Code, why string) {
			out.ErrorCode, out.ErrorMessage = int16(code), text(why)
			done()
		}
		set, why := wholeSet(rr)
		denied, reason := call.mayConfigure(access.AlterConfigs, rr.ResourceType, rr.ResourceName)
		switch {
		case times[resource{rr.ResourceType, rr.ResourceName}] > 1:
			answer(perr.InvalidRequest, fmt.Sprintf("%s is named twice in one request", rr.ResourceName))
		case denied != perr.None:
			answer(denied, reason)
		case why != "":
			answer(perr.InvalidConfig, why)
		case rr.ResourceType == kmsg.ConfigResourceTypeTopic:
			topic, code := handler.FindTopic(h.Broker.Image(), rr.ResourceName, core.TopicID{}, false)
			if code != perr.None {
				answer(refuseMissingTopic(code, set))
				break
			}
			h.setUnlessMirrored(controller.AlterTopic{ID: topic.ID, Set: set, Whole: true, DryRun: r.ValidateOnly}, answer)
		case rr.ResourceType == kmsg.ConfigResourceTypeBroker:
			h.setBroker(rr.ResourceName, controller.AlterBroker{Set: set, Whole: true, DryRun: r.ValidateOnly}, answer)
		case rr.ResourceType == kmsg.ConfigResourceTypeGroupConfig && rr.ResourceName == "":
			answer(perr.InvalidRequest, "the group id is empty")
		case rr.ResourceType == kmsg.ConfigResourceTypeGroupConfig:
			c := group.ConfigureGroup{Group: rr.ResourceName, Set: set, DryRun: r.ValidateOnly}
			for _, name := range group.GroupSettings {
				if _, named := set[name]; !named {
					c.Delete = append(c.Delete, name)
				}
			}
			h.setGroup(c, answer)
		default:
			answer(perr.InvalidRequest, fmt.Sprintf("AlterConfigs does not support resource type %d; use topic (2), broker (4) or group (32), "+
				"or IncrementalAlterConfigs for a mirror (64)", rr.ResourceType))
		}
	}
}

// refuseMissingTopic names an invalid value first, as Kafka does.
func refuseMissingTopic(code perr.Code, set map[string]string) (perr.Code, string) {
	for _, name := range slices.Sorted(maps.Keys(set)) {
		if why := controller.CheckTopicSetting(name, set[name]); why != "" {
			return perr.InvalidConfig, why
		}
	}
	return code, code.Message()
}

func wholeSet(rr *kmsg.AlterConfigsRequestResource) (set map[string]string, why string) {
	set = map[string]string{}
	for _, c := range rr.Configs {
		if _, again := set[c.Name]; again {
			return nil, fmt.Sprintf("%s of %s is named twice", c.Name, rr.ResourceName)
		}
		if c.Value == nil {
			return nil, fmt.Sprintf("%s of %s has no value; leave it out to get its default", c.Name, rr.ResourceName)
		}
		set[c.Name] = controller.CanonicalValue(c.Name, *c.Value)
	}
	return set, ""
}

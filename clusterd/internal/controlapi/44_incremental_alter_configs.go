package controlapi

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/handler"
	"lockstep/protocol/perr"
	"lockstep/protocol/properties"
	"lockstep/protocol/wire"
)

// IncrementalAlterConfigs v0–1 changes settings of topics, brokers, groups and mirrors. The changes to one resource are
// atomic.
func (h *Handlers) IncrementalAlterConfigs(r *kmsg.IncrementalAlterConfigsRequest, call *Call) {
	resp := r.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
	resp.Resources = make([]kmsg.IncrementalAlterConfigsResponseResource, len(r.Resources))
	done := handler.Countdown(len(r.Resources), func() { call.Reply(resp) })
	times := map[resource]int{}
	for _, rr := range r.Resources {
		times[resource{rr.ResourceType, rr.ResourceName}]++
	}
	for i := range r.Resources {
		rr, out := &r.Resources[i], &resp.Resources[i]
		*out = kmsg.NewIncrementalAlterConfigsResponseResource()
		out.ResourceType, out.ResourceName = rr.ResourceType, rr.ResourceName
		answer := func(code perr.Code, why string) {
			out.ErrorCode, out.ErrorMessage = int16(code), text(why)
			done()
		}
		denied, reason := call.mayConfigure(access.AlterConfigs, rr.ResourceType, rr.ResourceName)
		switch {
		case times[resource{rr.ResourceType, rr.ResourceName}] > 1:
			answer(perr.InvalidRequest, fmt.Sprintf("%s is named twice in one request", rr.ResourceName))
		case denied != perr.None:
			answer(denied, reason)
		case rr.ResourceType == kmsg.ConfigResourceTypeTopic:
			h.alterTopic(rr, r.ValidateOnly, answer)
		case rr.ResourceType == kmsg.ConfigResourceTypeGroupConfig:
			h.alterGroup(rr, r.ValidateOnly, answer)
		case rr.ResourceType == MirrorResource:
			h.alterMirror(rr, call, r.ValidateOnly, false, answer)
		case rr.ResourceType == kmsg.ConfigResourceTypeBroker:
			h.alterBroker(rr, r.ValidateOnly, answer)
		default:
			answer(perr.InvalidRequest, fmt.Sprintf("resource type %d cannot be altered; use topic (2), broker (4), group (32) or mirror (64)", rr.ResourceType))
		}
	}
}

// resource is an owner of settings. As in Kafka, one that a request names twice is refused both times.
type resource struct {
	kind kmsg.ConfigResourceType
	name string
}

// altered applies the operations of a request to the current settings.
func altered(now map[string]string, ops []kmsg.IncrementalAlterConfigsRequestResourceConfig) (set map[string]string, deleted []string, why string) {
	set = map[string]string{}
	named := make(map[string]bool, min(len(ops), 1024))
	for _, op := range ops {
		if named[op.Name] {
			return nil, nil, fmt.Sprintf("%s is named twice", op.Name)
		}
		named[op.Name] = true
		if op.Value == nil && op.Op != kmsg.IncrementalAlterConfigOpDelete {
			return nil, nil, fmt.Sprintf("%s has no value", op.Name)
		}
		switch op.Op {
		case kmsg.IncrementalAlterConfigOpSet:
			set[op.Name] = controller.CanonicalValue(op.Name, *op.Value)
		case kmsg.IncrementalAlterConfigOpDelete:
			deleted = append(deleted, op.Name)
		case kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract:
			if s, known := controller.FindSetting(op.Name); !known || s.Type != controller.List {
				return nil, nil, fmt.Sprintf("%s is not a list: it can be set or deleted", op.Name)
			}
			set[op.Name] = listed(now[op.Name], *op.Value, op.Op == kmsg.IncrementalAlterConfigOpAppend)
		default:
			return nil, nil, fmt.Sprintf("invalid operation %d; use 0 (set), 1 (delete), 2 (append) or 3 (subtract)", op.Op)
		}
	}
	return set, deleted, ""
}

// effectiveLists returns the values that appends extend, so that adding "compact" to the default gives both policies.
func effectiveLists(layers controller.Layers, ops []kmsg.IncrementalAlterConfigsRequestResourceConfig) map[string]string {
	lists := map[string]string{}
	for _, op := range ops {
		if s, known := controller.FindSetting(op.Name); known && s.Type == controller.List {
			lists[op.Name] = layers.Effective(op.Name)
		}
	}
	return lists
}

// listed adds items to a list or removes them. As in Kafka, it drops duplicates and empty items.
func listed(list, items string, add bool) string {
	now, named := properties.List(list), properties.List(items)
	if add {
		return strings.Join(handler.Unique(append(now, named...)), ",")
	}
	taken := make(map[string]bool, min(len(named), 1024))
	for _, item := range named {
		taken[item] = true
	}
	return strings.Join(slices.DeleteFunc(now, func(o string) bool { return taken[o] }), ",")
}

func (h *Handlers) alterTopic(rr *kmsg.IncrementalAlterConfigsRequestResource, dryRun bool, answer func(perr.Code, string)) {
	topic, code := handler.FindTopic(h.Broker.Image(), rr.ResourceName, core.TopicID{}, false)
	set, deleted, why := altered(effectiveLists(h.Layers(topic), rr.Configs), rr.Configs)
	if why != "" { // as in Kafka, even if there is no such topic
		answer(perr.InvalidConfig, "topic "+rr.ResourceName+": "+why)
		return
	}
	if code != perr.None {
		answer(refuseMissingTopic(code, set))
		return
	}
	// As in Kafka, deleting an unknown setting succeeds.
	deleted = slices.DeleteFunc(deleted, func(name string) bool {
		s, known := controller.FindSetting(name)
		return !known || s.Scope&controller.TopicScope == 0
	})
	h.setUnlessMirrored(controller.AlterTopic{ID: topic.ID, Set: set, Delete: deleted, DryRun: dryRun}, answer)
}

// maxTopicValue bounds a topic setting, which appends could grow without limit, to what every response version can carry.
const maxTopicValue = math.MaxInt16

func (h *Handlers) setTopic(c controller.AlterTopic, answer func(perr.Code, string)) {
	for name, value := range c.Set {
		if len(value) > maxTopicValue {
			answer(perr.InvalidConfig, fmt.Sprintf("%s would have a value of %d bytes; the limit is %d: remove some items first", name, len(value), maxTopicValue))
			return
		}
	}
	h.configure(c, c.DryRun, func(img *image.Image) bool {
		t, known := img.Topic(c.ID)
		return !known || hasChange(t.Config, c.Set, c.Delete, c.Whole)
	}, answer)
}

// configure sends a change of settings to the controller. It answers once the change is seen in this broker's image, or
// after a second.
func (h *Handlers) configure(change shell.Request[controller.Command, controller.Done], dryRun bool, seen func(*image.Image) bool, answer func(perr.Code, string)) {
	h.askController(change, func(e controller.Done) {
		if e.Code != perr.None || dryRun {
			answer(e.Code, e.Text)
			return
		}
		h.whenSeen(seen, func() { answer(perr.None, "") })
	})
}

// hasChange reports whether settings have the values of set and none of deleted. With whole they may have no others.
func hasChange(settings, set map[string]string, deleted []string, whole bool) bool {
	for name, value := range set {
		if settings[name] != value {
			return false
		}
	}
	for _, name := range deleted {
		if _, left := settings[name]; left {
			return false
		}
	}
	return !whole || len(settings) == len(set)
}

// alterMirror starts again after it has checked a new address, because other settings may have changed meanwhile.
func (h *Handlers) alterMirror(rr *kmsg.IncrementalAlterConfigsRequestResource, call *Call, dryRun, addressChecked bool, answer func(perr.Code, string)) {
	name := core.MirrorName(rr.ResourceName)
	h.withMirror(name, answer, func(d mirror.Description) {
		set, deleted, why := altered(d.Config, rr.Configs)
		config := properties.AlterMirrorSettings(d.Config, set, deleted)
		if config[sourceClusterID] != d.Config[sourceClusterID] {
			why = sourceClusterID + " cannot be changed: stop the mirror's topics and create another one"
		}
		if class, given := config[mirror.MinClassSetting]; given && why == "" {
			why = controller.CheckTopicSetting(mirror.MinClassSetting, class)
		}
		if why == "" {
			why = h.Source.Check(config)
		}
		switch code, problem := call.authorizeMirrorConfig(h.Cluster.Newest(), d, config); {
		case why != "":
			answer(perr.InvalidConfig, why)
		case code != perr.None:
			answer(code, problem)
		case !addressChecked && config[bootstrapServers] != d.Config[bootstrapServers]:
			h.detached(call, func(ctx context.Context) {
				if why := h.checkAddress(ctx, d, config); why != "" {
					answer(perr.InvalidConfig, why)
				} else {
					h.alterMirror(rr, call, dryRun, true, answer)
				}
			})
		case dryRun:
			answer(perr.None, "")
		default:
			h.askMirror(name, mirror.ConfigureMirror{Config: config}, answer)
		}
	})
}

// checkAddress refuses an address at which another cluster responds. Silence is accepted, because the source may be down.
func (h *Handlers) checkAddress(ctx context.Context, d mirror.Description, config map[string]string) string {
	const timeout = 2 * time.Second
	ctx, cancel := h.Env.WithTimeout(ctx, timeout)
	defer cancel()
	if found, err := h.respondingCluster(ctx, config); err == nil && found != d.SourceCluster {
		return fmt.Sprintf("%s belongs to cluster %s, but mirror %s copies cluster %s: set bootstrap.servers to that one's brokers",
			config[bootstrapServers], wire.Escape(found), d.Mirror, d.SourceCluster)
	}
	return ""
}

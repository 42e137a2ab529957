package controlapi

import (
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/handler"
	"lockstep/protocol/perr"
)

// listedConfigs are the known resource types.
var listedConfigs = []kmsg.ConfigResourceType{kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger,
	kmsg.ConfigResourceTypeClientMetrics, kmsg.ConfigResourceTypeGroupConfig, MirrorResource}

// ListConfigResources v0–1 lists what DescribeConfigs can describe. v0 lists only client metrics subscriptions, and there
// are none. A group is listed if it has its own settings.
func (h *Handlers) ListConfigResources(r *kmsg.ListConfigResourcesRequest, call *Call) {
	resp := r.ResponseKind().(*kmsg.ListConfigResourcesResponse)
	if !call.requireCluster(access.DescribeConfigs) {
		return
	}
	kinds := map[kmsg.ConfigResourceType]bool{}
	for _, kind := range r.ResourceTypes {
		if !slices.Contains(listedConfigs, kmsg.ConfigResourceType(kind)) {
			call.Fail(perr.UnsupportedVersion, "")
			return
		}
		kinds[kmsg.ConfigResourceType(kind)] = true
	}
	if len(kinds) == 0 && r.Version >= 1 {
		for _, kind := range listedConfigs {
			kinds[kind] = true
		}
	}
	add := func(kind kmsg.ConfigResourceType, names ...string) {
		for _, name := range names {
			out := kmsg.NewListConfigResourcesResponseConfigResource()
			out.Name, out.Type = name, int8(kind)
			resp.ConfigResources = append(resp.ConfigResources, out)
		}
	}
	img := h.Broker.Image()
	if kinds[kmsg.ConfigResourceTypeTopic] {
		add(kmsg.ConfigResourceTypeTopic, slices.DeleteFunc(img.TopicNames(), core.IsOldCopy)...)
	}
	if kinds[kmsg.ConfigResourceTypeBroker] {
		add(kmsg.ConfigResourceTypeBroker, brokerNames(img)...)
	}
	groups := func() {
		if !kinds[kmsg.ConfigResourceTypeGroupConfig] {
			call.Reply(resp)
			return
		}
		h.configuredGroups(func(names []string, code perr.Code) {
			add(kmsg.ConfigResourceTypeGroupConfig, names...)
			resp.ErrorCode = int16(code)
			call.Reply(resp)
		})
	}
	if !kinds[MirrorResource] {
		groups()
		return
	}
	h.withMirrors(func(all []mirror.Description, failures []mirrorFailure) {
		for _, m := range failures {
			add(MirrorResource, string(m.name))
		}
		for _, m := range all {
			add(MirrorResource, string(m.Mirror))
		}
		groups()
	})
}

func brokerNames(img *image.Image) (names []string) {
	for id := range img.Brokers {
		names = append(names, strconv.Itoa(int(id)))
	}
	slices.Sort(names)
	return names
}

// configuredGroups asks every shard for the groups that have settings of their own, sorted.
func (h *Handlers) configuredGroups(answer func([]string, perr.Code)) {
	var mu sync.Mutex
	var names []string
	code := perr.None
	done := handler.Countdown(int(group.Shards), func() {
		slices.Sort(names)
		answer(names, code)
	})
	for shard := range int32(group.Shards) {
		shell.Ask(h.Cluster.ToGroups(shard), group.ListConfigured{}, func(l group.ConfiguredListed, failed *shell.Failed) {
			defer done()
			mu.Lock()
			defer mu.Unlock()
			if failed == nil {
				names = append(names, l.Groups...)
			} else {
				code = perr.CoordinatorNotAvailable
			}
		})
	}
}

package controlapi

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/handler"
	"lockstep/protocol/perr"
)

// Group settings (resource type 32).

// groupSettings documents the settings of a group.
var groupSettings = map[string]string{
	group.HeartbeatSetting: "Heartbeat interval for members that use the consumer protocol.",
	group.SessionSetting:   "Session timeout for members that use the consumer protocol.",
}

// withGroups calls answer, possibly on a shard's goroutine, with the settings of the groups among the resources. A group
// whose shard failed is missing.
func (h *Handlers) withGroups(call *Call, resources []kmsg.DescribeConfigsRequestResource, answer func(map[string]group.Configured)) {
	var names []string
	for _, rr := range resources {
		if rr.ResourceType == kmsg.ConfigResourceTypeGroupConfig && rr.ResourceName != "" && call.Sees(access.DescribeConfigs, access.Group, rr.ResourceName) {
			names = append(names, rr.ResourceName)
		}
	}
	var mu sync.Mutex
	found := map[string]group.Configured{}
	done := handler.Countdown(len(names), func() { answer(found) })
	for _, name := range names {
		shell.Ask(h.Cluster.ToGroups(group.Shard(name)), group.DescribeConfig{Group: name}, func(c group.Configured, failed *shell.Failed) {
			if failed == nil {
				mu.Lock()
				found[name] = c
				mu.Unlock()
			}
			done()
		})
	}
}

func settingsOfGroup(groups map[string]group.Configured, name string) ([]setting, perr.Code, string) {
	if name == "" {
		return nil, perr.InvalidRequest, "the group id is empty"
	}
	c, ok := groups[name]
	if !ok {
		return nil, perr.CoordinatorNotAvailable, "the coordinator of group " + name + " is not available; try again"
	}
	var list []setting
	for _, key := range group.GroupSettings {
		s := setting{Name: key, Type: controller.Int, Meaning: groupSettings[key]}
		if own, given := c.Settings[key]; given {
			s.synonyms = append(s.synonyms, synonym{value: own, source: kmsg.ConfigSourceGroupConfig})
		}
		s.synonyms = append(s.synonyms, synonym{value: c.Defaults[key], source: kmsg.ConfigSourceDefaultConfig})
		s.settle()
		list = append(list, s)
	}
	return list, perr.None, ""
}

func (h *Handlers) alterGroup(rr *kmsg.IncrementalAlterConfigsRequestResource, dryRun bool, answer func(perr.Code, string)) {
	set, deleted, why := altered(nil, rr.Configs)
	switch {
	case rr.ResourceName == "":
		answer(perr.InvalidRequest, "the group id is empty")
		return
	case why != "":
		answer(perr.InvalidConfig, "group "+rr.ResourceName+": "+why)
		return
	}
	h.setGroup(group.ConfigureGroup{Group: rr.ResourceName, Set: set, Delete: deleted, DryRun: dryRun}, answer)
}

func (h *Handlers) setGroup(c group.ConfigureGroup, answer func(perr.Code, string)) {
	shell.Ask(h.Cluster.ToGroups(group.Shard(c.Group)), c, func(done group.Configured, failed *shell.Failed) {
		if failed == nil {
			answer(done.Code, done.Text)
			return
		}
		answer(perr.CoordinatorNotAvailable, "the coordinator of group "+c.Group+" is not available; try again")
	})
}

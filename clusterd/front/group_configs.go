package front

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

// Settings of single groups (resource type 32). Any broker may be asked.

// groupSettings says what the settings of a group mean.
var groupSettings = map[string]string{
	group.HeartbeatSetting: "Heartbeat interval for members that use the consumer protocol.",
	group.SessionSetting:   "Session timeout for members that use the consumer protocol.",
}

// withGroups asks for the settings of the groups among the resources, and then calls f, which may run on a shard's
// goroutine. A group whose shard failed is not in the map.
func (f *Front) withGroups(from Client, resources []kmsg.DescribeConfigsRequestResource, answer func(map[string]group.Configured)) {
	var names []string
	for _, rr := range resources {
		if rr.ResourceType == kmsg.ConfigResourceTypeGroupConfig && rr.ResourceName != "" && f.sees(from, access.DescribeConfigs, access.Group, rr.ResourceName) {
			names = append(names, rr.ResourceName)
		}
	}
	var mu sync.Mutex
	found := map[string]group.Configured{}
	done := countdown(len(names), func() { answer(found) })
	for _, name := range names {
		shell.Ask(f.cluster.ToGroups(group.Shard(name)), group.DescribeConfig{Group: name}, func(c group.Configured, failed *shell.Failed) {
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
		s := setting{Setting: controller.Setting{Name: key, Type: controller.Int, Meaning: groupSettings[key]}}
		if own, given := c.Settings[key]; given {
			s.synonyms = append(s.synonyms, synonym{value: own, source: kmsg.ConfigSourceGroupConfig})
		}
		s.synonyms = append(s.synonyms, synonym{value: c.Defaults[key], source: kmsg.ConfigSourceDefaultConfig})
		s.settle()
		list = append(list, s)
	}
	return list, perr.None, ""
}

func (f *Front) alterGroup(rr *kmsg.IncrementalAlterConfigsRequestResource, dryRun bool, answer func(perr.Code, string)) {
	set, deleted, why := altered(nil, rr.Configs)
	switch {
	case rr.ResourceName == "":
		answer(perr.InvalidRequest, "the group id is empty")
		return
	case why != "":
		answer(perr.InvalidConfig, "group "+rr.ResourceName+": "+why)
		return
	}
	f.setGroup(group.ConfigureGroup{Group: rr.ResourceName, Set: set, Delete: deleted, DryRun: dryRun}, answer)
}

func (f *Front) setGroup(c group.ConfigureGroup, answer func(perr.Code, string)) {
	shell.Ask(f.cluster.ToGroups(group.Shard(c.Group)), c, func(done group.Configured, failed *shell.Failed) {
		if failed == nil {
			answer(done.Code, done.Text)
			return
		}
		answer(perr.CoordinatorNotAvailable, "the coordinator of group "+c.Group+" is not available; try again")
	})
}

package controlapi

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/properties"
)

type describedMirror = messages.DescribeClusterMirrorsResponseMirror

// filterSettings keep groups and topic settings apart at two sites, so a mirror in the other direction needs them too.
var filterSettings = []string{groupsInclude, "groups.exclude", "topic.properties.exclude"}

func mirrorFilters(config map[string]string) (filters []messages.DescribeClusterMirrorsResponseFilter) {
	for _, name := range filterSettings {
		if value, given := properties.MirrorSetting(config, name); given {
			filters = append(filters, messages.DescribeClusterMirrorsResponseFilter{Name: name, Value: value})
		}
	}
	return filters
}

// withFilters adds the filters that config does not set. They come from another cluster, so any other setting is ignored.
func withFilters(config map[string]string, filters []messages.DescribeClusterMirrorsResponseFilter) (_ map[string]string, added []string) {
	config = maps.Clone(config)
	for _, filter := range filters {
		if _, given := properties.MirrorSetting(config, filter.Name); !given && slices.Contains(filterSettings, filter.Name) && reverseInheritsSettings {
			config[filter.Name], added = filter.Value, append(added, fmt.Sprintf("%s=%.200s", filter.Name, filter.Value))
		}
	}
	return config, added
}

// inheritFilters completes the settings of an unused mirror that is about to reverse one of the source's mirrors. It
// covers a reverse mirror that is made by hand or by an older clusterctl. note says what was inherited.
func (h *Handlers) inheritFilters(ctx context.Context, call *Call, d mirror.Description, topics []mirror.StartTopic, remote []describedMirror) (note string, _ perr.Code, why string) {
	reversed := map[core.TopicID]bool{}
	for _, t := range topics {
		reversed[t.Source.ID] = t.History != nil
	}
	at := slices.IndexFunc(remote, func(m describedMirror) bool {
		return m.SourceClusterId == string(h.Cluster.ID()) && slices.ContainsFunc(m.Topics, func(t messages.DescribeClusterMirrorsResponseTopic) bool {
			return reversed[t.TopicId] && t.Phase == mirror.Stopped.String()
		})
	})
	if at < 0 || len(d.Topics) > 0 {
		return "", perr.None, ""
	}
	config, inherited := withFilters(d.Config, remote[at].Filters)
	if len(inherited) == 0 {
		return "", perr.None, ""
	}
	note = fmt.Sprintf("mirror %s inherits %s from mirror %s of cluster %s", d.Mirror, strings.Join(inherited, " and "), remote[at].MirrorName, d.SourceCluster)
	if code, why := call.authorizeMirrorConfig(h.Cluster.Newest(), d, config); code != perr.None {
		return "", code, fmt.Sprintf("%s unless it has its own (--alter --mirror-config): %s", note, why)
	}
	answer, err := shell.Call(ctx, h.Env, h.Cluster.ToMirror(d.Mirror), mirror.ConfigureMirror{Config: config})
	if err != nil {
		return "", perr.RequestTimedOut, fmt.Sprintf("configure mirror %s: %v", d.Mirror, err)
	}
	return note, answer.Code, answer.Text
}

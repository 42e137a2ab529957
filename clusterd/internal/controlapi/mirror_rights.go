package controlapi

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/perr"
	"lockstep/protocol/properties"
	"lockstep/protocol/wire"
)

// A mirror writes with the broker's own authority, from a source that its operator chose. So whoever extends what it
// writes, or changes where it reads, needs the permissions to make those writes directly. The functions named missing…
// return a message about the first permission that the client lacks, or "".

const groupsInclude = "groups.include"

func (call *Call) missingOn(t access.ResourceType, spans []pattern.Span, ops ...access.Operation) string {
	asker := call.Asker()
	for _, op := range ops {
		if op == access.Create && call.SeesCluster(access.Create) {
			continue // as in CreateTopics
		}
		for _, span := range spans {
			switch {
			case !span.Prefix && !asker.May(op, t, span.Text):
				return call.Denial(op, t, span.Text)
			case span.Prefix && !asker.MayAllWithPrefix(op, t, span.Text):
				return call.Denial(op, t, span.Text+"* (every such name, with no DENY)")
			}
		}
	}
	return ""
}

func (call *Call) missingOnTopic(name string, ops ...access.Operation) string {
	return call.missingOn(access.Topic, []pattern.Span{{Text: name}}, ops...)
}

// missingForPatterns covers every name that the patterns can match, because they also start topics that appear later.
func (call *Call) missingForPatterns(patterns ...string) string {
	for _, text := range patterns {
		if why := call.missingOn(access.Topic, pattern.Cover(text), access.Create, access.Write); why != "" {
			return fmt.Sprintf("to mirror %.100q, %s", text, why)
		}
	}
	return ""
}

// authorizePatterns checks patterns that are being added. Where the client has rights on a name such as orders.eu but
// not on all that it matches as a pattern, it is replaced by a pattern for that name alone.
func (call *Call) authorizePatterns(patterns []string) (allowed []string, why string) {
	for _, text := range patterns {
		if why = call.missingForPatterns(text); why != "" {
			if !wire.LegalName(text) || call.missingOnTopic(text, access.Create, access.Write) != "" {
				return nil, why
			}
			text = regexp.QuoteMeta(text)
		}
		allowed = append(allowed, text)
	}
	return allowed, ""
}

// missingToDrop checks the removal of patterns that keep topics out of a mirror.
func (call *Call) missingToDrop(d mirror.Description, drop []string) string {
	limits := append(d.Patterns.Patterns(pattern.Skip), d.Patterns.Exclude...)
	return call.missingForPatterns(slices.DeleteFunc(limits, func(text string) bool { return !slices.Contains(drop, text) })...)
}

// missingToStart also looks the topic up by id: a source may give the id of any local topic a harmless name. Starting
// over a local topic truncates it and replaces its settings.
func (h *Handlers) missingToStart(call *Call, t mirror.SourceTopic) string {
	why := call.missingOnTopic(t.Name, access.Create, access.Write)
	img := h.Cluster.Newest()
	m, mirrored := img.Mirrors[t.ID]
	if local, exists := img.Topic(t.ID); exists && why == "" && (!mirrored || m.State == image.MirrorStopped) {
		why = call.missingOnTopic(local.Name, access.Write, access.Delete, access.AlterConfigs)
	}
	return why
}

func (call *Call) missingForGroups(config map[string]string) string {
	include, given := properties.MirrorSetting(config, groupsInclude)
	if !given {
		include = ".*"
	}
	for _, text := range pattern.SplitAtCommas(include) {
		if why := call.missingOn(access.Group, pattern.Cover(text), access.Read); why != "" {
			return fmt.Sprintf("the mirror commits offsets for %s=%.100s; narrow that setting, or else %s", groupsInclude, include, why)
		}
	}
	return ""
}

// defaultGroupSync turns offset sync off for a creator who named no groups and may not commit for all of them.
func (call *Call) defaultGroupSync(config map[string]string) {
	if _, given := properties.MirrorSetting(config, groupsInclude); !given && call.missingForGroups(config) != "" {
		config[groupsInclude] = ""
	}
}

// authorizeMirrorConfig checks the settings of a new mirror, for which d is zero, or a change to those of d.
func (call *Call) authorizeMirrorConfig(img *image.Image, d mirror.Description, config map[string]string) (perr.Code, string) {
	if code, why := call.checkMetadataSync(img, d.Config, config); code != perr.None {
		return code, why
	}
	changed := func(prefixes ...string) bool {
		return !maps.Equal(settingsWithPrefix(d.Config, prefixes), settingsWithPrefix(config, prefixes))
	}
	redirected := changed(bootstrapServers, "security.", "ssl.", "sasl.", "lockstep.nats.")
	if setting := properties.ReadsSecret(config); redirected && setting != "" && !call.MayCluster(access.AlterConfigs) {
		return perr.ClusterAuthorizationFailed, fmt.Sprintf("%s uses a secret of this cluster (--mirror-secrets); to choose where it is sent, %s",
			setting, call.ClusterDenial(access.AlterConfigs))
	}
	if why := call.missingForGroups(config); why != "" && (redirected || changed("groups.")) {
		return perr.GroupAuthorizationFailed, why
	}
	if config[mirror.DeletedRetentionSetting] != "" && changed(mirror.DeletedRetentionSetting) && !call.SeesCluster(access.Delete) {
		if why := call.missingOn(access.Topic, []pattern.Span{{Prefix: true}}, access.Delete); why != "" {
			return perr.TopicAuthorizationFailed, mirror.DeletedRetentionSetting + " deletes topics: " + why
		}
	}
	if redirected || changed("topic.properties.", "support.unclean.") {
		why := call.missingForPatterns(d.Patterns.Patterns(pattern.Async, pattern.Sync)...)
		for _, t := range d.Topics {
			if t.Phase != mirror.Stopped {
				why = cmp.Or(why, call.missingOnTopic(t.Name, access.Create, access.Write))
			}
		}
		if why != "" {
			return perr.TopicAuthorizationFailed, "this change decides what is written to the mirror's topics: " + why
		}
	}
	return perr.None, ""
}

// settingsWithPrefix also finds settings under their older names, which start with "mirror.".
func settingsWithPrefix(config map[string]string, prefixes []string) map[string]string {
	picked := map[string]string{}
	for key, value := range config {
		if slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(strings.TrimPrefix(key, "mirror."), p) }) {
			picked[key] = value
		}
	}
	return picked
}

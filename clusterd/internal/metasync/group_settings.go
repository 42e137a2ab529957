package metasync

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// Few groups have settings of their own, so the feed sends all of them whenever one changes. They have no versions, so two
// sites that mirror each other's topics do not copy them: they could exchange them for ever.

type groupSettingsList = messages.FetchMirrorMetadataResponseGroupSettings

const groupSettingsDenied = "to copy its settings, the mirror's principal needs DESCRIBE_CONFIGS on the group at the source"

// groupSettingsSync holds the source's last list.
type groupSettingsSync struct {
	source   *groupSettingsList
	stored   bool
	standby  bool              // at the last attempt
	tookOver bool              // at that attempt, this site wrote topics that it had taken over
	skipped  map[string]string // reasons by group
}

// configuredGroups returns the settings of each group of this cluster that has any.
func (s *Service) configuredGroups(ctx context.Context) (map[string]map[string]string, error) {
	replies, err := askShards[group.ConfiguredListed](ctx, s, &[group.Shards][]string{}, true, func(int32, []string) group.ListConfigured {
		return group.ListConfigured{}
	})
	all := map[string]map[string]string{}
	for _, reply := range replies {
		maps.Copy(all, reply.Settings)
	}
	return all, err
}

func listGroupSettings(configured map[string]map[string]string, asker access.Asker) *groupSettingsList {
	list := &groupSettingsList{}
	for _, name := range slices.Sorted(maps.Keys(configured)) {
		g := messages.FetchMirrorMetadataResponseConfiguredGroup{GroupId: name}
		switch {
		case asker.May(access.DescribeConfigs, access.Group, name):
			for _, key := range slices.Sorted(maps.Keys(configured[name])) {
				g.Settings = append(g.Settings, messages.FetchMirrorMetadataResponseGroupSetting{Name: key, Value: configured[name][key]})
			}
		case !asker.May(access.Describe, access.Group, name):
			list.Partial = true
			continue
		}
		list.Groups = append(list.Groups, g)
	}
	return list
}

// copiesGroupSettings is false for a source of an older release, which sends no list.
func (r *runner) copiesGroupSettings() bool {
	return r.groupSettings.source != nil && r.config.enabled(taskOffsets) && r.active()
}

// syncGroupSettings acts only on a fresh read, because the list may date from before this site last took the writes.
func (r *runner) syncGroupSettings(ctx context.Context, justRead bool) error {
	state := &r.groupSettings
	if err := cmp.Or(r.handGroupsOn(ctx), r.noteTakeover(ctx)); err != nil {
		return err
	}
	if !r.copiesGroupSettings() {
		state.stored, state.skipped = false, nil
		return nil
	}
	if !justRead || state.stored && state.standby && (!state.tookOver || r.writesAfterTakeover()) {
		return nil
	}
	state.tookOver = r.writesAfterTakeover()
	standby, writer := r.pairRole()
	if state.standby = standby || r.name == r.WitnessedMirror && !writer; !state.standby {
		state.stored, state.skipped = true, nil
		return nil
	}
	state.stored = false
	local, err := r.configuredGroups(ctx)
	if err != nil {
		return err
	}
	wanted, skipped := r.wantedGroupSettings(r.Cluster.Newest(), local), map[string]string{}
	// The names are stored first, so that a deletion is followed after a crash too.
	if err := r.saveCopiedGroups(ctx, wanted); err != nil {
		return err
	}
	for name, set := range shell.Entries(r.env, wanted) {
		switch {
		case set != nil && len(set) == 0:
			skipped[name] = groupSettingsDenied
		case !maps.Equal(set, local[name]):
			reply, err := shell.Call(ctx, r.env, r.Cluster.ToGroups(group.Shard(name)), group.ConfigureGroup{Group: name, Set: set, Delete: group.GroupSettings, Copied: true})
			if err != nil {
				return err
			}
			if reply.Code != perr.None {
				skipped[name] = reply.Text
			}
		}
	}
	maps.DeleteFunc(wanted, func(_ string, set map[string]string) bool { return set == nil })
	err = r.saveCopiedGroups(ctx, wanted)
	if key := handedOnKey(r.mirror.SourceCluster); err == nil && len(r.store.get(key).Names) > 0 {
		err = r.store.update(ctx, edits{key: func(c *checkpoint) { c.Names = nil }})
	}
	state.stored, state.skipped = err == nil, skipped
	return err
}

// handGroupsOn lets a later mirror of the source's successor follow the deletion of settings that this one has copied.
func (r *runner) handGroupsOn(ctx context.Context) error {
	names, changes := r.store.get(namesKey(r.name, taskOffsets)).Names, edits{}
	if len(names) == 0 {
		return nil
	}
	for _, t := range r.mirror.Topics {
		if t.Successor == "" || t.Phase == mirror.Stopped {
			continue
		}
		if key := handedOnKey(t.Successor); !slices.Equal(r.store.get(key).Names, names) {
			changes[key] = func(c *checkpoint) { c.Names = names }
		}
	}
	return r.store.update(ctx, changes)
}

// noteTakeover lets a later mirror of the same source know that this site's own settings were made for the pair. The
// topics and the mirror that would show it may be deleted by then.
func (r *runner) noteTakeover(ctx context.Context) error {
	key := handedOnKey(r.mirror.SourceCluster)
	tookOver := func(t mirror.TopicDescription) bool { return t.Phase == mirror.Stopped && t.Verb != mirror.VerbStop }
	if r.store.get(key).TookOver || len(r.mirror.Patterns.Deleted) == 0 && !slices.ContainsFunc(r.mirror.Topics, tookOver) {
		return nil
	}
	return r.store.update(ctx, edits{key: func(c *checkpoint) { c.TookOver = true }})
}

func (r *runner) saveCopiedGroups(ctx context.Context, groups map[string]map[string]string) error {
	key, names := namesKey(r.name, taskOffsets), slices.Sorted(maps.Keys(groups))
	if slices.Equal(names, r.store.get(key).Names) {
		return nil
	}
	return r.store.update(ctx, edits{key: func(c *checkpoint) { c.Names = names }})
}

// wantedGroupSettings has nil for a group that is to lose its settings, and an empty map for one that the source hides.
// A destination that has never been the writer and has no witness keeps those that it made for itself.
func (r *runner) wantedGroupSettings(img *image.Image, local map[string]map[string]string) map[string]map[string]string {
	wanted, source := map[string]map[string]string{}, r.groupSettings.source
	paired := r.name == r.WitnessedMirror || slices.ContainsFunc(r.mirror.Topics, mirror.TopicDescription.Rejoined) ||
		r.store.get(handedOnKey(r.mirror.SourceCluster)).TookOver ||
		slices.ContainsFunc(img.Patterns, func(p image.MirrorPatterns) bool { return p.Key.Cluster == r.mirror.SourceCluster })
	copied := slices.Concat(r.store.get(namesKey(r.name, taskOffsets)).Names, r.store.get(handedOnKey(r.mirror.SourceCluster)).Names)
	slices.Sort(copied)
	foreign := r.groupsOfOtherSources(img)
	for name, own := range local {
		switch _, shared := slices.BinarySearch(copied, name); {
		case !paired && !shared, foreign[name]:
		case source.Partial, r.groupSettings.tookOver: // an ACL may hide the group, or it may read this site's topics
			wanted[name] = own
		default:
			wanted[name] = nil
		}
	}
	for _, g := range source.Groups {
		wanted[g.GroupId] = map[string]string{}
		for _, setting := range g.Settings {
			wanted[g.GroupId][setting.Name] = setting.Value
		}
	}
	maps.DeleteFunc(wanted, func(name string, _ map[string]string) bool { return !r.config.followsGroup(name) })
	return wanted
}

// groupsOfOtherSources names the groups whose settings come from the source of another mirror, while this site
// still copies a topic of that mirror or writes one that it has taken over.
func (r *runner) groupsOfOtherSources(img *image.Image) map[string]bool {
	groups, seen := map[string]bool{}, map[core.MirrorName]bool{r.name: true}
	for id, m := range img.Mirrors {
		if seen[m.Mirror] || m.Deleted || !img.IsCopy(id) && !writesByTakeover(img, id) {
			continue
		}
		seen[m.Mirror] = true
		for _, name := range r.store.get(namesKey(m.Mirror, taskOffsets)).Names {
			groups[name] = true
		}
	}
	return groups
}

// skippedGroups gives the reason for each group whose offsets or settings are not copied.
func (r *runner) skippedGroups() map[string]string {
	if len(r.groupSettings.skipped) == 0 {
		return r.offsets.skipped
	}
	all := maps.Clone(r.groupSettings.skipped)
	maps.Copy(all, r.offsets.skipped)
	return all
}

package metasync

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
)

// kindMembers is the one kind of difference that is not named after a task.
const kindMembers = "group_members"

// comparison collects what this cluster would not have as a mirror's source has it if the writes moved here now.
type comparison struct {
	*runner
	asker       access.Asker
	here, there core.ClusterID
	found       map[task]map[string]string // texts by name; the empty name stands for all
}

// Compare reads the source once more, and fills resp with the differences that the mirror does not remove.
func (s *Service) Compare(ctx context.Context, name core.MirrorName, asker access.Asker, resp *report) error {
	if err := s.awaitStart(ctx); err != nil {
		return err
	}
	r := s.runner(name)
	if err := r.awaitRead(ctx); err != nil {
		return err
	}
	r.env.Lock(&r.mu)
	defer r.mu.Unlock()
	if r.last == nil {
		return fmt.Errorf("mirror %s has not read its source yet", name)
	}
	groups, err := r.exportGroups(ctx, nil)
	if err != nil {
		return err
	}
	local, err := call(ctx, r.env, r.Cluster.ToController(), controller.ExportPolicies{})
	if err != nil {
		return err
	}
	c := comparison{runner: r, asker: asker, here: r.Cluster.ID(), there: r.mirror.SourceCluster, found: map[task]map[string]string{}}
	c.compareGroups(groups)
	c.compareSettings()
	for _, t := range []task{taskACLs, taskQuotas, taskUsers} {
		c.comparePolicies(t, local.Policies)
	}
	resp.Compared, resp.Differences = true, c.list()
	return nil
}

// awaitRead returns once a read that began after the call has been stored.
func (r *runner) awaitRead(ctx context.Context) error {
	for asked := r.env.Now(); ; {
		if err := r.catchUp(ctx); err != nil {
			return err
		}
		r.env.Lock(&r.mu)
		done, err := r.readSince(asked) || !r.active(), r.readErr
		if !done && err == nil {
			r.nextRead = asked
		}
		r.mu.Unlock()
		if done || err != nil {
			return err
		}
		if r.env.WaitFor(tick/20, ctx.Done()) != shell.TimedOut {
			return ctx.Err()
		}
	}
}

// add keeps the first text for a name.
func (c comparison) add(kind task, name, text string) {
	if c.found[kind] == nil {
		c.found[kind] = map[string]string{}
	}
	c.found[kind][name] = cmp.Or(c.found[kind][name], text)
}

func (c comparison) list() (list []messages.DescribeMirrorMetadataResponseDifference) {
	for _, kind := range slices.Sorted(maps.Keys(c.found)) {
		names := slices.Sorted(maps.Keys(c.found[kind]))
		for _, name := range names[:min(len(names), maxSkipsListed)] {
			list = append(list, messages.DescribeMirrorMetadataResponseDifference{Kind: string(kind), Name: name, Text: c.found[kind][name]})
		}
		if more := len(names) - maxSkipsListed; more > 0 {
			list = append(list, messages.DescribeMirrorMetadataResponseDifference{Kind: string(kind), Text: fmt.Sprintf("%d more differ", more)})
		}
	}
	return list
}

// compareGroups leaves out the groups that the mirror excludes, and offsets that the final copy will move forward.
func (c comparison) compareGroups(local []group.ExportedGroup) {
	if !c.config.enabled(taskOffsets) {
		return
	}
	if err := cmp.Or(c.last.errs[taskOffsets], c.errs[taskOffsets]); err != nil {
		c.add(taskOffsets, "", "not compared: "+err.Error())
		return
	}
	for _, item := range slices.Sorted(maps.Keys(c.last.notes[taskOffsets])) {
		c.add(taskOffsets, "", fmt.Sprintf("%s is not copied: %s", item, c.last.notes[taskOffsets][item]))
	}
	add := func(kind task, name, text string) {
		if !c.asker.May(access.Describe, access.Group, name) {
			name, text = "", "some groups that you may not describe differ"
		}
		c.add(kind, name, text)
	}
	for name, reason := range c.offsets.skipped {
		if reason == c.source.groups[name].problem || reason == skipReasons[group.SkippedShardFull] {
			add(taskOffsets, name, "not copied: "+reason)
		}
	}
	img := c.Cluster.Newest()
	for _, g := range local {
		for _, o := range g.Offsets {
			if t := c.topics[o.Topic]; t == nil || !t.follows() || !belongsToTopic(img, o) || !c.config.followsGroup(g.Group) {
				continue
			}
			at := fmt.Sprintf("offset %d in partition %d of topic %q", o.Offset, o.Partition, o.Topic)
			switch source, exists := c.source.groups[g.Group].offsets[topicPartition{o.Topic, o.Partition}]; {
			case !exists:
				add(taskOffsets, g.Group, fmt.Sprintf("only cluster %s has its %s: if it was deleted at cluster %s, delete it at cluster %[1]s too", c.here, at, c.there))
			case o.Offset > source.offset:
				add(taskOffsets, g.Group, fmt.Sprintf("it committed %s at cluster %s, and cluster %s has %d: to rewind it, stop its consumers and reset it at cluster %[2]s", at, c.here, c.there, source.offset))
			case g.HasMembers:
				add(kindMembers, g.Group, fmt.Sprintf("it has members at cluster %s: one that is running keeps its own position, and new consumers wait for the session of a dead one to expire", c.here))
			}
		}
	}
}

// compareSettings leaves out what differs only in the brokers' defaults.
func (c comparison) compareSettings() {
	img := c.Cluster.Newest()
	for name, t := range c.topics {
		source, known := c.sourceOf(t)
		if !t.follows() || img.Topics[t.Topic] == nil {
			continue
		}
		if !known || source.settings == nil || !c.asker.May(access.DescribeConfigs, access.Topic, name) {
			c.add(taskSettings, name, "not compared: "+cmp.Or(t.skipped[""], "you need DESCRIBE_CONFIGS on the topic"))
			continue
		}
		local := c.localSettings(img, img.Topics[t.Topic])
		for _, d := range differences(source.settings, local) {
			if source.settings[d.name].Override || local[d.name].Override {
				c.add(taskSettings, name+" "+d.name, fmt.Sprintf("it is %.80q at cluster %s and %.80q at cluster %s, and the mirror does not copy it: set it there if it should follow", d.source, c.there, d.local, c.here))
			}
		}
	}
}

// comparePolicies also covers what the mirror does not copy, because that is kept alike by hand.
func (c comparison) comparePolicies(t task, all []controller.Policy) {
	op := access.Describe
	if t == taskQuotas {
		op = access.DescribeConfigs
	}
	switch {
	case !c.asker.May(op, access.Cluster, access.ClusterName):
		c.add(t, "", fmt.Sprintf("not compared: you may not describe them at cluster %s", c.here))
		return
	case c.last.policies[t] == nil:
		c.add(t, "", fmt.Sprintf("not compared: cluster %s does not show them to the mirror's principal", c.there))
		return
	}
	source, local := c.source.policies[t], policySet{}
	for _, p := range all {
		if p.Key.Kind == policyKinds[t] && p.Exists {
			local[p.Key] = p
		}
	}
	hasKeys := c.config.enabled(taskUsers) && c.last.errs[taskUsers] == nil
	for key, theirs := range source {
		switch ours := local[key]; {
		case key.ACL.Pattern.Type == access.ClusterMirror:
		case !ours.Exists:
			c.add(t, policyName(key), fmt.Sprintf("only cluster %s has it: create it at cluster %s if it is needed there", c.there, c.here))
		case !maps.Equal(ours.Limits, theirs.Limits), hasKeys && !ours.Credential.Equal(theirs.Credential):
			c.add(t, policyName(key), fmt.Sprintf("it differs: if it was changed at cluster %s, change it at cluster %s too", c.there, c.here))
		case t == taskUsers && !hasKeys && len(theirs.Path) == 0:
			c.add(t, "", fmt.Sprintf("passwords are not compared: if one was changed at cluster %s, change it at cluster %s too", c.there, c.here))
		}
	}
	for key := range local {
		if !source[key].Exists && key.ACL.Pattern.Type != access.ClusterMirror {
			c.add(t, policyName(key), fmt.Sprintf("only cluster %s has it: if it was deleted at cluster %s, delete it at cluster %[1]s too", c.here, c.there))
		}
	}
}

package metasync

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
)

type groupRow = messages.DescribeMirrorMetadataResponseGroup

// preview adds what applications would meet if the mirror's topics became writable now. It uses local state only.
func (r *runner) preview(ctx context.Context, asker access.Asker, resp *report) error {
	for _, name := range slices.Sorted(maps.Keys(r.topics)) {
		if t := r.topics[name]; t.Phase != mirror.Stopped {
			r.previewTopic(t, resp)
		}
	}
	for _, t := range tasks {
		switch s := r.status(t); {
		case s.state == stateOK || s.state == stateOff:
		case s.LastSuccess.IsZero():
			resp.Unknown = append(resp.Unknown, fmt.Sprintf("the source's %s: never synced", t))
		default:
			resp.Unknown = append(resp.Unknown, fmt.Sprintf("changes to %s at the source after %s", t, s.LastSuccess.UTC().Format(time.RFC3339)))
		}
	}
	if r.last != nil {
		for item, reason := range r.last.notes[taskOffsets] {
			resp.Unknown = append(resp.Unknown, item+": "+reason)
		}
	}
	r.previewUnprotected(asker, resp)
	r.previewPrincipals(asker, resp)
	return cmp.Or(r.previewTransactions(ctx, asker, resp), r.previewGroups(ctx, asker, resp))
}

func (r *runner) previewTopic(t *mirroredTopic, resp *report) {
	if r.store.get(topicKey(t.Topic)).Settings == nil {
		resp.Unknown = append(resp.Unknown, "the settings of topic "+t.Name+" at the source: never read")
	}
	local, exists := r.Cluster.Newest().Topic(t.Topic)
	if !exists {
		return
	}
	for index := range int32(len(local.Partitions)) {
		if _, led := r.leaderView(core.PartitionID{Topic: t.Topic, Index: index}); !led {
			resp.Unknown = append(resp.Unknown, fmt.Sprintf("open transactions of %s-%d: it has no leader here", t.Name, index))
		}
	}
}

func (r *runner) previewGroups(ctx context.Context, asker access.Asker, resp *report) error {
	local, err := r.exportGroups(ctx, nil)
	if err != nil {
		return err
	}
	type key struct {
		group string
		topicPartition
	}
	rows := map[key]*groupRow{}
	row := func(k key) *groupRow {
		if rows[k] == nil {
			rows[k] = &groupRow{Group: k.group, Topic: k.topic, Partition: k.partition, Offset: -1, SourceOffset: -1, RereadAtLeast: -1, RereadAtMost: -1, Note: r.offsets.skipped[k.group]}
		}
		return rows[k]
	}
	img := r.Cluster.Newest()
	for _, g := range local {
		for _, o := range g.Offsets {
			if belongsToTopic(img, o) {
				row(key{g.Group, topicPartition{o.Topic, o.Partition}}).Offset = int64(o.Offset)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.source.groups)) {
		g := r.source.groups[name]
		if g.problem != "" && asker.May(access.Describe, access.Group, name) {
			resp.Unknown = append(resp.Unknown, fmt.Sprintf("the offsets of group %s at the source: %s", name, g.problem))
		}
		for at, c := range g.offsets {
			row(key{name, at}).SourceOffset = int64(c.offset)
		}
	}
	for _, row := range rows {
		t := r.topics[row.Topic]
		if t == nil || t.Phase == mirror.Stopped || !asker.May(access.Describe, access.Group, row.Group) {
			continue
		}
		if row.Offset < 0 {
			row.Note = strings.TrimSuffix("no offset here, so auto.offset.reset applies: "+row.Note, ": ")
		} else if view, led := r.leaderView(core.PartitionID{Topic: t.Topic, Index: row.Partition}); led {
			// The group may have consumed anything up to the end of the copy without its commit being seen.
			row.RereadAtMost = max(0, int64(view.LEO)-row.Offset)
			row.RereadAtLeast = min(row.RereadAtMost, max(0, row.SourceOffset-row.Offset))
		}
		resp.Groups = append(resp.Groups, *row)
	}
	slices.SortFunc(resp.Groups, func(a, b groupRow) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return nil
}

// CopyAtSource is the reason for a topic that does not exist here, and whose writes the source does not take.
const CopyAtSource = "not mirrored: it does not exist here, and is only a copy at the source"

func (r *runner) previewUnprotected(asker access.Asker, resp *report) {
	img, saved := r.Cluster.Newest(), r.store.get(namesKey(r.name, taskSettings))
	if !saved.Listed {
		resp.Unknown = append(resp.Unknown, "which other topics the source has: it never listed them")
	}
	for _, name := range saved.Names {
		id, exists := img.Names[name]
		var reason string
		switch t := r.topics[name]; {
		case !asker.May(access.Describe, access.Topic, name), t == nil && core.IsOldCopy(name):
		case t == nil && !exists && r.source.topics[name].isCopy:
			reason = CopyAtSource
		case t == nil && !exists:
			reason = "not mirrored: it does not exist here"
		case t == nil && !img.IsCopy(id) && r.source.topics[name].id != id:
			reason = "not mirrored: the topic of this name here is not a copy of it"
		case t == nil && img.Mirrors[id].Deleted && !r.source.topics[name].id.IsZero() && r.source.topics[name].id != id:
			reason = "not mirrored: the topic of this name here is the copy of a deleted one"
			if r.source.topics[name].isCopy {
				reason = CopyAtSource
			}
		case t == nil, t.stopping(): // another mirror copies it, or this cluster takes its writes
		case t.Paused:
			reason = "paused: records written since are missing"
		case t.Phase != mirror.Sync:
			reason = t.Phase.String() + ": acknowledged records may be missing"
		}
		if reason != "" {
			resp.UnprotectedTopics = append(resp.UnprotectedTopics, messages.DescribeMirrorMetadataResponseUnprotectedTopic{Topic: name, Reason: reason})
		}
	}
}

// sourceNames lists the source's topics, or the principals of its ACLs or SCRAM users.
func (r *runner) sourceNames(t task) []string {
	if t == taskSettings {
		return slices.Sorted(maps.Keys(r.source.topics))
	}
	names := map[string]bool{}
	for key := range r.source.policies[t] {
		if t == taskUsers {
			names[string(access.UserNamed(key.User.User))] = true
		} else if key.ACL.Permission == access.Allow && key.ACL.Principal != access.Everybody {
			names[string(key.ACL.Principal)] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

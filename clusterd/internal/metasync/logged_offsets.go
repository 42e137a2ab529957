package metasync

import (
	"context"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/group"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/transaction"
	"lockstep/protocol/records"
)

// withoutForeignOffsets drops the offsets that may refer to other records than this site has. A log that went on following
// the source can have those for a topic that stopped matching it. One that stopped matching too has only earlier commits, and
// so has any log if the witness shows that the source acknowledged nothing alone (X16).
func withoutForeignOffsets(logs []transaction.Log, opening map[core.TopicID]*mirroredTopic) []transaction.Log {
	foreign := func(o records.TransactionNoteOffset) bool {
		t := opening[o.TopicId]
		return t != nil && t.foreign && (!t.trusted() || !offsetsOutliveRestoredSource)
	}
	logs = slices.Clone(logs)
	for i, log := range logs {
		if t := opening[log.Partition.Topic]; t != nil && t.foreign && offsetsOutliveRestoredSource {
			continue
		}
		logs[i].Notes = withoutOffsets(log.Notes, foreign)
	}
	return logs
}

// withoutAbandonedOffsets drops, in place, the offsets of a topic from the logs that kept this site's records when it became
// a copy. They belong to a history that the source's has replaced (X16).
func (r *runner) withoutAbandonedOffsets(logs []transaction.Log) []transaction.Log {
	for i, log := range logs {
		if since, own := r.ownHistorySince(log.Partition); own {
			logs[i].Notes = withoutOffsets(log.Notes, func(o loggedOffset) bool { return since < r.store.get(topicKey(o.TopicId)).RejoinedAt })
		}
	}
	return logs
}

// ownHistorySince returns from when a log has what this site wrote, in Unix ms. It is 0 if that is from an earlier time as the writer.
func (r *runner) ownHistorySince(p transaction.PartitionRecord) (since int64, own bool) {
	saved := r.store.get(topicKey(p.Topic))
	if t := r.topics[p.Name]; saved.KeptOwnTail || t != nil && t.Topic == p.Topic && r.awaitsRejoin(t, p.Partition) {
		return 0, true
	}
	return saved.OpenedAt, saved.OpenedAt != 0 && !r.Cluster.Newest().IsCopy(p.Topic)
}

// keepsOwnTail reports whether a topic that was writable here has a log that was not cut to match its source since.
func (r *runner) keepsOwnTail(t *mirroredTopic) bool {
	for index := range t.Rejoins {
		if r.awaitsRejoin(t, index) {
			return true
		}
	}
	return false
}

func (r *runner) awaitsRejoin(t *mirroredTopic, index int32) bool {
	view, led := r.leaderView(core.PartitionID{Topic: t.Topic, Index: index})
	return led && t.PartitionAwaitsRejoin(index, view)
}

// dropOffsetsOfOtherSources removes the offsets from the logs that another mirror has copied from another cluster. After a
// split, that cluster has other records at those offsets of the opening topics (X16).
func (r *runner) dropOffsetsOfOtherSources(ctx context.Context, logs []transaction.Log) (dropped bool) {
	img, sameSource := r.Cluster.Newest(), map[core.MirrorName]bool{r.name: true}
	for i, log := range logs {
		name := img.Mirrors[log.Partition.Topic].Mirror
		if _, known := sameSource[name]; !known {
			// A mirror that does not respond must not hold up a failover. Without its offsets, a group at worst reads again.
			reply, err := call(ctx, r.env, r.Cluster.ToMirror(name), mirror.DescribeBriefly{})
			sameSource[name] = err == nil && reply.Mirror.SourceCluster == r.mirror.SourceCluster
		}
		if !sameSource[name] {
			logs[i].Notes, dropped = withoutOffsets(log.Notes, func(loggedOffset) bool { return true }), true
		}
	}
	return dropped
}

func withoutOffsets(notes []partition.TxnNote, drop func(loggedOffset) bool) []partition.TxnNote {
	notes = slices.Clone(notes)
	for i := range notes {
		notes[i].Offsets = slices.DeleteFunc(slices.Clone(notes[i].Offsets), drop)
	}
	return notes
}

// loggedOffsets fits the offsets from commit markers to the opening topics, like those of the feed (X16).
func (r *runner) loggedOffsets(offsets []records.TransactionNoteOffset, opening map[core.TopicID]*mirroredTopic) (groups []group.SourceGroup) {
	for _, logged := range offsets {
		t := opening[logged.TopicId]
		if t == nil || !r.config.followsGroup(logged.Group) || r.feedIsFinal(t, logged.Group) || r.store.get(topicKey(t.Topic)).hasDeleted(logged) {
			continue
		}
		view, led := r.leaderView(core.PartitionID{Topic: t.Topic, Index: logged.Partition})
		if !led || !t.aligned(logged.Partition, view) {
			continue
		}
		o := group.SourceOffset{OffsetVersion: group.OffsetVersion{Revision: logged.Revision, Transactional: true},
			OffsetToCommit: group.OffsetToCommit{Topic: t.Name, TopicID: t.Topic, Partition: logged.Partition, Metadata: logged.Metadata}}
		o.Offset, o.LeaderEpoch = fitToCopy(commit{offset: core.Offset(logged.Offset), epoch: core.LeaderEpoch(logged.LeaderEpoch)}, view)
		if n := len(groups); n == 0 || groups[n-1].Group != logged.Group {
			groups = append(groups, group.SourceGroup{Group: logged.Group})
		}
		last := &groups[len(groups)-1]
		last.Offsets = append(last.Offsets, o)
	}
	return groups
}

// feedIsFinal reports whether the source has answered since the topic's log ended, and has no such offset of the group. The
// logs would then only bring back offsets that an operator has deleted. A source that hands over has all the offsets that
// count, whereas other topics here can hold some from a history of this topic that an operator has given up.
func (r *runner) feedIsFinal(t *mirroredTopic, name string) bool {
	_, known := r.sourceOf(t)
	if !known || !r.readSince(t.openingAt) || r.last.errs[taskOffsets] != nil || r.last.notes[taskOffsets] != nil {
		return false
	}
	g := r.source.groups[name]
	return g.problem == "" && !slices.Contains(g.unstable, t.Name) && (t.Verb == mirror.VerbSwitchover || g.offsets == nil || !g.mayUse(t.Name))
}

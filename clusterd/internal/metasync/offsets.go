package metasync

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/group"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
)

const (
	groupExcluded = "excluded by " + groupsInclude + " or " + groupsExclude
	shareGroup    = "clusterd has no share groups"
	copyBehind    = "the source's offset is beyond the end of the copy, so the group is held at that end"
	copyNotReady  = "a partition has no leader here or has not been compared with the source yet"
)

// copyPatience is how long an offset may wait for the copy before its group counts as skipped. Offsets and records
// travel separately, so in a healthy pair an offset is often first.
const copyPatience = 5 * time.Second

var skipReasons = map[group.SkipReason]string{
	group.SkippedLiveMembers: "the group has live members at this cluster",
	group.SkippedLocalCommit: "the group has committed a later offset at this cluster",
	group.SkippedShardFull:   "the group coordinator is full; raise lockstep.group.shard.max.bytes",
}

// offsetSync tracks which groups of the source still have to be stored here.
type offsetSync struct {
	all       bool
	dirty     map[string]bool
	retry     map[string]bool // stored in part
	retriedAt time.Time
	topics    map[string]bool                           // covered by the last pass
	since     map[string]int64                          // of those topics; see group.MirrorOffsets.FollowedSince
	stored    map[string]map[topicPartition]core.Offset // source offsets that the coordinator has accepted, by group
	skipped   map[string]string                         // reasons by group
	waiting   map[string]waitingOffsets                 // by group
	visible   []string                                  // groups of this cluster that the source does not hide, as of the last look-up
	missing   []string                                  // see update.missingGroups; until they count as deleted
	deletions deletionSearch
}

// waitingOffsets are what a group had at the source when it got ahead of the copy.
type waitingOffsets struct {
	since time.Time
	group sourceGroup
}

func newOffsetSync() offsetSync {
	return offsetSync{dirty: map[string]bool{}, retry: map[string]bool{}, stored: map[string]map[topicPartition]core.Offset{}, skipped: map[string]string{},
		waiting: map[string]waitingOffsets{}}
}

// forget makes the source's offsets of some topics replace those that were committed here before they became copies.
func (o *offsetSync) forget(topics map[string]bool) {
	if len(topics) == 0 {
		return
	}
	for _, offsets := range o.stored {
		maps.DeleteFunc(offsets, func(at topicPartition, _ core.Offset) bool { return topics[at.topic] })
	}
}

func (r *runner) syncOffsets(ctx context.Context) error {
	o := &r.offsets
	topics := o.topics
	if !r.quiet.on {
		if err := r.handOverGroups(ctx); err != nil {
			return err
		}
		topics, o.since = make(map[string]bool, len(r.topics)), make(map[string]int64, len(r.topics))
		mono, now := r.Cluster.Now().Mono, r.env.Now()
		for name, t := range r.topics {
			if _, known := r.sourceOf(t); known && t.follows() {
				topics[name], o.since[name] = true, mono-now.Sub(t.since).Nanoseconds()
			}
		}
		o.all = o.all || !maps.Equal(topics, o.topics)
	}
	if err := r.deleteMissingGroups(ctx); err != nil {
		return err
	}
	if err := r.noteDeletedOffsets(ctx); err != nil {
		return err
	}
	if o.all {
		clear(o.skipped)
		clear(o.retry)
		maps.DeleteFunc(o.stored, func(name string, _ map[topicPartition]core.Offset) bool { return r.source.groups[name].offsets == nil })
		maps.DeleteFunc(o.waiting, func(name string, _ waitingOffsets) bool { return r.source.groups[name].offsets == nil })
		for name := range r.source.groups {
			o.dirty[name] = true
		}
	} else if r.env.Since(o.retriedAt) >= retryInterval {
		o.retriedAt = r.env.Now()
		maps.Copy(o.dirty, o.retry)
	}
	cmd := group.MirrorOffsets{Topics: topics, FollowedSince: o.since, Complete: o.all && len(o.missing) == 0 && r.last.errs[taskOffsets] == nil}
	r.catchUpForConfirmation(ctx, cmd)
	skipped, err := r.storeOffsets(ctx, cmd, slices.Sorted(maps.Keys(o.dirty)))
	if err != nil {
		return err
	}
	// A deleted group is remembered until its offsets of every topic could be removed.
	partial := len(o.dirty) > 0 && !r.quiet.on && r.hasUnreadTopic()
	for name := range shell.Entries(r.env, o.dirty) {
		delete(o.skipped, name)
		delete(o.retry, name)
		g, reason := r.source.groups[name], skipped[name]
		waits := reason == copyBehind || reason == copyNotReady
		if !waits {
			delete(o.waiting, name)
		}
		if reason != "" && (!waits || r.waitedTooLong(name, cmd)) {
			o.skipped[name] = reason
		}
		if reason != "" && reason != groupExcluded && g.problem == "" {
			o.retry[name] = true
		}
		if len(g.offsets)+len(g.unstable) == 0 && g.problem == "" && !partial {
			delete(r.source.groups, name)
		}
	}
	o.all, o.topics = false, topics
	clear(o.dirty)
	return nil
}

// catchUpForConfirmation runs before offsets are stored. If the source may wait for this read, no offset that the copy has
// reached may stay behind, although what the controller knows of other nodes' leaders is usually a moment old (X26).
func (r *runner) catchUpForConfirmation(ctx context.Context, cmd group.MirrorOffsets) {
	o := &r.offsets
	if !r.last.holds || !r.Cluster.Newest().MultiNode() {
		return
	}
	for name := range o.waiting {
		if o.skipped[name] == "" {
			o.dirty[name] = true
		}
	}
	for name := range shell.Entries(r.env, o.dirty) {
		if _, reason := r.translate(name, r.source.groups[name], cmd); reason == copyBehind && o.skipped[name] == "" {
			ctx, cancel := r.env.WithTimeout(ctx, tick/2)
			_ = r.Cluster.RefreshStatuses(ctx) // the offsets of a node that does not respond are tried again
			cancel()
			return
		}
	}
}

// waitedTooLong times the oldest offsets of a group that the copy has not reached. A busy group may be ahead at every read,
// each time with newer offsets.
func (r *runner) waitedTooLong(name string, cmd group.MirrorOffsets) bool {
	oldest := r.offsets.waiting[name]
	if _, reason := r.translate(name, oldest.group, cmd); reason != "" {
		return r.env.Since(oldest.since) > copyPatience
	}
	r.offsets.waiting[name] = waitingOffsets{r.env.Now(), r.source.groups[name]}
	return false
}

// storeOffsets sends the named groups to their coordinators, and returns the reason for each that is not stored as the
// source has it.
func (r *runner) storeOffsets(ctx context.Context, cmd group.MirrorOffsets, names []string) (map[string]string, error) {
	cmd.Unlimited = r.name == r.WitnessedMirror
	skipped := map[string]string{}
	var byShard [group.Shards][]group.SourceGroup
	for _, name := range names {
		source, known := r.source.groups[name]
		if !known || len(cmd.Topics) == 0 {
			continue
		}
		g, reason := r.translate(name, source, cmd)
		switch {
		case !r.config.followsGroup(name):
			if len(g.Offsets) > 0 || source.problem != "" {
				skipped[name] = groupExcluded
			}
			continue
		case source.problem != "" || reason != "":
			skipped[name] = cmp.Or(source.problem, reason)
		}
		if source.offsets != nil {
			byShard[group.Shard(name)] = append(byShard[group.Shard(name)], g)
			if g.Deleted && cmd.Existing == nil {
				cmd.Existing = r.existingTopics()
			}
		}
	}
	replies, err := askShards[group.OffsetsMirrored](ctx, r.Service, &byShard, cmd.Complete || cmd.Final || cmd.Move.Away, func(shard int32, groups []group.SourceGroup) group.MirrorOffsets {
		forShard := cmd
		forShard.Groups = groups
		forShard.Logged = slices.DeleteFunc(slices.Clone(cmd.Logged), func(g group.SourceGroup) bool { return group.Shard(g.Group) != shard })
		forShard.Move.Groups = slices.DeleteFunc(slices.Clone(cmd.Move.Groups), func(name string) bool { return group.Shard(name) != shard })
		return forShard
	})
	if err != nil {
		return nil, err
	}
	for shard, groups := range byShard {
		for _, g := range groups {
			reason, refused := replies[shard].Skipped[g.Group]
			if refused {
				skipped[g.Group] = skipReasons[reason]
			}
			if !refused || reason == group.SkippedLocalCommit {
				r.markStored(g)
			}
		}
	}
	return skipped, nil
}

// existingTopics leaves out the copies that are kept of deleted topics.
func (r *runner) existingTopics() map[core.TopicID]bool {
	img := r.Cluster.Newest()
	existing := make(map[core.TopicID]bool, len(img.Topics))
	for id := range img.Topics {
		existing[id] = !img.Mirrors[id].Deleted
	}
	return existing
}

func (r *runner) markStored(g group.SourceGroup) {
	if r.offsets.stored[g.Group] == nil {
		r.offsets.stored[g.Group] = map[topicPartition]core.Offset{}
	}
	for _, o := range g.Offsets {
		if at := (topicPartition{o.Topic, o.Partition}); !o.Deferred {
			r.offsets.stored[g.Group][at] = r.source.groups[g.Group].offsets[at].offset
		}
	}
}

// translate fits a group's offsets to the local copies. reason is set if any of them had to be lowered or deferred.
func (r *runner) translate(name string, source sourceGroup, cmd group.MirrorOffsets) (g group.SourceGroup, reason string) {
	g.Group, g.HadConsumers, g.Deleted = name, source.hadConsumers, source.deleted
	for at, c := range shell.Entries(r.env, source.offsets) {
		if !cmd.Topics[at.topic] || c.offset < 0 {
			continue
		}
		t := r.topics[at.topic]
		stored, known := r.offsets.stored[name][at]
		o := group.SourceOffset{Fresh: !known || stored != c.offset,
			OffsetToCommit: group.OffsetToCommit{Topic: at.topic, TopicID: t.Topic, Partition: at.partition, Metadata: c.metadata}}
		if t.Rejoined() {
			o.RejoinedAt = r.store.get(topicKey(t.Topic)).RejoinedAt
		}
		// Only the group of a SYNC topic is made to wait for the final copy.
		o.OffsetVersion, o.Async = c.version, t.Desired != mirror.TypeSync && t.Phase != mirror.Stopping
		id := core.PartitionID{Topic: t.Topic, Index: at.partition}
		view, led := r.leaderView(id)
		leader, _ := r.Cluster.LeaderStatus(id)
		view = viewUpToFloor(view, leader.Floor)
		if !led || t.uncompared || !t.aligned(at.partition, view) || c.countsOtherRecords(view) {
			o.Deferred, reason = true, copyNotReady
		} else if o.Offset, o.LeaderEpoch = fitToCopy(c, view); o.Offset < c.offset {
			o.KeepUpTo, reason = min(c.offset, view.LEO), cmp.Or(reason, copyBehind)
		}
		g.Offsets = append(g.Offsets, o)
	}
	return g, reason
}

// aligned reports whether a partition's log has been compared with the source's. Before that, a former source still
// holds its divergent tail, where the same offsets are other records.
func (t *mirroredTopic) aligned(index int32, view partition.View) bool {
	if t.Phase != mirror.Stopping {
		return view.Mirroring
	}
	// Stopping clears Mirroring. A log that ends in an epoch above the adopted one was written here and never cut.
	mirrored := t.Step > mirror.StepFence && index >= 0 && int(index) < len(t.Partitions) && t.Partitions[index].LastMirroredEpoch <= view.Adopted
	// A restore can bring back a log from before the rejoin, whose epochs then prove nothing.
	return t.Verb == mirror.VerbSwitchover || (view.Mirroring || mirrored) && !t.PartitionAwaitsRejoin(index, view)
}

// countsOtherRecords reports whether the writes have moved since the copy was last compared with the source. The source may
// have replaced the end of its log with that of another writer, and its offsets can arrive before the copy finds that out.
func (c commit) countsOtherRecords(view partition.View) bool {
	return partition.MovedBetween(view.Adopted, c.sourceEpoch) && offsetsAwaitMovedSource
}

// viewUpToFloor raises the high watermark of a SYNC copy to what it has reported. The source may have committed that much,
// and the copy learns so only with its next fetch.
func viewUpToFloor(view partition.View, report *highwater.PublishFloor) partition.View {
	if report != nil && report.SourceEpoch == view.Adopted && offsetsReachTheFloor {
		view.HW = max(view.HW, min(report.Floor, view.LEO))
	}
	return view
}

// fitToCopy limits an offset to the end of the copy. After a failover new records take the offsets beyond that end,
// and a group that had committed one of them would skip those records.
func fitToCopy(c commit, view partition.View) (core.Offset, core.LeaderEpoch) {
	end := view.HW
	if view.Role != partition.Mirroring {
		end = view.LEO // the log is fenced, and all of it becomes readable
	}
	switch {
	case !limitOffsetsToCopy:
	case c.offset > end:
		return end, core.NoEpoch
	case c.epoch > view.Epoch:
		// Java consumers ignore metadata that is older than the epoch of their commit, and would wait for ever.
		return c.offset, core.NoEpoch
	}
	return c.offset, c.epoch
}

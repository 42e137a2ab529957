package metasync

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/transaction"
	"lockstep/actors/shell"
)

// followedGroups lists the groups of this cluster that move with the mirror's topics.
func (r *runner) followedGroups(ctx context.Context) (names []string, err error) {
	if !r.config.enabled(taskOffsets) {
		return nil, nil
	}
	local, err := r.exportGroups(ctx, nil)
	for _, g := range local {
		if r.config.followsGroup(g.Group) {
			names = append(names, g.Group)
		}
	}
	return names, err
}

// moveHere is the move of the topics that a failover or a switchover opens. --stop leaves the source as it is, so the
// consumers that already read here go on.
func (r *runner) moveHere(ctx context.Context, due []*mirroredTopic) (m group.Move, err error) {
	m.Topics = map[string]bool{}
	for _, t := range due {
		if t.Verb != mirror.VerbStop {
			m.Topics[t.Name] = true
		}
	}
	if len(m.Topics) > 0 {
		m.Groups, err = r.followedGroups(ctx)
	}
	return m, err
}

// keepsOwnGroups reports whether a topic has become a copy again, and its groups are still those of a writer.
func (r *runner) keepsOwnGroups(t *mirroredTopic) bool {
	return t.follows() && t.Rejoined() && r.store.get(topicKey(t.Topic)).RejoinedAt == 0
}

// HasFormerOffsets reports whether another site has taken a topic over, and its offsets here are still those from before
// (X21). That lasts beyond the start of the mirror, until the groups have been handed over.
// The service may be nil, or not started yet.
func (s *Service) HasFormerOffsets(img *image.Image, topic core.TopicID) bool {
	if !img.IsCopy(topic) {
		return img.Sync[topic].Fence.Moved
	}
	m := img.Mirrors[topic]
	if s == nil || m.Deleted || !(mirror.TopicDescription{Session: m.Session}).Rejoined() {
		return false
	}
	saved := s.store.get(topicKey(topic)) // one that says Opened is from the topic's last time as a copy
	return saved.RejoinedAt == 0 || saved.Opened
}

// handOverGroups makes the groups of a former writer follow the source (X19, X20). It waits until the logs have been
// compared, because an operator may still choose this site if they have diverged.
func (r *runner) handOverGroups(ctx context.Context) (err error) {
	if err := r.abortBeforeFirstCopy(ctx); err != nil {
		return err
	}
	move, changes := group.Move{Topics: map[string]bool{}, Away: true}, edits{}
	for name, t := range r.topics {
		if !r.keepsOwnGroups(t) {
			continue
		}
		if _, known := r.sourceOf(t); known && r.allAligned(t) {
			move.Topics[name] = true
			changes[topicKey(t.Topic)] = func(c *checkpoint) { c.RejoinedAt = r.Cluster.Now().Wall }
		}
	}
	if len(changes) == 0 {
		return nil
	}
	if move.Groups, err = r.followedGroups(ctx); err != nil {
		return err
	}
	if err := r.abortPendingOffsets(ctx, move); err != nil {
		return err
	}
	if _, err := r.storeOffsets(ctx, group.MirrorOffsets{Move: move}, nil); err != nil {
		return err
	}
	for _, name := range r.offsets.visible {
		if _, exists := r.source.groups[name]; !exists && r.last.feed {
			r.source.groups[name] = sourceGroup{offsets: map[topicPartition]commit{}, deleted: true}
		}
	}
	r.offsets.all, r.groupSettings.stored = true, false
	return r.store.update(ctx, changes)
}

// abortBeforeFirstCopy does not wait for the comparison. The offsets of a partition can be copied before the whole topic is
// handed over, and would replace the pending ones without a trace.
func (r *runner) abortBeforeFirstCopy(ctx context.Context) (err error) {
	move := group.Move{Topics: map[string]bool{}}
	for name, t := range r.topics {
		if !t.abortedPending && r.keepsOwnGroups(t) && abortPrecedesFirstCopy {
			move.Topics[name] = true
		}
	}
	if len(move.Topics) == 0 {
		return nil
	}
	if move.Groups, err = r.followedGroups(ctx); err == nil {
		err = r.abortPendingOffsets(ctx, move)
	}
	for name := range move.Topics {
		r.topics[name].abortedPending = err == nil
	}
	return err
}

// abortPendingOffsets aborts the open transactions of the groups that have pending offsets of the moved topics.
func (r *runner) abortPendingOffsets(ctx context.Context, move group.Move) error {
	if len(move.Groups) == 0 {
		return nil
	}
	groups, err := r.exportGroups(ctx, move.Groups)
	abort := transaction.AbortInGroups{Groups: map[string]bool{}}
	for _, g := range groups {
		if slices.ContainsFunc(g.UnstableTopics, func(topic string) bool { return move.Topics[topic] }) {
			abort.Groups[g.Group] = true
		}
	}
	for shard := int32(0); shard < transaction.Shards && len(abort.Groups) > 0 && err == nil; shard++ {
		_, err = call(ctx, r.env, r.Cluster.ToTransactions(shard), abort)
	}
	return err
}

func (r *runner) allAligned(t *mirroredTopic) bool {
	local, exists := r.Cluster.Newest().Topic(t.Topic)
	if !exists {
		return false
	}
	for index := range int32(len(local.Partitions)) {
		if view, led := r.leaderView(core.PartitionID{Topic: t.Topic, Index: index}); !led || !t.aligned(index, view) {
			return false
		}
	}
	return true
}

// groupsToLookUp lists the groups that the next read must ask the source about before they can be handed over, or
// count as deleted.
func (r *runner) groupsToLookUp(ctx context.Context) ([]string, error) {
	if r.quiet.on {
		return r.suspectGroups(), nil
	}
	for _, t := range r.topics {
		if !r.readSince(t.since) && r.keepsOwnGroups(t) {
			return r.followedGroups(ctx)
		}
	}
	if slices.ContainsFunc(slices.Collect(maps.Values(r.topics)), r.keepsOwnGroups) {
		return nil, nil // the result of their look-up is still needed
	}
	return r.suspectGroups(), nil
}

// findMissingGroups completes a read, because the feed forgets deletions when the source restarts.
func (s *Service) findMissingGroups(ctx context.Context, source *reader, u *update) {
	if u.err != nil || !u.feed || !u.complete || !source.config.enabled(taskOffsets) {
		return
	}
	local, err := s.exportGroups(ctx, nil)
	var missing []string
	for _, g := range local {
		if _, listed := u.groups[g.Group]; !listed && len(g.Offsets) > 0 && source.config.followsGroup(g.Group) {
			missing = append(missing, g.Group)
		}
	}
	if err == nil {
		missing, err = source.visibleGroups(ctx, missing)
	}
	if u.err = err; err != nil {
		source.cursor = cursor{} // the next read must be complete again
		return
	}
	u.missingGroups = missing
}

// deleteMissingGroups counts those groups as deleted, unless the source may have been restored from a backup (X20). With
// a witness no read is accepted before that is known (V45). Without one they wait until the source has confirmed the SYNC
// topics, or in a mirror that has none, until its logs have been compared.
func (r *runner) deleteMissingGroups(ctx context.Context) error {
	o := &r.offsets
	if len(o.missing) > 0 && r.hasUnreadTopic() {
		return nil // the deletion would leave out the offsets of that topic
	}
	if len(o.missing) > 0 && r.name != r.WitnessedMirror {
		wanted, reached := r.syncTopics()
		if reached < wanted || wanted == 0 && r.hasUncomparedTopic() {
			return nil
		}
		reply, err := shell.Call(ctx, r.env, r.Cluster.ToMirror(r.name), mirror.Describe{OmitPartitions: true})
		if err != nil || r.doubtAboutSource(reply.Mirror.Topics) != nil {
			return err
		}
	}
	for _, name := range o.missing {
		if _, exists := r.source.groups[name]; !exists {
			r.source.groups[name] = sourceGroup{offsets: map[topicPartition]commit{}, deleted: true}
		}
	}
	o.missing, o.all = nil, o.all || len(o.missing) > 0
	return nil
}

// mayYetDeleteGroups reports whether missing groups only wait for the source to confirm topics that are SYNC here.
func (r *runner) mayYetDeleteGroups() bool {
	if len(r.offsets.missing) == 0 || !switchoverAwaitsDeletions {
		return false
	}
	wanted, reached := r.syncTopics()
	return reached == wanted
}

// hasUnreadTopic reports whether a topic has begun to follow, or to be copied again, since the last read of the source.
func (r *runner) hasUnreadTopic() bool {
	for _, t := range r.topics {
		if t.follows() && !r.readSince(t.since) {
			return true
		}
	}
	return false
}

// hasUncomparedTopic reports whether a log may still show that the source was restored, or has done so.
func (r *runner) hasUncomparedTopic() bool {
	for _, t := range r.topics {
		if t.follows() && t.uncompared || t.Phase == mirror.Diverged || t.Phase == mirror.Orphaned {
			return deletionsAwaitComparison
		}
	}
	return false
}

// syncTopics counts the topics that should be SYNC, and those of them that are SYNC or were handed over.
func (r *runner) syncTopics() (wanted, reached int) {
	for _, t := range r.topics {
		if t.Phase == mirror.Sync || t.follows() && t.Verb == mirror.VerbSwitchover {
			wanted, reached = wanted+1, reached+1
		} else if t.Desired == mirror.TypeSync && t.Phase != mirror.Stopped {
			wanted++
		}
	}
	return wanted, reached
}

// visibleGroups returns the groups that the source would show if it had them. Its feed omits a group that its ACLs hide
// just like one that was deleted.
func (r *reader) visibleGroups(ctx context.Context, names []string) (visible []string, err error) {
	visible = names[:0:0] // nil only if nothing is asked
	for page := range slices.Chunk(names, pageSize) {
		ctx, cancel := r.env.WithTimeout(ctx, r.timeout)
		resp, err := (&kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: page}).RequestWith(ctx, r.client)
		cancel()
		if err != nil {
			return nil, fmt.Errorf("look up its groups: %w", err)
		}
		for _, c := range resp.Coordinators {
			if c.ErrorCode == 0 {
				visible = append(visible, c.Key)
			}
		}
	}
	return visible, nil
}

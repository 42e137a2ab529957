package metasync

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/shell"
)

// sourceRun identifies a start of the source's controller by the id of its feed.
type sourceRun struct {
	feed    uuid.UUID
	seenAt  time.Time
	trusted bool
	first   bool   // this term has seen no other
	copied  cursor // of the last rejected read whose newer policies were stored
}

// rejectIfRestored turns a read into a failed one while the source may have been restored from a backup. Its old settings
// and offsets would replace acknowledged ones just before this site takes over (V45). Without a witness nothing ends
// such a doubt, so only a source that has come back empty is rejected.
func (r *runner) rejectIfRestored(ctx context.Context, u *update) {
	if u.err != nil || !u.feed {
		return
	}
	if r.sourceRun.feed != u.cursor.feed {
		r.awaitComparison() // a restart of this site may hide one of the source
		r.sourceRun = sourceRun{feed: u.cursor.feed, seenAt: r.inFlight.started, first: r.sourceRun.feed == uuid.Nil}
		// A restart of this site raises no doubt about the source.
		r.sourceRun.trusted = r.name == r.WitnessedMirror && r.store.get(successKey(r.name)).TrustedFeed == u.cursor.feed
	}
	if r.sourceRun.trusted {
		_ = r.noteTrustedOrphans(ctx) // the next read tries again
		return
	}
	reply, err := shell.Call(ctx, r.env, r.Cluster.ToMirror(r.name), mirror.Describe{OmitPartitions: true})
	switch {
	case err != nil:
	case r.name != r.WitnessedMirror:
		err = emptied(reply.Mirror.Topics, u.topics)
	default:
		for _, d := range reply.Mirror.Topics { // a topic may have been released since the last description
			if t := r.topics[d.Name]; t != nil && t.Phase == mirror.Sync && d.Phase == mirror.CatchingUp {
				t.uncompared = true
			}
		}
		err = r.doubtAboutSource(r.withoutTrustedOrphans(reply.Mirror.Topics))
		if err == nil && r.env.Since(r.sourceRun.seenAt) < mirror.RestorePatience*r.failoverTimeout() {
			err = undeleted(reply.Mirror.Deleted, u.topics)
		}
		if err == nil {
			err = r.store.update(ctx, edits{successKey(r.name): func(c *checkpoint) { c.TrustedFeed = u.cursor.feed }})
		} else if r.sourceRun.copied != u.cursor && r.active() && emptied(reply.Mirror.Topics, u.topics) == nil {
			r.copyNewerPolicies(ctx, u)
		}
	}
	if u.err, r.sourceRun.trusted = err, err == nil; err != nil {
		r.reader.cursor = cursor{} // the next read must be complete again
	}
}

// copyNewerPolicies stores the users, ACLs and quotas of a rejected read that have changed since this site copied them.
// Their versions show that they are not from a backup, and a revocation must not wait for an operator.
func (r *runner) copyNewerPolicies(ctx context.Context, u *update) {
	if standby, _ := r.pairRole(); !standby {
		return
	}
	for t := range shell.Entries(r.env, policyKinds) {
		if !r.config.enabled(t) || u.errs[t] != nil || len(u.policies[t]) == 0 {
			continue
		}
		cmd := r.policyCommand(t)
		cmd.Standby, cmd.OnlyNewer = true, true
		for key, policy := range shell.Entries(r.env, u.policies[t]) {
			cmd.Policies = append(cmd.Policies, controller.SourcePolicy{Policy: policy, Excluded: r.config.excludes(key) != ""})
		}
		if _, err := call(ctx, r.env, r.Cluster.ToController(), cmd); err != nil {
			return // the task is failing already, and the next read tries again
		}
	}
	r.sourceRun.copied = u.cursor
}

// doubtAboutSource states its times by the site's clock, because the mirror's contacts are stamped with that one.
func (r *runner) doubtAboutSource(topics []mirror.TopicDescription) error {
	now := time.UnixMilli(r.Cluster.Now().Wall)
	return orders.DoubtAboutSource(topics, now.Add(-r.env.Since(r.sourceRun.seenAt)), now)
}

// noteTrustedOrphans records the topics that were ORPHANED before a trusted run of the source responded.
func (r *runner) noteTrustedOrphans(ctx context.Context) error {
	changes := edits{}
	for id, since := range r.orphanedAt {
		if key := topicKey(id); since.Before(r.inFlight.started) && !r.store.get(key).OrphanedTrusted {
			changes[key] = func(c *checkpoint) { c.OrphanedTrusted = true }
		}
	}
	return r.store.update(ctx, changes)
}

// NoteRestore says that this site is a standby that has started on a backup, and that its source is not known to have.
func (n *Node) NoteRestore() { n.Service().restored.Store(true) }

// withoutTrustedOrphans leaves those topics out, if another remains whose log can show a restore. The topics in a backup of
// this site say nothing about the source either, because they may have been deleted since. A copy moves aside only after the
// mirror has accepted the source's new topic of that name.
func (r *runner) withoutTrustedOrphans(topics []mirror.TopicDescription) []mirror.TopicDescription {
	if !slices.ContainsFunc(topics, func(t mirror.TopicDescription) bool { return t.Phase != mirror.Orphaned && t.Phase != mirror.Stopped }) {
		return topics
	}
	fromBackup := r.sourceRun.first && r.restored.Load() && restoredStandbyFollows
	return slices.DeleteFunc(slices.Clone(topics), func(t mirror.TopicDescription) bool {
		return t.Phase == mirror.Orphaned && (fromBackup || core.IsOldCopy(t.Name) || r.store.get(topicKey(t.Topic)).OrphanedTrusted)
	})
}

// awaitComparison keeps the offsets and cleanup settings of a source that has restarted away from the copies. After a
// restore they apply to other records, and the fetchers need some seconds to find that out.
// With a witness, the whole read waits for the topics that are SYNC, so this covers the others.
func (r *runner) awaitComparison() {
	for _, t := range r.topics {
		t.uncompared = t.uncompared || !t.stopping() && (r.name != r.WitnessedMirror || t.Phase != mirror.Sync)
	}
	r.describedAt = time.Time{}
}

// withholdsOffsets reports whether a read must not be confirmed yet, because a failover would not store its offsets.
func (t *mirroredTopic) withholdsOffsets() bool { return t.uncompared && t.Phase == mirror.Sync }

// comparisonTime bounds the doubt about cleanup settings, because a copy with a full disk may need a shorter retention.
// It is well above the 30 s that the fetchers need to believe a lower leader epoch.
const comparisonTime = 2 * time.Minute

// doubtsCleanup reports whether a source that has just restarted has other cleanup settings than before. After a restore
// they would remove records that only this site still has.
func (r *runner) doubtsCleanup(t *mirroredTopic, before, now topicSettings) bool {
	return t.uncompared && before != nil && now != nil && r.env.Since(r.sourceRun.seenAt) < comparisonTime &&
		slices.ContainsFunc(cleanupSettings, func(name string) bool { return before.value(name) != now.value(name) })
}

// noteComparison ends the doubt about a topic once every partition has been fetched in the mirror's latest session.
// That may show only after the topic has begun to stop.
func (r *runner) noteComparison(t *mirroredTopic) {
	if !t.stopping() {
		t.fetchedIn = t.Session
	}
	t.uncompared = t.uncompared && !r.isCompared(t)
}

func (r *runner) isCompared(t *mirroredTopic) bool {
	if t.stopping() && t.Verb == mirror.VerbSwitchover {
		return true
	}
	// A partition that was added here just before a rejoin is not at the source, and is never fetched.
	for index := range min(t.partitions, cmp.Or(t.Mirrored, t.partitions)) {
		view, led := r.leaderView(core.PartitionID{Topic: t.Topic, Index: index})
		if !led || max(view.Aligned.Session, view.Rejoined.Session) < t.fetchedIn {
			return false
		}
	}
	return !t.Failing && !r.mayHaveMissedRestart(t)
}

// mayHaveMissedRestart reports whether the fetchers have had no answer since the feed showed a restart of the source. The
// feed can be first, and a failure of theirs would show by the end of the wait.
func (r *runner) mayHaveMissedRestart(t *mirroredTopic) bool {
	sinceRestart, sinceAnswer := r.env.Since(r.sourceRun.seenAt), time.Duration(r.Cluster.Now().Mono-t.AnsweredAt)
	return !r.sourceRun.first && sinceRestart < min(sinceAnswer, orders.ComparePatience) && comparisonFollowsRestart
}

// undeleted finds a restore that the logs do not show (V46).
func undeleted(copies []mirror.DeletedCopy, source map[string]sourceTopic) error {
	for _, kept := range copies {
		if source[kept.SourceName].id == kept.Topic {
			return fmt.Errorf("it has restarted and has the deleted topic %q again, so its metadata may come from a backup", kept.SourceName)
		}
	}
	return nil
}

// emptied finds a source that has none of the mirrored topics. Its empty lists would remove every user and ACL here.
func emptied(copies []mirror.TopicDescription, source map[string]sourceTopic) (err error) {
	for _, t := range copies {
		if source[t.Name].id == t.Topic {
			return nil
		}
		if t.Phase != mirror.Stopped && err == nil {
			err = fmt.Errorf("it lacks topic %q and every other one of the mirror, so it may have lost its disks; clusterctl status shows the remedy", t.Name)
		}
	}
	return err
}

package metasync

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/fetcher"
	"lockstep/actors/shell"
)

// mirroredTopic is the runner's state for one topic of its mirror.
type mirroredTopic struct {
	mirror.TopicDescription
	since     time.Time // metadata read earlier may predate a failback, and is not used
	foreign   bool      // the source's log is not the one that was copied, so its offsets mean nothing here
	openingAt time.Time // when the topic asked for its final copy
	opened    bool      // the final copy is done
	suspended bool
	// uncompared is set from a resume or a restart of either site until the logs have been compared again; see awaitComparison.
	uncompared bool
	// fetchedIn is Session from before the topic began to stop, which changes it.
	fetchedIn core.MirrorSession
	// settingsWithheld is set while the source's settings are not copied for a reason that can end without a change of them.
	settingsWithheld bool
	abortedPending   bool // the transactions that had offsets of it when it became a copy again
	stoppedInPause   bool // it was paused when it began to stop, which clears Paused
	// partitions is the count here before the topic was last described.
	partitions int32

	planned       *image.Topic      // the local topic when its settings were last compared with the source's; nil if those have changed
	plannedAt     int64             // image.SettingsAt then
	settingsMatch bool              // the settings that control cleanup are the source's
	skipped       map[string]string // reasons by setting; the empty name stands for all
}

// follows reports whether the topic takes metadata from the source.
func (t *mirroredTopic) follows() bool {
	return !t.opened && !t.foreign && t.Phase != mirror.Stopped && (!t.Paused || t.Phase == mirror.Stopping)
}

func (t *mirroredTopic) opening() bool { return !t.openingAt.IsZero() && !t.opened }

func (t *mirroredTopic) stopping() bool {
	return t.Phase == mirror.Stopping || t.Phase == mirror.Stopped
}

func (r *runner) active() bool {
	// A source that has lost its data does not hold, so its empty lists remove no ACL or user here.
	return r.followsAny() || r.last != nil && r.last.holds && r.awaitsTopics()
}

func (r *runner) followsAny() bool {
	if r.quiet.on {
		return r.quiet.followed
	}
	for _, t := range r.topics {
		if t.follows() {
			return true
		}
	}
	return false
}

// sourceOf returns the source's view of a topic, unless that is outdated or belongs to another topic of the same name.
func (r *runner) sourceOf(t *mirroredTopic) (sourceTopic, bool) {
	source, listed := r.source.topics[t.Name]
	// A source that has handed a topic over and now copies it has the offsets and settings of another writer.
	// A paused copy cannot tell whether that has happened, or whether the source has given up records since.
	if source.isCopy && t.Phase == mirror.Stopping && (t.Verb == mirror.VerbSwitchover || t.stoppedInPause) && finalReadSkipsACopy {
		return source, false
	}
	return source, listed && r.readSince(t.since) && fetcher.SameTopic(r.mirror.SourceCluster, t.Name, t.Topic, source.id)
}

// followMirror picks up changes of the mirror's configuration and topics.
func (r *runner) followMirror(ctx context.Context) error {
	if r.env.Since(r.repairedAt) > repairInterval {
		r.repairedAt, r.offsets.all = r.env.Now(), true
		r.policies.repair()
	}
	img := r.Cluster.Newest()
	if (img.Version == r.imageVersion || r.stillAwaits()) && r.env.Since(r.describedAt) < describeInterval {
		return nil
	}
	r.quiet.end()
	reply, err := shell.Call(ctx, r.env, r.Cluster.ToMirror(r.name), mirror.DescribeBriefly{})
	if err != nil {
		return err
	}
	d, changes := reply.Mirror, edits{}
	if !readsAlike(d.Config, r.mirror.Config) || d.Exists != r.mirror.Exists {
		r.reconfigure(d, changes)
	}
	topics, orphanedAt := make(map[string]*mirroredTopic, len(d.Topics)), map[core.TopicID]time.Time{}
	startedOver := map[string]bool{}
	for _, described := range d.Topics {
		if img.Topics[described.Topic] == nil || img.Mirrors[described.Topic].Mirror != r.name {
			continue
		}
		t, key := r.followTopic(described), topicKey(described.Topic)
		if t != r.topics[t.Name] {
			startedOver[t.Name] = true
		}
		saved := r.store.get(key)
		if t.Phase == mirror.Orphaned && r.name == r.WitnessedMirror {
			orphanedAt[t.Topic] = cmp.Or(r.orphanedAt[t.Topic], r.env.Now())
		} else if saved.OrphanedTrusted {
			changes[key] = func(c *checkpoint) { c.OrphanedTrusted = false }
		}
		if saved.predatesRejoin(t) {
			changes[key], saved = erase, checkpoint{}
		}
		t.partitions = int32(len(img.Topics[t.Topic].Partitions))
		r.noteComparison(t)
		topics[t.Name], t.suspended = t, saved.Suspended && t.stopping()
	}
	r.offsets.forget(startedOver)
	if err := r.releaseOffsets(ctx, d, topics); err != nil {
		return err
	}
	r.mirror, r.topics, r.orphanedAt = d, topics, orphanedAt
	if err := r.store.update(ctx, changes); err != nil {
		return err
	}
	r.imageVersion, r.describedAt, r.awaited = img.Version, r.env.Now(), nil
	return nil
}

// readsAlike ignores the settings of automatic failover. A new session would drop the offsets that were read and not yet
// stored, and an operator often changes those settings just before a failover.
func readsAlike(a, b map[string]string) bool {
	a, b = maps.Clone(a), maps.Clone(b)
	for _, settings := range []map[string]string{a, b} {
		maps.DeleteFunc(settings, func(name, _ string) bool { return strings.HasPrefix(name, "lockstep.failover.") })
	}
	return maps.Equal(a, b)
}

func (r *runner) reconfigure(d mirror.Description, changes edits) {
	r.disconnect()
	stored := r.offsets.stored
	r.session = newSession()
	r.offsets.stored = stored
	clear(r.errs)
	var err error
	if r.config, err = ParseConfig(d.Config); err != nil {
		r.Log.Warn("ignoring an invalid mirror setting; correct it with --alter --mirror-config", "mirror", string(r.name), "err", err)
	}
	for _, t := range r.topics {
		r.cleanup.revoke(t.Topic)
	}
	if r.mirror.Exists && (!d.Exists || d.SourceCluster != r.mirror.SourceCluster) {
		clear(r.lastSuccess)
		changes[successKey(r.name)] = erase
		for _, t := range tasks {
			changes[namesKey(r.name, t)] = erase
		}
	}
}

func (r *runner) followTopic(d mirror.TopicDescription) *mirroredTopic {
	next := mirroredTopic{TopicDescription: d, since: r.env.Now(), foreign: d.Phase == mirror.Diverged || d.Phase == mirror.Orphaned}
	t := r.topics[d.Name]
	if t == nil && d.Phase == mirror.Stopping {
		// After a restart in mid-stop, only the recorded error of a partition shows that the topic may have diverged.
		next.foreign = slices.ContainsFunc(d.Partitions, func(p mirror.PartitionDescription) bool {
			return p.ErrorMessage != "" && !p.Failing && p.SourceEnd < 0 && p.RetryAttempt == 0
		})
	}
	if t == nil || t.Topic != d.Topic || t.Incarnation != d.Incarnation || !next.stopping() && t.follows() != next.follows() {
		r.cleanup.revoke(d.Topic)
		r.wantsComplete = r.wantsComplete || t != nil && !t.stopping() && !t.follows() && next.follows()
		next.uncompared = t != nil && t.Topic == d.Topic && (t.foreign || t.uncompared || t.Paused && next.follows())
		// Only a restored source has a deleted topic again.
		next.uncompared = next.uncompared || slices.ContainsFunc(r.mirror.Deleted, func(c mirror.DeletedCopy) bool { return c.Topic == d.Topic }) && undeletedIsUncompared
		return new(next) // a copy, so that only a new topic allocates
	}
	// A new source epoch may have cut the log, and with it the stored offsets.
	if t.SourceEpochChanges != d.SourceEpochChanges {
		r.offsets.all = true
	}
	t.stoppedInPause = next.stopping() && (t.stoppedInPause || t.Paused)
	if t.TopicDescription = d; !t.stopping() {
		t.foreign, t.opened, t.openingAt = next.foreign, false, time.Time{}
	}
	return t
}

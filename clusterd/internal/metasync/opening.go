package metasync

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/group"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/transaction"
	"lockstep/actors/shell"
)

const (
	// transactionPatience is how long the final copy waits for transactions that hold offsets. One that is committing
	// ends well within it; one that is still open has not changed the committed offsets.
	transactionPatience = 2 * time.Second
	// switchoverPatience is the extra time for a source that has just handed a topic over, and so was alive.
	switchoverPatience = 25 * time.Second
	// unreachablePatience is how long --stop retries a source that fails every read.
	unreachablePatience = time.Second
)

// openings are the partitions that wait for their topic's final copy before they become writable.
type openings struct {
	wake            chan struct{}
	force, failover lastCommand

	mu         sync.Mutex
	waiting    map[core.TopicID]map[int32]func()
	remindedAt time.Time
}

func newOpenings() openings {
	return openings{wake: make(chan struct{}, 1), waiting: map[core.TopicID]map[int32]func(){}}
}

func (o *openings) add(id core.PartitionID, proceed func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.waiting[id.Topic] == nil {
		o.waiting[id.Topic] = map[int32]func(){}
	}
	o.waiting[id.Topic][id.Index] = proceed
	o.signal()
}

func (o *openings) signal() { shell.Signal(o.wake) }

// lastCommand is when an operator last gave a command that shortens the wait.
type lastCommand struct{ at atomic.Pointer[time.Time] }

func (c *lastCommand) after(instant time.Time) bool {
	at := c.at.Load()
	return at != nil && at.After(instant)
}

func (o *openings) note(c *lastCommand, now time.Time) {
	c.at.Store(&now)
	o.signal()
}

func (o *openings) timeToRemind(now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if now.Sub(o.remindedAt) < housekeepingInterval {
		return false
	}
	o.remindedAt = now
	return true
}

func (o *openings) has(id core.TopicID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.waiting[id] != nil
}

func (o *openings) none() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.waiting) == 0
}

func (o *openings) take(id core.TopicID) map[int32]func() {
	o.mu.Lock()
	defer o.mu.Unlock()
	waiting := o.waiting[id]
	delete(o.waiting, id)
	return waiting
}

// openTopics makes the final copy for the topics that wait for it, and lets them proceed.
func (r *runner) openTopics(ctx context.Context) error {
	var due []*mirroredTopic
	held := r.stillAwaits()
	if r.openings.none() {
		return nil
	}
	r.quiet.end()
	unsettled := r.unsettledGroups()
	for _, t := range shell.Entries(r.env, r.topics) {
		if t.Phase != mirror.Stopping || t.Step != mirror.StepReset || t.opened || !r.openings.has(t.Topic) {
			continue
		}
		if t.openingAt.IsZero() {
			t.openingAt = r.env.Now()
		}
		switch {
		case held || r.awaitsSource(t, unsettled):
		case r.hasLeaders(t):
			if !r.reportShortLog(t) {
				due = append(due, t)
			}
		case r.env.Since(t.openingAt) < tick:
			r.env.AfterFunc(tick/20, r.openings.signal)
		}
	}
	if len(due) > 0 {
		if err := r.describeSiblings(ctx, due); err != nil {
			return err
		}
		free, err := r.mayOpen(due, r.hasNotes, func() ([]transaction.Log, error) { return r.dueLogs(ctx, due) })
		if len(free) > 0 {
			err = r.finalCopy(ctx, free)
		}
		if err != nil {
			return err
		}
	}
	for _, t := range shell.Entries(r.env, r.topics) {
		if !t.opened {
			continue
		}
		for _, proceed := range shell.Entries(r.env, r.openings.take(t.Topic)) {
			if t.Phase == mirror.Stopping {
				proceed()
			}
		}
	}
	return nil
}

// unsettledGroups is what a later read can still change. It takes a pass over all groups, so the topics share it.
type unsettledGroups struct {
	unstable     map[string]bool // see unstableTopics
	mayBeDeleted bool
}

func (r *runner) unsettledGroups() unsettledGroups {
	return unsettledGroups{r.unstableTopics(), r.mayYetDeleteGroups()}
}

func (r *runner) awaitsSource(t *mirroredTopic, groups unsettledGroups) bool {
	waited := r.env.Since(t.openingAt)
	switch {
	case t.Verb == mirror.VerbFailover || t.foreign:
		return false
	case r.readSince(t.openingAt) && cmp.Or(r.last.errs[taskOffsets], r.last.errs[taskSettings]) == nil:
		return waited < transactionPatience && groups.unstable[t.Name] ||
			waited < orders.ComparePatience && t.Verb == mirror.VerbSwitchover && groups.mayBeDeleted
	case t.Verb == mirror.VerbSwitchover && r.name == r.WitnessedMirror:
		// A source that is silent for so long counts as lost, and a failover would not wait for it either.
		return waited < r.failoverTimeout()+3*r.readTime
	case t.Verb == mirror.VerbSwitchover && !r.openings.failover.after(t.openingAt.Add(-r.readPatience())):
		// A failover can arrive while the topic is still in an earlier step.
		return waited < r.readPatience()+switchoverPatience
	case r.readErr != nil:
		return waited < unreachablePatience
	}
	return waited < r.readPatience()
}

func (r *runner) failoverTimeout() time.Duration {
	return time.Duration(cmp.Or(mirror.ConfiguredFailoverTimeoutMs(r.mirror.Config), mirror.DefaultFailoverTimeoutMs)) * time.Millisecond
}

// hasLeaders waits out the election that precedes opening: only a leader knows where the log ends.
func (r *runner) hasLeaders(t *mirroredTopic) bool {
	return !slices.ContainsFunc(t.Partitions, func(p mirror.PartitionDescription) bool {
		view, led := r.leaderView(core.PartitionID{Topic: t.Topic, Index: p.Partition})
		return !led || !endIsFinal(view)
	})
}

// reportShortLog sends a switchover back to its drain if a log has lost records since that was complete (C8).
func (r *runner) reportShortLog(t *mirroredTopic) bool {
	if t.Verb != mirror.VerbSwitchover {
		return false
	}
	for _, p := range t.Partitions {
		id := core.PartitionID{Topic: t.Topic, Index: p.Partition}
		if view, led := r.leaderView(id); led && view.LEO < p.SourceEnd && p.SourceEnd <= p.DestinationOffset {
			r.openings.take(t.Topic) // the mirror asks again
			t.openingAt, r.describedAt = time.Time{}, time.Time{}
			r.Cluster.TellMirror(r.name, mirror.FenceAnswered{ID: id, OK: true, LEO: view.LEO})
			return true
		}
	}
	return false
}

// endIsFinal also waits for the followers. If one with a shorter log were elected, groups would skip its new records.
func endIsFinal(view partition.View) bool {
	return view.Role != partition.Mirroring && (view.Coming >= view.LEO || !finalOffsetsWithinCommittedLog)
}

// unstableTopics are those of which a copied group has offsets in an unfinished transaction.
func (r *runner) unstableTopics() map[string]bool {
	topics := map[string]bool{}
	for name, g := range r.source.groups {
		if len(g.unstable) > 0 && r.config.followsGroup(name) {
			for _, topic := range g.unstable {
				topics[topic] = true
			}
		}
	}
	return topics
}

func (r *runner) finalCopy(ctx context.Context, due []*mirroredTopic) error {
	known, unknown := map[string]bool{}, map[string]bool{}
	for _, t := range due {
		r.noteComparison(t)
		if _, ok := r.sourceOf(t); ok && !t.foreign {
			known[t.Name] = true
		} else {
			unknown[t.Name] = true
		}
	}
	inherited, err := r.inheritTransactions(ctx, due)
	if err != nil {
		return err
	}
	if _, err := r.storeOffsets(ctx, group.MirrorOffsets{Topics: unknown, Final: true, Logged: inherited.offsets}, nil); err != nil {
		return err
	}
	// The members go with the last offsets, so that none fetches an older one when it joins again.
	final := group.MirrorOffsets{Topics: known, FollowedSince: r.offsets.since, Final: true, Logged: inherited.offsets, MinRevision: inherited.revision}
	if final.Move, err = r.moveHere(ctx, due); err != nil {
		return err
	}
	skipped, err := r.storeOffsets(ctx, final, slices.Sorted(maps.Keys(r.source.groups)))
	if err != nil {
		return err
	}
	if err := r.storeSettings(ctx, due); err != nil {
		return err
	}
	changes, missed, unstable := edits{}, r.missedGroups(skipped), r.unstableTopics()
	for _, t := range due {
		current := known[t.Name] && r.readSince(t.openingAt)
		warning := r.offsetsWarning(t, current, missed.of(t.Name), unstable[t.Name])
		if t.suspended = (!current || !t.settingsMatch) && !r.hasAcknowledgedSettings(t); t.suspended {
			r.Log.Warn(suspendedMessage, "mirror", string(r.name), "topic", t.Name)
		}
		if warning != "" {
			r.Log.Warn("the topic opens without the source's final group offsets", "mirror", string(r.name), "topic", t.Name, "reason", warning)
		}
		ownTail := r.keepsOwnTail(t)
		changes[topicKey(t.Topic)] = func(c *checkpoint) {
			c.Opened, c.OpenedAt, c.KeptOwnTail, c.Suspended, c.OffsetsWarning = true, r.Cluster.Now().Wall, ownTail, t.suspended, warning
			c.OpenedData = t.Incarnation
			inherited.save(t.Name, c)
		}
	}
	if err := r.store.update(ctx, changes); err != nil {
		return err
	}
	for _, t := range due {
		t.opened, t.skipped = true, nil
		r.switchedOver = r.switchedOver || t.Verb == mirror.VerbSwitchover
		t.since = t.openingAt // only a later read can confirm the settings of a suspended topic
	}
	return nil
}

func (g sourceGroup) mayUse(topic string) bool {
	for at := range g.offsets {
		if at.topic == topic {
			return true
		}
	}
	return g.offsets == nil
}

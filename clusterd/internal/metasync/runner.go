package metasync

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
)

const (
	// describeInterval bounds how long a change of the mirror goes unnoticed if it does not show in the image.
	describeInterval = time.Second
	// repairInterval is how often everything known is stored again, which restores a group that was deleted here.
	repairInterval = time.Minute
	retryInterval  = 500 * time.Millisecond
	// While a failover waits for more than manyAwaited topics, the runner steps at its ticks instead of for each topic.
	manyAwaited = 50
	// A step visits every topic, so a large mirror first lets more of them ask to open.
	gatherPerTopic = 25 * time.Microsecond
)

// runner is the metadata sync of one mirror. Reads of the source run beside its loop, so that a source that hangs
// never delays a failover.
type runner struct {
	*Service
	name     core.MirrorName
	openings openings
	stepNow  chan struct{}
	summary  atomic.Pointer[[]TaskStatus]
	obstacle atomic.Pointer[string] // see ClientObstacle

	mu           sync.Mutex // guards the rest; Describe reads it
	mirror       mirror.Description
	describedAt  time.Time
	imageVersion int64
	config       Config
	topics       map[string]*mirroredTopic
	lastSuccess  map[task]time.Time
	errs         map[task]error
	repairedAt   time.Time
	awaited      []*mirroredTopic          // those for which other topics were last held back (X9)
	siblings     []mirror.TopicDescription // see describeSiblings
	sourceRun    sourceRun
	orphanedAt   map[core.TopicID]time.Time // when each ORPHANED topic of a witnessed mirror was first seen so
	quiet        quiet
	session
}

// session is the state that starts over when the mirror's configuration changes.
type session struct {
	reader   *reader
	inFlight *read
	nextRead time.Time
	readTime time.Duration // of the last successful read
	readErr  error         // of the last read
	last     *update       // the last successful read
	source   metadata
	progress progress

	offsets       offsetSync
	groupSettings groupSettingsSync
	limits        limitComparison
	hiddenSince   time.Time // when a read first left out a group's offsets, unless a complete one has left out none since
	policies      policySync
	settingsDirty bool
	namesDirty    map[task]bool
	// wantsComplete asks for a complete read. For example, the feed names a deleted group once, and a topic that did not follow then keeps its offsets.
	wantsComplete bool
	switchedOver  bool // a switchover has made its final copy, so the source is told when the reads end
}

type read struct {
	started time.Time
	from    cursor
	final   bool // a topic was opening when it started
	done    chan struct{}
	result  *update
	visible []string // of the groups that were looked up; nil if none was
}

func newRunner(s *Service, name core.MirrorName) *runner {
	r := &runner{Service: s, name: name, openings: newOpenings(), stepNow: make(chan struct{}, 1), session: newSession(),
		topics: map[string]*mirroredTopic{}, lastSuccess: map[task]time.Time{}, errs: map[task]error{}}
	maps.Copy(r.lastSuccess, s.store.get(successKey(name)).LastSuccess)
	return r
}

func newSession() session {
	return session{source: newMetadata(), offsets: newOffsetSync(), policies: newPolicySync(), namesDirty: map[task]bool{}}
}

func (r *runner) run(ctx context.Context) {
	var u *update
	for nextTick := r.env.Now(); ctx.Err() == nil; {
		if r.env.Until(nextTick) <= 0 {
			nextTick = r.env.Now().Add(tick)
		}
		r.env.Lock(&r.mu)
		if err := r.step(ctx, u); err != nil && ctx.Err() == nil {
			for _, t := range tasks {
				r.report(t, err)
			}
		}
		r.publishSummary()
		r.mu.Unlock()
		var readDone chan struct{}
		if r.inFlight != nil {
			readDone = r.inFlight.done
		}
		u = nil
		wake := r.openings.wake
		if len(r.awaited) > manyAwaited { // a step for each topic that asks to open would slow a large failover
			wake = nil
		}
		switch r.env.WaitFor(r.env.Until(nextTick), readDone, wake, ctx.Done(), r.stepNow) {
		case 0:
			u = r.inFlight.result
		case 1:
			if len(r.topics) > manyAwaited {
				r.env.WaitFor(min(tick, time.Duration(len(r.topics))*gatherPerTopic), ctx.Done())
			}
		}
	}
	r.env.Lock(&r.mu)
	defer r.mu.Unlock()
	r.disconnect()
}

// step stores whatever is due. u is the result of the read that was in flight, if that has just ended.
func (r *runner) step(ctx context.Context, u *update) error {
	if u != nil {
		r.rejectIfRestored(ctx, u)
		r.receive(u)
	}
	if err := r.followMirror(ctx); err != nil {
		return err
	}
	r.quiet.changed = false
	if r.last != nil {
		settingsErr := r.syncSettings(ctx)
		r.report(taskSettings, settingsErr)
		offsetsErr := cmp.Or(r.syncGroupSettings(ctx, u == r.last), r.syncOffsets(ctx))
		if r.report(taskOffsets, offsetsErr); cmp.Or(settingsErr, offsetsErr) != nil {
			r.quiet.end()
		}
		r.noticeLocalPolicies()
		for t := range shell.Entries(r.env, policyKinds) {
			r.report(t, r.syncPolicies(ctx, t, u == r.last))
		}
		if u == r.last {
			r.refillLostCopies(ctx)
			if err := r.noteProgress(ctx); err != nil {
				return err
			}
		}
	} else if r.readErr != nil {
		for _, t := range tasks {
			r.report(t, nil)
		}
	}
	err := cmp.Or(r.openTopics(ctx), r.saveProgress(ctx))
	r.settle()
	r.startRead(ctx)
	return err
}

func (r *runner) receive(u *update) {
	if r.inFlight.visible != nil {
		r.offsets.visible = r.inFlight.visible
	}
	started := r.inFlight.started
	r.inFlight = nil
	if u.err != nil {
		r.readErr, r.nextRead = fmt.Errorf("cannot read the source: %w", u.err), r.env.Now().Add(retryInterval)
		return
	}
	u.started = started // the look-up of groups was planned then, and knew of no later topic
	newFence := u.newestFence != 0 && (r.last == nil || r.last.newestFence != u.newestFence)
	r.readErr, r.last, r.readTime = nil, u, r.env.Since(u.started)
	if r.nextRead = u.started.Add(tick / 2); !u.feed {
		r.nextRead = r.env.Now().Add(r.reader.pollInterval)
	} else if u.holds {
		r.nextRead = u.started // the source sets the pace, and the next read carries the confirmation
	}
	if len(u.heldTopics) > 0 || newFence {
		r.describedAt = time.Time{} // the phase of a topic does not show in the image
	}
	if r.name == r.WitnessedMirror {
		r.readAt.Store(new(r.env.Now()))
	}
	r.source.merge(u)
	r.atTwoSites.note(r.env.Now(), u.atTwoSites...)
	if u.complete || len(u.topics)+len(u.deletedTopics) > 0 {
		r.quiet.end()
		r.settingsDirty, r.namesDirty[taskSettings] = true, true
		for name, t := range r.topics {
			if _, changed := u.topics[name]; changed || u.complete || len(u.deletedTopics) > 0 {
				t.planned = nil
			}
		}
	}
	if u.complete {
		r.offsets.all, r.offsets.missing = true, u.missingGroups
		r.limits = limitComparison{source: u.limits}
	}
	r.noteHiddenOffsets(u)
	if u.complete || u.groupSettings != nil {
		r.groupSettings.source, r.groupSettings.stored = u.groupSettings, false
	}
	for name := range u.groups {
		r.offsets.dirty[name] = true
	}
	for t, changed := range u.policies {
		r.policies.changed(t, changed, u.complete)
		r.namesDirty[t] = r.namesDirty[t] || u.complete || len(changed) > 0
	}
}

// nextQuery also reports whether a topic waits for the read.
func (r *runner) nextQuery() (q query, urgent bool) {
	if r.quiet.on {
		return query{topics: r.quiet.queried}, false
	}
	q.topics = make(map[string]bool, len(r.topics))
	for name, t := range r.topics {
		if t.follows() || t.suspended {
			q.topics[name] = true
			q.final = q.final || t.opening()
			urgent = urgent || r.readErr == nil && (!r.readSince(t.since) || t.opening() && (!r.readSince(t.openingAt) || r.env.Since(r.last.started) > tick/2))
		}
	}
	return q, urgent
}

func (r *runner) startRead(ctx context.Context) {
	q, urgent := r.nextQuery()
	if len(q.topics) == 0 && !r.awaitsTopics() {
		if !r.awaitsOpening(r.Cluster.Newest()) {
			r.sendLastReport(ctx)
			r.disconnect()
		}
		return
	}
	var resumeFrom cursor
	if q.final && r.readHangs() {
		resumeFrom = r.inFlight.from
		r.disconnect()
	}
	if r.inFlight != nil || !urgent && r.env.Now().Before(r.nextRead) {
		return
	}
	if r.reader == nil {
		if r.reader, r.readErr = r.newReader(r.mirror, r.config); r.readErr != nil {
			r.nextRead = r.env.Now().Add(retryInterval)
			return
		}
		r.reader.cursor = resumeFrom
	}
	own, err := r.groupsToLookUp(ctx)
	if err != nil {
		r.readErr, r.nextRead = err, r.env.Now().Add(retryInterval)
		return
	}
	if r.wantsComplete {
		r.reader.cursor, r.wantsComplete = cursor{}, false
	}
	q.live, q.report = r.liveMirroredGroups(ctx), r.standbyReport(urgent)
	reader, next := r.reader, &read{started: r.env.Now(), from: r.reader.cursor, final: q.final, done: make(chan struct{})}
	r.inFlight = next
	r.running.Go(r.env, func() {
		defer close(next.done)
		if next.visible, err = reader.visibleGroups(ctx, own); err != nil {
			next.result = &update{err: err}
			return
		}
		next.result = reader.read(ctx, q)
		r.findMissingGroups(ctx, reader, next.result)
	})
}

// readHangs reports whether an overdue read is in the way of a final one. Its connection may be dead while the source
// is well, and the request times out later than a switchover waits.
func (r *runner) readHangs() bool {
	return finalReadReconnects && r.inFlight != nil && !r.inFlight.final && r.last != nil && r.last.feed &&
		r.env.Since(r.inFlight.started) > maxLongPoll+r.readTime
}

// readSince reports whether the cached metadata is at least as new as the instant.
func (r *runner) readSince(instant time.Time) bool {
	return r.last != nil && !r.last.started.Before(instant)
}

func (r *runner) disconnect() {
	if r.reader != nil {
		r.running.Go(r.env, r.reader.close)
	}
	r.reader, r.inFlight, r.readErr = nil, nil, nil
}

// report records the outcome of a task. storeErr is the failure to store what was read, if any.
func (r *runner) report(t task, storeErr error) {
	if !r.config.enabled(t) || !r.active() {
		// After a failover the settings are still read while cleanup is suspended, and a rejoin waits for that.
		if t == taskSettings && r.last != nil && cmp.Or(r.readErr, r.last.errs[t], storeErr) == nil {
			r.lastSuccess[t] = r.last.started
		}
		delete(r.errs, t)
		return
	}
	err := cmp.Or(r.readErr, storeErr)
	if r.last != nil {
		err = cmp.Or(r.readErr, r.last.errs[t], storeErr)
	}
	if err == nil && r.inFlight != nil && r.env.Since(r.inFlight.started) > r.readPatience() {
		err = fmt.Errorf("the source has not responded for %s", r.env.Since(r.inFlight.started).Round(time.Second))
	}
	switch {
	case err == nil:
		r.lastSuccess[t] = r.last.started
		if r.errs[t] != nil {
			r.Log.Info("metadata sync recovered", "mirror", string(r.name), "task", string(t))
		}
	case r.errs[t] == nil && r.ctx.Err() == nil:
		r.Log.Warn("metadata sync is failing and will retry", "mirror", string(r.name), "task", string(t), "err", err)
	}
	r.errs[t] = err
}

// readPatience is how long a read may take before the source counts as unresponsive.
func (r *runner) readPatience() time.Duration { return 5*time.Second + 3*r.readTime }

// saveProgress checkpoints what a preview needs after a restart.
func (r *runner) saveProgress(ctx context.Context) error {
	changes := edits{}
	for t, dirty := range r.namesDirty {
		if dirty && t != taskQuotas {
			changes[namesKey(r.name, t)] = func(c *checkpoint) { c.Names, c.Listed = r.sourceNames(t), true }
		}
	}
	saved := r.store.get(successKey(r.name)).LastSuccess
	for t, at := range r.lastSuccess {
		if at.Sub(saved[t]) > repairInterval {
			changes[successKey(r.name)] = func(c *checkpoint) { c.LastSuccess = maps.Clone(r.lastSuccess) }
		}
	}
	if err := r.store.update(ctx, changes); err != nil {
		return err
	}
	clear(r.namesDirty)
	return nil
}

package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"lockstep/protocol/perr"
	"lockstep/protocol/standing"
	"lockstep/protocol/wire"
)

func (h holding) awaited() bool {
	return slices.ContainsFunc(h.source.Registrations, func(r sourceRegistration) bool { return r.Awaited })
}

func (h holding) released(by *siteState) bool {
	return slices.ContainsFunc(h.source.Registrations, func(r sourceRegistration) bool { return r.ClusterId == by.cluster && r.ReleaseNumber != 0 })
}

// resolve gives the topics that no site accepts writes for, or that home must take from a source that has lost records,
// a writer. It removes no record: a copy that only away has becomes writable there, and then moves home like any other.
func (r *pairRun) resolve(ctx context.Context, p plan) (acted bool, _ error) {
	conflicts := slices.DeleteFunc(slices.Clone(p.topics), func(t plannedTopic) bool { return t.order() != standing.Conflict })
	var closed []sourceTopic
	for _, t := range conflicts {
		switch successor := t.home.source.SuccessorCluster; {
		case r.mayReopen(t):
			closed = append(closed, t.home.source)
		case t.home.Holds == standing.HoldsHandedOver && successor == p.away.cluster: // it cannot follow a site that is closed for it
			return false, &WriterNeeded{fmt.Sprintf("cluster %s has handed topic %q over to cluster %s, which takes its writes: repeat the command with --writer %s, "+
				"and then run --switchover at cluster %[1]s", p.home.cluster, t.name, successor, wire.ShellQuote(successor))}
		}
	}
	if len(closed) > 0 {
		err := p.reopen(ctx, closed)
		if err == nil {
			r.changed("Reopened %d topic(s) at cluster %s, which continues from its own log", len(closed), p.home.cluster)
		}
		return true, err
	}
	if err := p.refuseKeptCopies(conflicts); err != nil {
		return false, err
	}
	if acted, err := r.askBeforeTakeover(ctx, p, conflicts); acted || err != nil {
		return acted, err
	}
	if err := r.closeUngated(ctx, p, conflicts); err != nil {
		return false, err
	}
	var err error
	for _, step := range []FailbackStep{FailbackRejoin, FailbackProtect} {
		at, _ := p.sides(step)
		takes := func(t plannedTopic) bool { return at == p.home || t.home.Holds == standing.HoldsNothing }
		err = errors.Join(err, byMirror(conflicts, step, takes, func(mirror string, names []string) error {
			acted = true
			return r.takeOver(ctx, at, mirror, names)
		}))
	}
	return acted, err
}

// mayReopen reports whether home may accept writes again for a conflicting topic that it has handed over. If a third site
// has it, and away accepts its writes too, away follows first. Both would otherwise acknowledge until away's losses are accepted.
func (r *pairRun) mayReopen(t plannedTopic) bool {
	secondWriter := r.Witness && t.home.Rival && !t.home.Ahead && t.away.Holds == standing.HoldsWritable && secondWriterStopsFirst
	return t.home.Holds == standing.HoldsHandedOver && !secondWriter
}

// moveLeftovers has each site move aside the topics that the other one took over and has deleted.
func (r *pairRun) moveLeftovers(ctx context.Context, p plan) (asked bool, err error) {
	for _, at := range []*siteState{p.away, p.home} {
		for _, name := range r.movedAside(at) {
			r.changedOnce(fmt.Sprintf("Moved topic %s aside at cluster %s, because the other site has deleted it; --prune removes the copy", name, at.cluster))
		}
		if at.mirror != nil && !asked && err == nil {
			asked, err = r.moveAside(ctx, at, r.leftovers[at.client])
		}
	}
	return asked, err
}

// did records a change unless its request failed.
func (r *pairRun) did(err error, format string, args ...any) error {
	if err == nil {
		r.changed(format, args...)
	}
	return err
}

// askAboutLosses lists all that is at stake at once: the tails of topics that are to start, and those of DIVERGED copies,
// which it recovers if the operator has accepted that.
func (r *pairRun) askAboutLosses(ctx context.Context, p plan) (acted bool, _ error) {
	err := r.askAboutTails(ctx, p)
	asked, asks := errors.AsType[*AcceptanceNeeded](err)
	if err != nil && !asks {
		return false, err
	}
	asked = cmp.Or(asked, &AcceptanceNeeded{})
	lost, topics := r.lostPartitions(p)
	if more, ok := errors.AsType[*AcceptanceNeeded](lost.refusal()); ok {
		asks, asked.Tails = true, append(asked.Tails, more.Tails...)
		asked.text = strings.Join(append(lost.findings, cmp.Or(asked.text, acceptRemedy)), "\n")
	} else if !asks && len(topics) > 0 {
		r.givenUp = append(r.givenUp, lost.contested...)
		if grew, _, err := p.grow(ctx, topics, r.changed); grew || err != nil {
			return true, err
		}
	}
	diverged := func(t plannedTopic) bool { return t.away.record.Phase == phaseDiverged }
	err = byMirror(p.topics, FailbackProtect, diverged, func(mirror string, names []string) error {
		acted = true
		accept := !asks && !slices.ContainsFunc(names, func(name string) bool { return !r.diverged[name] })
		results, err := p.away.client.RecoverTopics(ctx, mirror, names, accept)
		var recovered []string
		for _, t := range results {
			if refused, ok := errors.AsType[*Error](t.Err); ok && refused.Code == perr.InvalidClusterMirrorState {
				asked.text = strings.TrimSpace(refused.Text + "\n" + cmp.Or(asked.text, acceptRemedy))
			} else if t.Err == nil {
				recovered, r.diverged[t.Topic] = append(recovered, t.Topic), false
			}
		}
		if len(recovered) > 0 {
			r.changed("Recovering %d topic(s) at cluster %s", len(recovered), p.away.cluster)
			r.quarantines = &quarantines{p.away, recovered}
		}
		return errors.Join(err, topicErrors(results, perr.InvalidClusterMirrorState), r.reportQuarantine(ctx))
	})
	if asked.text != "" {
		return acted, errors.Join(asked, err)
	}
	return acted, err
}

// setPatterns gives the standby the pair's patterns, and then takes them from the writer.
func (r *pairRun) setPatterns(ctx context.Context, p plan) (changed bool, _ error) {
	m, at := p.away.patterns(), p.away
	include := r.selection.include
	if r.Witness { // the writer loses all its patterns below
		include = union(include, p.home.patterns().SyncPatterns)
	}
	change := PatternChange{Type: Sync, Include: lacking(m.SyncPatterns, include), Exclude: lacking(m.ExcludePatterns, r.selection.exclude)}
	for _, stop := range m.StoppedPatterns {
		if matches := matcher([]string{stop}); slices.ContainsFunc(p.topics, func(t plannedTopic) bool { return matches(t.name) }) {
			change.Drop = append(change.Drop, stop)
		}
	}
	for _, e := range lacking(slices.Concat(r.selection.exclude, change.Include, change.Drop), m.ExcludePatterns) {
		stale := !at.follows() && len(m.RetiredPatterns) > 0 // it is from the site's last time as the standby
		if stale || slices.ContainsFunc(p.topics, func(t plannedTopic) bool { return e == t.name || e == regexp.QuoteMeta(t.name) }) {
			change.Drop = append(change.Drop, e)
		}
	}
	text := fmt.Sprintf("Mirror %s at cluster %s selects %q", at.name, at.cluster, union(m.SyncPatterns, change.Include))
	if !at.follows() {
		text = fmt.Sprintf("Started mirror %s at cluster %s with the patterns %q", at.name, at.cluster, change.Include)
	}
	if len(change.Include)+len(change.Exclude)+len(change.Drop) == 0 {
		at, change = p.home, PatternChange{Drop: p.home.patterns().IncludePatterns}
		// Without a witness, the writer may follow the other site for other topics.
		change.Drop = slices.DeleteFunc(slices.Clone(change.Drop), func(d string) bool { return !r.Witness && !slices.Contains(r.selection.include, d) })
		for _, e := range p.home.patterns().ExcludePatterns {
			if slices.Contains(r.Topics, e) { // the next move would recall it
				change.Drop = append(change.Drop, e)
			}
		}
		if text = fmt.Sprintf("Dropped the patterns %q of mirror %s at cluster %s", change.Drop, at.name, at.cluster); len(change.Drop) == 0 {
			return false, nil
		}
	}
	_, err := at.client.AlterPatterns(ctx, at.name, change)
	return true, r.did(err, "%s", text)
}

func lacking(have, want []string) []string { return union(have, want)[len(have):] }

// protect removes what keeps the follower of a step from becoming SYNC.
func (r *pairRun) protect(ctx context.Context, p plan, step FailbackStep, topics []plannedTopic) error {
	at, leader := p.sides(step)
	r.wait(fmt.Sprintf("cluster %s is not SYNC for %s", at.cluster, summarize(step, topics)+p.throttle(ctx, step, topics)))
	if repaired, err := r.repair(ctx, p, step, topics); repaired || err != nil {
		return err
	}
	if err := r.releaseFormerMirrors(ctx, p, step, topics); err != nil {
		return err
	}
	for _, t := range topics {
		// A restored source can have fewer partitions. More of them change where keys go, so that is the operator's step.
		copied, count := t.follower(step).record, leader.counts[t.name]
		if mirroring(copied) && t.home.id == t.away.id && count < len(copied.Partitions) && text(copied.Partitions[count].ErrorMessage) != "" {
			return stateRefusal("topic %q has %d partitions at cluster %s and %d at the source: add partitions at the source, cluster %s, first",
				t.name, len(copied.Partitions), at.cluster, count, leader.cluster)
		}
	}
	// A copy that its source has replaced moves aside when the new topic starts.
	for i, t := range topics {
		if step == FailbackProtect && t.home.id != t.away.id && t.away.Holds == standing.HoldsCopy {
			topics[i].away = holding{}
		}
	}
	async := 0
	for _, t := range topics {
		if h := t.follower(step); mirroring(h.record) && h.record.DesiredMirrorType != Sync {
			async++
		}
	}
	started, err := r.follow(ctx, p, step, topics)
	if len(started) > 0 {
		r.changed("Started mirror %s at cluster %s: %d topic(s) of cluster %s", at.name, at.cluster, len(started), leader.cluster)
		if r.AcceptSource {
			r.quarantines = &quarantines{at, started}
		}
	}
	if async > 0 && err == nil {
		r.changed("Made %d topic(s) SYNC at cluster %s", async, at.cluster)
	}
	return errors.Join(err, r.reportQuarantine(ctx))
}

// repair resumes paused topics. Once in a run, it also restarts failed ones and lifts a hold at their source.
func (r *pairRun) repair(ctx context.Context, p plan, step FailbackStep, topics []plannedTopic) (acted bool, _ error) {
	at, leader := p.sides(step)
	paused := func(t plannedTopic) bool { return t.follower(step).record.Paused }
	err := byMirror(topics, step, paused, func(mirror string, names []string) error {
		acted = true
		results, err := at.client.ResumeTopics(ctx, mirror, names)
		return r.did(errors.Join(err, topicErrors(results, perr.MirrorTopicNotPaused)), "Resumed %d topic(s) at cluster %s", len(names), at.cluster)
	})
	if acted || r.retried[at.cluster] {
		return acted, err
	}
	if _, err := r.liftHold(ctx, at, leader); err != nil {
		return false, err
	}
	failed := func(t plannedTopic) bool {
		h := t.follower(step)
		return h.record.Phase == phaseFailed || h.record.Phase == phaseOrphaned && t.home.id == t.away.id
	}
	err = byMirror(topics, step, failed, func(mirror string, names []string) error {
		acted = true
		results, err := at.client.RecoverTopics(ctx, mirror, names, false)
		return r.did(errors.Join(err, topicErrors(results, perr.InvalidClusterMirrorState)), "Recovering %d topic(s) at cluster %s", len(names), at.cluster)
	})
	r.retried[at.cluster] = err == nil
	return acted, err
}

// releaseFormerMirrors ends the registrations that the follower's other mirrors have left for topics that it now copies by
// this one, as after its restore. They stop the high watermark, so the copy would never become SYNC.
func (r *pairRun) releaseFormerMirrors(ctx context.Context, p plan, step FailbackStep, topics []plannedTopic) error {
	at, leader := p.sides(step)
	stale := map[string][]string{}
	for _, t := range topics {
		copied, written := t.follower(step), leader.held[t.name]
		if copied.Holds != standing.HoldsCopy || written.Holds != standing.HoldsWritable {
			continue
		}
		for _, g := range written.source.Registrations {
			if g.Registered && g.ClusterId == at.cluster && g.MirrorName != copied.mirror {
				stale[g.MirrorName] = append(stale[g.MirrorName], t.name)
			}
		}
	}
	for _, name := range sorted(stale) {
		release, err := leader.client.Release(ctx, name, stale[name], ReleaseOptions{})
		if err != nil && !permanent(err) {
			return err
		}
		if err == nil {
			err = topicErrors(release.Topics)
		}
		if err != nil {
			r.wait(fmt.Sprintf("cluster %s still waits for mirror %s, and refuses to release it: %v", leader.cluster, name, err))
			continue
		}
		r.changedOnce(fmt.Sprintf("Cluster %s no longer waits for mirror %s, because another mirror at cluster %s copies its topics", leader.cluster, name, at.cluster))
	}
	return nil
}

// liftHold asks once in a run. The source refuses if nothing is held, and any other refusal shows in what the pair then waits for.
func (r *pairRun) liftHold(ctx context.Context, at, leader *siteState) (lifted bool, _ error) {
	if r.unheld[leader.cluster] {
		return false, nil
	}
	_, err := leader.client.Release(ctx, at.name, nil, ReleaseOptions{Unhold: true})
	if err != nil && !permanent(err) {
		return false, err
	}
	r.unheld[leader.cluster] = true
	return r.did(err, "Lifted the hold of mirror %s at cluster %s", at.name, leader.cluster) == nil, nil
}

// reportQuarantine says what the starts and recoveries with AcceptSource have given up.
func (r *pairRun) reportQuarantine(ctx context.Context) error {
	q := r.quarantines
	if q == nil {
		return nil
	}
	r.wait(fmt.Sprintf("cluster %s is comparing its logs with those of the other site", q.at.cluster))
	tails, err := q.at.client.AwaitQuarantine(ctx, q.at.name, q.topics)
	if permanent(err) && len(r.givenUp) > 0 {
		err = nil // the next round recovers a DIVERGED topic, or asks
	}
	if err == nil || permanent(err) || ctx.Err() != nil {
		for _, t := range tails {
			r.changed("%s", t.Quarantined())
		}
		r.quarantines = nil
	}
	return err
}

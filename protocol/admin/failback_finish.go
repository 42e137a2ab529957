package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"lockstep/protocol/standing"
)

// findReturning returns the topics that the old source has handed over or still expects the mirror for, and that the
// destination has since deleted, or of whose takeover it has lost the record.
//
// They are not deleted at the old source: a destination that was restored from a backup lacks topics too.
func (f Failback) findReturning(s failbackState) (topics []sourceTopic) {
	for _, t := range s.home.Sources {
		if !reopenDeletedTopics || s.home.ids[t.TopicName] != t.TopicId || f.Select != nil && !f.Select(t.TopicName) {
			continue
		}
		there := s.away.held[t.TopicName]
		gone, copied := there.Holds == standing.HoldsNothing, there.Holds == standing.HoldsCopy && there.mirror == f.Mirror && there.id == t.TopicId
		handedOver := t.Standing == standingSuperseded && t.SuccessorCluster == s.away.cluster && t.SuccessorMirror == f.Mirror
		mirrored := t.Standing == "PRIMARY" && slices.ContainsFunc(t.Registrations, func(r sourceRegistration) bool {
			return (r.Registered || r.ReleaseNumber != 0) && r.ClusterId == s.away.cluster && r.MirrorName == f.Mirror
		})
		if handedOver && (gone || copied) || mirrored && gone {
			topics = append(topics, t)
		}
	}
	return topics
}

// askAboutLostTopics holds back the handed-over topics whose deletion the destination does not confirm. It may have lost
// acknowledged records that a newer backup or a third site still has, and the old source would reuse their offsets.
func (r *failbackRun) askAboutLostTopics(ctx context.Context, state *failbackState) error {
	var ids [][16]byte
	for _, t := range state.returning {
		if t.Standing == standingSuperseded && !slices.Contains(r.returned, t.TopicName) {
			ids = append(ids, t.TopicId)
		}
	}
	deleted, err := r.Destination.ConfirmDeletions(ctx, ids)
	if err != nil {
		return err
	}
	for _, t := range state.returning {
		if slices.Contains(ids, t.TopicId) && !slices.Contains(deleted, t.TopicId) {
			state.lost = append(state.lost, t.TopicName)
		} else if slices.Contains(deleted, t.TopicId) {
			state.deleted = append(state.deleted, t.TopicName)
		}
	}
	state.sourceOnly = slices.DeleteFunc(state.sourceOnly, func(name string) bool { return slices.Contains(state.lost, name) })
	if r.AcceptSource {
		return nil
	}
	for _, name := range state.lost {
		state.conflicts = append(state.conflicts, name)
		state.skipped[name] = fmt.Sprintf("cluster %s took it over and no longer has what was written to it since: if a newer backup or a third site has "+
			"those records, restore them; if not, or if the topic was deleted, repeat with --accept-source to continue from the log of cluster %s", state.away.cluster, state.home.cluster)
	}
	state.returning = slices.DeleteFunc(state.returning, func(t sourceTopic) bool { return slices.Contains(state.lost, t.TopicName) })
	state.lost = nil
	return nil
}

// dropDeletedAtSource takes the topics out of the plan that the old source has taken over again and then deleted. The
// destination has not heard of that failover and still waits for the old source, which would copy them back.
func (f Failback) dropDeletedAtSource(ctx context.Context, state *failbackState) error {
	var ids [][16]byte
	for _, t := range state.topics {
		if t.home.Holds == standing.HoldsNothing && t.away.Gated && failbackKeepsDeletions {
			ids = append(ids, t.away.id)
		}
	}
	deleted, err := f.Source.ConfirmDeletions(ctx, ids)
	deleted = state.home.withoutUndone(deleted, state.away)
	state.topics = slices.DeleteFunc(state.topics, func(t plannedTopic) bool {
		gone := slices.Contains(deleted, t.away.id)
		if gone {
			state.deletedAtSource = append(state.deletedAtSource, t.name)
			state.skipped[t.name] = fmt.Sprintf("cluster %s took it over and has deleted it: delete it at cluster %s too", state.home.cluster, state.away.cluster)
		}
		return gone
	})
	return err
}

// returnDeletions lets the deletions of the acting writer come back, and reports whether the sites must be observed again.
// An old source of an older release keeps such a topic, and reopens it later.
func (r *failbackRun) returnDeletions(ctx context.Context, state failbackState) (changed bool, _ error) {
	for _, p := range []plan{state.plan, {home: state.away, away: state.home}} {
		for _, name := range r.movedAside(p.home) {
			r.notify(FailbackNotice{Differences: []Difference{{DifferentTopic, name, fmt.Sprintf(
				"cluster %s has deleted it, and cluster %s keeps a read-only copy under the name %s%s.ID", p.away.cluster, p.home.cluster, oldCopyPrefix, name)}}})
		}
	}
	if asked, err := r.moveAside(ctx, state.away, state.deletedAtSource); asked || err != nil {
		return asked, err
	}
	if len(state.deleted) > 0 && state.home.mirror == nil {
		if err := r.configureReverse(ctx, state); err != nil {
			return false, err
		}
	}
	return r.moveAside(ctx, state.home, state.deleted)
}

// finish restores the mirror's patterns and the returning topics, and reports whether all of that is in effect.
func (r *failbackRun) finish(ctx context.Context, state failbackState) (done bool, _ error) {
	if r.patterns == nil && state.patternsDue() {
		r.patterns = state.mirror.RetiredPatterns
	}
	var waiting []plannedTopic
	for _, t := range state.returning {
		if !slices.Contains(r.returned, t.TopicName) {
			r.returned = append(r.returned, t.TopicName)
		}
	}
	for _, name := range r.returned {
		t := planTopic(name, state.home, state.away)
		if t.home.Holds != standing.HoldsNothing && (t.away.record == nil || mirroring(t.away.record) && !inSync(t.away.record)) {
			waiting = append(waiting, t)
		}
	}
	if len(waiting)+len(state.returning) > 0 {
		r.report(FailbackProtect, summarize(FailbackProtect, waiting))
		// The patterns go first: once a topic is reopened, a repeated run cannot tell that they are due.
		if err := errors.Join(r.restorePatterns(ctx, state), state.reopen(ctx, state.returning)); err != nil {
			return false, err
		}
		return false, r.protect(ctx, state, FailbackProtect, waiting)
	}
	r.report(FailbackDone, summarize(FailbackDone, state.topics))
	if !state.patternsRestored() {
		return false, r.restorePatterns(ctx, state)
	}
	if !slices.ContainsFunc(state.topics, func(t plannedTopic) bool { return t.home.mirror == r.ReverseMirror() }) {
		return true, nil
	}
	err := r.returnTuning(ctx)
	if permanent(err) { // the writes have moved, so this is no reason to fail
		r.notify(FailbackNotice{Differences: []Difference{{DifferentMirror, r.ReverseMirror(), "it keeps the settings that it inherited: " + err.Error()}}})
		err = nil
	}
	return true, errors.Join(err, r.readMove(ctx, state))
}

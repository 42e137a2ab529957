package admin

import (
	"context"
	"errors"
	"slices"

	"lockstep/protocol/perr"
	"lockstep/protocol/wire"
)

// FindReverse sets Reverse if the old source has a witness for the mirror. Its mirror of the same name then catches up,
// as in an automatic rejoin, and the witness goes on deciding for the pair. Run calls it.
func (f *Failback) FindReverse(ctx context.Context) error {
	if f.Reverse != "" {
		return nil
	}
	home, err := f.Source.AutomaticFailover(ctx)
	if err != nil || !home.Witness || home.Mirror != f.Mirror {
		return err
	}
	destination, err := f.Destination.ClusterID(ctx)
	if err != nil || home.Peer != "" && home.Peer != destination {
		return err
	}
	// A failback that began while the old source ran without its witness goes on with the mirror that has its topics.
	mirrors, err := f.Source.DescribeTopics(ctx)
	if err == nil && !slices.ContainsFunc(mirrors, func(m describedMirror) bool {
		return m.MirrorName == f.ReverseMirror() && copies(m)
	}) {
		f.Reverse = f.Mirror
	}
	return err
}

func (f Failback) paired() bool { return f.Reverse == f.Mirror }

// lendPatterns gives the old source's mirror the patterns that an automatic rejoin would have given it. Without them
// the pair is not ready while the writes wait to move back.
func (f Failback) lendPatterns(ctx context.Context, state failbackState) error {
	if !f.paired() && !f.preparesWitnessedPair(state) || state.home.follows() || len(state.mirror.RetiredPatterns) == 0 || len(state.topics) == 0 ||
		slices.ContainsFunc(state.topics, func(t plannedTopic) bool { return !mirroring(t.home.record) || t.switching() }) {
		return nil
	}
	return f.givePatterns(ctx, state)
}

// preparesWitnessedPair reports whether the failback mirror is to stand in for the standby of a pair with a witness. It
// fails over without --force, so new topics must wait for it too.
func (f Failback) preparesWitnessedPair(state failbackState) bool {
	writer := state.away.failover()
	return f.Prepare && f.Select == nil && len(state.skipped) == 0 && writer.Witness && writer.Mirror == f.Mirror
}

func (f Failback) givePatterns(ctx context.Context, state failbackState) error {
	_, err := f.Source.AlterPatterns(ctx, f.ReverseMirror(), PatternChange{Include: state.mirror.RetiredPatterns, Exclude: state.mirror.ExcludePatterns, Type: Sync})
	return err
}

// moveClients fails back a pair with a witness that has no topics. The old source must first have become the standby,
// which gives it the users, ACLs and quotas of the outage. waits is false once there is nothing more to do for that.
func (r *failbackRun) moveClients(ctx context.Context, state failbackState) (waits bool, _ error) {
	if r.movedClients {
		// Restored patterns would open the old source's service listener before the destination has closed its own.
		return !state.away.follows() && state.home.patterns().PatternsUnconfirmed, nil
	}
	if len(state.topics)+len(state.returning)+len(state.sourceOnly)+len(state.leftovers) > 0 || len(state.mirror.RetiredPatterns) == 0 || !state.patternsDue() {
		return false, nil
	}
	followed := state.away.hasPatternsOf(state.home.cluster, r.Mirror)
	switch {
	case !r.paired() && followed:
		// Restored patterns would make each site the standby of the other, and open both service listeners.
		return true, stateRefusal("mirror %s has no topics, and cluster %s is its standby without a witness: start that site with its witness "+
			"if it had one, run --pair if it has lost its data, and then run --switchover there", wire.ShellQuote(r.Mirror), state.home.cluster)
	case !r.paired() && state.home.follows():
		// The topics were deleted after --prepare, so no switchover has ended the patterns that it lent.
		_, err := r.Source.AlterPatterns(ctx, r.ReverseMirror(), PatternChange{Drop: state.home.patterns().IncludePatterns})
		return true, err
	case !r.paired():
		return false, nil
	case !state.home.follows() && (followed && state.home.retired() == 0 || state.home.mirror == nil && len(state.home.ids) == 0):
		r.report(FailbackRejoin, "no topics")
		return true, r.followAgain(ctx, state)
	case !state.home.follows():
		// The old source keeps the patterns of such a takeover until it has rejoined.
		if waits = state.mirror.PatternsUnconfirmed && len(state.mirror.IncludePatterns) == 0 && state.home.hasPatternsOf(state.away.cluster, r.Mirror); waits {
			r.report(FailbackRejoin, "it rejoins by itself; if not, its status says why")
		}
		return waits, nil
	}
	r.report(FailbackSwitch, "no topics")
	_, err := r.Source.EndTopics(ctx, r.Mirror, nil, []string{".*"}, Switchover)
	if refused, ok := errors.AsType[*Error](err); ok && refused.Code == perr.InvalidClusterMirrorState {
		return true, errors.New(refused.Text) // it lacks a change, which a retry waits for
	}
	r.movedClients = err == nil
	return true, err
}

// awaitsRestoredSource reports whether the old source has a topic again whose deletion it confirmed before the takeover.
// Its automatic rejoin moves that aside.
func (f Failback) awaitsRestoredSource(state failbackState) bool {
	return f.paired() && !state.away.follows() && len(state.mirror.RetiredPatterns) > 0 && slices.ContainsFunc(state.returning, func(t sourceTopic) bool {
		return slices.ContainsFunc(state.mirror.DeletedTopics, func(kept DeletedCopy) bool { return kept.TopicId == t.TopicId })
	})
}

// followAgain makes an old source the standby that has lost its data, or was restored to before its rejoin.
func (r *failbackRun) followAgain(ctx context.Context, state failbackState) error {
	if err := r.configureReverse(ctx, state); err != nil {
		return err
	}
	return r.givePatterns(ctx, state)
}

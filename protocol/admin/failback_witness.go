package admin

import (
	"context"
	"errors"
	"slices"

	"lockstep/protocol/perr"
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
	if err == nil && (home.Peer == "" || home.Peer == destination) {
		f.Reverse = f.Mirror
	}
	return err
}

func (f Failback) paired() bool { return f.Reverse == f.Mirror }

// lendPatterns gives the old source's mirror the patterns that an automatic rejoin would have given it. Without them
// the pair is not ready while the writes wait to move back.
func (f Failback) lendPatterns(ctx context.Context, state failbackState) error {
	if !f.paired() || state.home.follows() || len(state.mirror.RetiredPatterns) == 0 || len(state.topics) == 0 ||
		slices.ContainsFunc(state.topics, func(t plannedTopic) bool { return !mirroring(t.home.record) || t.switching() }) {
		return nil
	}
	_, err := f.Source.AlterPatterns(ctx, f.Reverse, PatternChange{Include: state.mirror.RetiredPatterns, Exclude: state.mirror.ExcludePatterns, Type: Sync})
	return err
}

// moveClients fails back a pair with a witness that has no topics. The old source must first have become the standby,
// which gives it the users, ACLs and quotas of the outage. waits is false once there is nothing more to do for that.
func (r *failbackRun) moveClients(ctx context.Context, state failbackState) (waits bool, _ error) {
	if r.movedClients {
		// Restored patterns would open the old source's service listener before the destination has closed its own.
		return !state.away.follows() && state.home.patterns().PatternsUnconfirmed, nil
	}
	if !r.paired() || len(state.topics)+len(state.returning)+len(state.sourceOnly)+len(state.leftovers) > 0 ||
		len(state.mirror.RetiredPatterns) == 0 || !state.patternsDue() {
		return false, nil
	}
	if !state.home.follows() {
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

func (s *siteState) hasPatternsOf(cluster, mirror string) bool {
	for _, p := range s.RegisteredPatterns {
		if p.ClusterId == cluster && p.MirrorName == mirror && len(p.IncludePatterns) > 0 {
			return true
		}
	}
	return false
}

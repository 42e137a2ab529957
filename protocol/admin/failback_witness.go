package admin

import (
	"context"
	"slices"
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

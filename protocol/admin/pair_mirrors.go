package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"lockstep/protocol/perr"
	"lockstep/protocol/properties"
)

// configure gives both sites the mirror, with the policy of the one that was in force last. The writer's is idle, and
// keeps the settings for a move of the writes or the loss of the standby.
func (r *pairRun) configure(ctx context.Context, p plan, step FailbackStep) (changed bool, _ error) {
	follower, _ := p.sides(step)
	// The tails of a later step are listed at the start, which needs the mirror that will cut them.
	comparesAway := slices.ContainsFunc(p.topics, func(t plannedTopic) bool { return t.step() == FailbackProtect })
	needs := func(s *siteState) bool { return s == follower || s == p.away && comparesAway }
	if r.configured[p.home.cluster] && follower.mirror != nil && (!needs(p.away) || p.away.mirror != nil) {
		return false, nil
	}
	first, second := p.byRecency()
	before, optional := len(r.Changes), !r.Witness && !needs(second) && len(r.given(second).Config) == 0
	err := r.configureSite(ctx, first, second, nil)
	if err == nil && (!optional || len(r.Changes) > before) {
		var policy mirrorSettings
		if policy, err = first.client.mirrorSettings(ctx, first.name); err == nil {
			err = r.configureSite(ctx, second, first, policy)
		}
		if err != nil && optional {
			r.changed("Warning: only cluster %s has the settings of the pair, so give --reverse-config or --mirror-config for the other: %v", first.cluster, err)
			err = nil
		}
	}
	r.configured[p.home.cluster] = err == nil
	return len(r.Changes) > before, err
}

// byRecency returns first the site whose mirror was in force last.
func (p plan) byRecency() (newer, older *siteState) {
	later := p.home.era() > p.away.era() || p.home.era() == p.away.era() && p.home.follows()
	if p.home.mirror != nil && (p.away.mirror == nil || !p.away.follows() && later) {
		return p.home, p.away
	}
	return p.away, p.home
}

// given returns what the caller has said about a site.
func (r *pairRun) given(s *siteState) PairSite {
	if s.client == r.Pair.Source.Client {
		return r.Pair.Source
	}
	return r.Pair.Destination
}

func (r *pairRun) configureSite(ctx context.Context, at, other *siteState, policy mirrorSettings) (err error) {
	name, chosen := at.name, mirrorSettings{}
	for _, setting := range policySettings {
		if value, given := properties.MirrorSetting(r.given(other).Config, setting); given {
			chosen[setting] = value
		}
	}
	maps.Copy(chosen, r.given(at).Config)
	current := mirrorSettings{"bootstrap.servers": r.given(other).Address}
	if at.mirror != nil {
		if current, err = at.client.mirrorSettings(ctx, name); err != nil {
			return err
		}
	}
	next := maps.Clone(current)
	maps.Copy(next, chosen)
	if policy != nil {
		next, _ = inherit(policy, next, chosen, !copies(at.patterns())) // an operator may have removed a borrowed throttle since
	}
	for setting, implicit := range implicitSettings {
		if _, given := properties.MirrorSetting(current, setting); !given && at.mirror != nil && next[setting] == implicit {
			delete(next, setting) // it would change nothing
		}
	}
	switch {
	case at.mirror == nil:
		next["source.cluster.id"] = other.cluster
		if _, err = at.client.CreateMirror(ctx, name, next); err == nil {
			r.changed("Created mirror %s at cluster %s", name, at.cluster)
			if _, inherited := properties.MirrorSetting(policy, copyIfAllowedSetting); inherited || other.mirror == nil {
				r.copyIfAllowed(ctx, at, next)
			}
		}
	case !maps.Equal(current, next):
		if err = at.client.replaceMirrorSettings(ctx, name, current, next); err == nil {
			r.changed("Updated %q of mirror %s at cluster %s", differingKeys(current, next), name, at.cluster)
		}
	}
	if refused, ok := errors.AsType[*Error](err); ok && refused.Code == perr.ClusterMirrorAlreadyExists {
		return fmt.Errorf("mirror %s has just been created at cluster %s", name, at.cluster) // the next round adopts it
	}
	if err != nil {
		return fmt.Errorf("set up mirror %s at cluster %s: %w", name, at.cluster, err)
	}
	return nil
}

func union(a, b []string) []string {
	all := slices.Clone(a)
	for _, item := range b {
		if !slices.Contains(all, item) {
			all = append(all, item)
		}
	}
	return all
}

func differingKeys(a, b mirrorSettings) []string {
	return slices.DeleteFunc(union(sorted(a), sorted(b)), func(name string) bool {
		x, inA := a[name]
		y, inB := b[name]
		return inA == inB && x == y
	})
}

// DifferingPolicy names the settings in which this cluster's mirror would protect topics differently from one with the
// given settings.
func (c *Client) DifferingPolicy(ctx context.Context, mirror string, settings map[string]string) ([]string, error) {
	own, err := c.mirrorSettings(ctx, mirror)
	if err != nil {
		return nil, err
	}
	value := func(m mirrorSettings, name string) string {
		if value, given := properties.MirrorSetting(m, name); given {
			return value
		}
		return implicitSettings[name]
	}
	return slices.DeleteFunc(slices.Clone(policySettings), func(name string) bool { return value(own, name) == value(settings, name) }), nil
}

// mayHaveStaleHold reports whether a hold at the standby could only be left from its time as the writer. That would keep
// home from rejoining after the next failover. A hold is lifted by name, so it must not be meant for a third site.
func (p plan) mayHaveStaleHold() bool {
	idle := p.home.patterns()
	stale := !copies(idle) && len(idle.IncludePatterns) == 0
	for _, g := range p.away.RegisteredPatterns {
		stale = stale && (g.MirrorName != p.home.name || g.ClusterId == p.home.cluster)
	}
	for _, t := range p.away.Sources {
		for _, g := range t.Registrations {
			stale = stale && (g.MirrorName != p.home.name || g.ClusterId == p.home.cluster)
		}
	}
	return stale
}

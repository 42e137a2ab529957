package admin

import (
	"context"
	"errors"
	"slices"
	"strings"

	"lockstep/protocol/perr"
)

// forgetIdleMirrors frees each site from the other's mirrors that copy nothing. A restore, a wipe or a deletion
// can leave their registrations behind, which hold acks or count as a release.
func (r *pairRun) forgetIdleMirrors(ctx context.Context, p plan) (bool, error) {
	running := map[string]bool{p.away.name: true}
	for _, m := range p.away.Mirrors {
		running[m.MirrorName] = running[m.MirrorName] || copies(m) || len(m.IncludePatterns) > 0
		// Its patterns can never apply while the pair's mirror has the same ones.
		if m.MirrorName != p.away.name && m.SourceClusterId == p.home.cluster && !copies(m) && len(m.IncludePatterns) > 0 && len(lacking(r.selection.include, m.IncludePatterns)) == 0 {
			_, err := p.away.client.AlterPatterns(ctx, m.MirrorName, PatternChange{Drop: m.IncludePatterns})
			return true, r.did(err, "Dropped the patterns %q of mirror %s at cluster %s, because mirror %s has them", m.IncludePatterns, m.MirrorName, p.away.cluster, p.away.name)
		}
	}
	var names []string
	for _, t := range p.topics {
		for _, g := range t.home.source.Registrations {
			if g.ClusterId == p.away.cluster && (g.Registered || g.Awaited || g.ReleaseNumber != 0) {
				names = union(names, []string{g.MirrorName})
			}
		}
	}
	for _, g := range p.home.RegisteredPatterns {
		if g.ClusterId == p.away.cluster && len(g.IncludePatterns) > 0 {
			names = union(names, []string{g.MirrorName})
		}
	}
	if forgot, err := r.forget(ctx, p.home, p.away, slices.DeleteFunc(names, func(name string) bool { return running[name] })); forgot || err != nil {
		return forgot, err
	}
	if released, err := r.releaseMovedTopics(ctx, p); released || err != nil {
		return released, err
	}
	// With a witness, a restored standby drops such patterns itself. A topic that the operator must delete stays closed.
	return r.forget(ctx, p.away, p.home, p.abandonedPatterns(!r.Witness && r.outlived == nil))
}

// releaseMovedTopics ends the registrations that hold acks for a mirror whose topic another mirror of its site copies.
// A restore of that site can leave them behind.
func (r *pairRun) releaseMovedTopics(ctx context.Context, p plan) (released bool, _ error) {
	stale := p.staleRegistrations()
	for _, mirror := range sorted(stale) {
		release, err := p.home.client.Release(ctx, mirror, stale[mirror], ReleaseOptions{Force: p.home.mayForce(mirror)})
		err = r.did(errors.Join(err, topicErrors(release.Topics)), "Cluster %s no longer waits for mirror %s for the topics %q, which another mirror copies", p.home.cluster, mirror, stale[mirror])
		if err != nil {
			return false, err
		}
	}
	return len(stale) > 0, nil
}

// staleRegistrations lists those topics by mirror.
func (p plan) staleRegistrations() map[string][]string {
	stale := map[string][]string{}
	for _, t := range p.topics {
		for _, g := range t.home.source.Registrations {
			if g.ClusterId == p.away.cluster && g.Registered && g.MirrorName != t.away.mirror && inSync(t.away.record) {
				stale[g.MirrorName] = append(stale[g.MirrorName], t.name)
			}
		}
	}
	return stale
}

// abandonedPatterns names the writer's mirrors whose patterns keep the standby's new topics closed, and will never be withdrawn.
// A wipe of the writer leaves them, and so does a restore of the standby, whose mirror at the writer is then idle.
func (p plan) abandonedPatterns(includeIdle bool) (names []string) {
	var waits bool
	for _, h := range p.away.held {
		waits = waits || h.awaited()
	}
	for _, g := range p.away.RegisteredPatterns {
		if g.ClusterId != p.home.cluster || len(g.IncludePatterns) == 0 {
			continue
		}
		i := slices.IndexFunc(p.home.Mirrors, func(m describedMirror) bool { return m.MirrorName == g.MirrorName })
		if i < 0 {
			names = append(names, g.MirrorName)
		} else if m := p.home.Mirrors[i]; (waits || !g.Released) && includeIdle && !copies(m) && len(m.IncludePatterns) == 0 && !m.PatternsUnconfirmed {
			names = append(names, g.MirrorName)
		}
	}
	return names
}

// forget releases mirrors of the destination at their source for good, each once in a run.
func (r *pairRun) forget(ctx context.Context, source, destination *siteState, names []string) (forgot bool, _ error) {
	for _, name := range names {
		key := destination.cluster + "/" + name
		if r.forgotten[key] {
			continue
		}
		// A list leaves out what ACLs hide, and a request by name does not.
		_, err := destination.client.Describe(ctx, name)
		if refused, ok := errors.AsType[*Error](err); err == nil || ok && refused.Code == perr.UnknownClusterMirror {
			var release Release
			if release, err = source.client.Release(ctx, name, nil, ReleaseOptions{Forget: true, Force: source.mayForce(name)}); err == nil && topicErrors(release.Topics) == nil {
				r.changed("Cluster %s no longer waits for mirror %s, which copies nothing at cluster %s", source.cluster, name, destination.cluster)
			}
		}
		if err != nil && !permanent(err) {
			return false, err
		}
		r.forgotten[key], forgot = true, true
	}
	return forgot, nil
}

// mayForce reports whether the release of an idle mirror is forced, as that of a pair's failback mirror must be. Force would
// also reopen the topics that a mirror has taken over.
func (s *siteState) mayForce(idle string) bool {
	return strings.HasSuffix(idle, failbackSuffix) && !slices.ContainsFunc(s.Sources, func(t sourceTopic) bool { return t.Standing == standingSuperseded })
}

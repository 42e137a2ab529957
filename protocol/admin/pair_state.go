package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"lockstep/protocol/wire"
)

// defaultMirror names the mirrors of a new pair that was given no name.
const defaultMirror = "dr"

// WriterNeeded is the error of a Pair that cannot tell which site's records count. Running it again with Writer
// decides that. It wraps an *Error.
type WriterNeeded struct{ text string }

func (e *WriterNeeded) Error() string { return e.Unwrap().Error() }

func (e *WriterNeeded) Unwrap() error { return stateRefusal("%s", e.text) }

// observe returns Source as home and Destination as away, with the pair's mirror at each.
func (r *pairRun) observe(ctx context.Context) (p plan, err error) {
	if p.home, p.away, err = observeSites(ctx, r.Pair.Source.Client, r.Pair.Destination.Client); err != nil {
		return p, err
	}
	a, b := p.away, p.home
	if a.cluster == b.cluster {
		return p, stateRefusal("%s and %s are both cluster %s: give the addresses of two sites", r.Pair.Destination.Address, r.Pair.Source.Address, a.cluster)
	}
	if r.Writer != "" && r.Writer != a.cluster && r.Writer != b.cluster {
		return p, stateRefusal("--writer %s is neither of the two sites: name cluster %s or %s", wire.ShellQuote(r.Writer), a.cluster, b.cluster)
	}
	name, known := cmp.Or(r.Pair.Mirror, a.failoverMirrorWith(b), b.failoverMirrorWith(a)), union(a.mirrorsWith(b), b.mirrorsWith(a))
	if f := a.failover(); f.Witness && f.Peer == b.cluster && name == (Failback{Mirror: f.Mirror}).ReverseMirror() {
		name = f.Mirror // status names the mirror that a failback has left behind
	}
	// A site's witness may be for its mirror of a third site.
	r.Witness = slices.ContainsFunc([]*siteState{a, b}, func(s *siteState) bool {
		return s.failover().Witness && (s.failover().Mirror == name || a.failover().Witness && b.failover().Witness)
	})
	if r.Witness {
		a.useMirror(name)
		b.useMirror(name)
		return p, errors.Join(a.checkWitness(), b.checkWitness(), a.checkSource(b), b.checkSource(a))
	}
	unnamed := name == ""
	name = cmp.Or(name, append(known, unusedMirrorName(a, b))[0])
	r.chooseMirror(a, name, b)
	r.chooseMirror(b, name, a)
	if unnamed && slices.ContainsFunc(known, func(other string) bool { return a.runsBeside(other, b) || b.runsBeside(other, a) }) {
		return p, stateRefusal("clusters %s and %s have the mirrors %q of each other: choose one with --mirror", a.cluster, b.cluster, known)
	}
	return p, errors.Join(a.checkSource(b), b.checkSource(a))
}

func (s *siteState) failover() AutomaticFailover {
	return automaticFailoverOf(s.DescribeClusterMirrorsResponse)
}

// unusedMirrorName avoids the default if a site uses that with a third one. An empty site may replace that one, which checkSource explains.
func unusedMirrorName(a, b *siteState) string {
	taken := func(s *siteState) bool {
		return slices.ContainsFunc(s.Mirrors, func(m describedMirror) bool { return m.MirrorName == defaultMirror })
	}
	if taken(a) && len(b.ids) > 0 || taken(b) && len(a.ids) > 0 {
		return mirrorBetween(a.cluster, b.cluster)
	}
	return defaultMirror
}

func mirrorBetween(a, b string) string { return min(a, b) + "-" + max(a, b) }

// failoverMirrorWith is the site's --failover-mirror, unless that pairs it with a third site.
func (s *siteState) failoverMirrorWith(other *siteState) string {
	if f := s.failover(); f.Peer == "" || f.Peer == other.cluster || other.failover().Witness {
		return f.Mirror
	}
	return ""
}

// chooseMirror keeps an earlier round's choice of another mirror while that copies topics. The choice depends on the
// patterns, which the run changes.
func (r *pairRun) chooseMirror(s *siteState, name string, other *siteState) {
	chosen := r.halves[s.cluster]
	if s.useMirror(chosen); chosen == name || !copies(s.patterns()) {
		s.useMirror(s.counterpart(name, other))
	}
	r.halves[s.cluster] = s.name
}

// mirrorsWith names the site's mirrors of the other one, and those of the other one that have registered here.
func (s *siteState) mirrorsWith(other *siteState) (names []string) {
	for _, m := range s.Mirrors {
		if m.SourceClusterId == other.cluster {
			names = append(names, m.MirrorName)
		}
	}
	for _, r := range s.RegisteredPatterns {
		if r.ClusterId == other.cluster {
			names = union(names, []string{r.MirrorName})
		}
	}
	return names
}

// counterpart names the site's half of the pair. The mirror of that name may be idle or missing, while another one has
// its topics, such as the reverse mirror of a failback.
func (s *siteState) counterpart(name string, other *siteState) string {
	if s.useMirror(name); copies(s.patterns()) {
		return name
	}
	found, selects := name, matcher(s.patterns().IncludePatterns)
	for _, topic := range sorted(s.held) {
		ours, theirs := s.held[topic], other.held[topic]
		switch related := selects(topic) || theirs.mirror == name || ours.registered(other, name) || theirs.registered(s, name); {
		case !related || ours.mirror == "":
		case mirroring(ours.record):
			return ours.mirror
		case s.mirror == nil:
			found = ours.mirror
		}
	}
	return found
}

// registered reports whether the site that holds the topic knows of a mirror at another site that copies it, or once did.
func (h holding) registered(by *siteState, mirror string) bool {
	return h.source.SuccessorCluster == by.cluster && h.source.SuccessorMirror == mirror ||
		slices.ContainsFunc(h.source.Registrations, func(r sourceRegistration) bool { return r.ClusterId == by.cluster && r.MirrorName == mirror })
}

func copies(m describedMirror) bool {
	return slices.ContainsFunc(m.Topics, func(t describedTopic) bool { return mirroring(&t) })
}

// runsBeside reports whether the site follows the other one by a mirror of that name, which is not the pair's. What a
// failback has left does not count.
func (s *siteState) runsBeside(name string, other *siteState) bool {
	reverse := name == Failback{Mirror: other.name}.ReverseMirror() || s.name == Failback{Mirror: name}.ReverseMirror()
	return name != s.name && slices.ContainsFunc(s.Mirrors, func(m describedMirror) bool {
		return (!reverse || copies(m)) && m.MirrorName == name && m.SourceClusterId == other.cluster && len(m.Topics)+len(m.IncludePatterns) > 0
	})
}

// checkWitness names the flags that the site lacks.
func (s *siteState) checkWitness() error {
	switch f := s.failover(); {
	case f.Mirror == "":
		return stateRefusal("cluster %s runs without --failover-mirror and --witness-etcd: restart it with --failover-mirror %s --witness-etcd URL. "+
			"If it has them, you lack DESCRIBE on that mirror", s.cluster, wire.ShellQuote(s.name))
	case f.Mirror != s.name:
		return stateRefusal("cluster %s runs with --failover-mirror %s, not %s: both sites and --mirror need the same name", s.cluster, wire.ShellQuote(f.Mirror), s.name)
	case !f.Witness:
		return stateRefusal("cluster %s runs without --witness-etcd: restart it with the URL of the witness", s.cluster)
	case f.Clash:
		return stateRefusal("cluster %s reports: %s", s.cluster, f.Reason)
	}
	return nil
}

func (s *siteState) checkSource(other *siteState) error {
	if s.mirror == nil || s.mirror.SourceClusterId == other.cluster {
		return nil
	}
	return stateRefusal("mirror %s of cluster %s follows cluster %s, not %s: check the addresses. If %[4]s replaces %[3]s, start it on empty directories "+
		"with --cluster-id %[3]s, or --delete that mirror, after a --stop of any topics that it still copies", wire.ShellQuote(s.name), s.cluster, wire.ShellQuote(s.mirror.SourceClusterId), other.cluster)
}

// patterns is the site's mirror, or an empty one.
func (s *siteState) patterns() describedMirror { return *cmp.Or(s.mirror, &describedMirror{}) }

func (s *siteState) follows() bool { return len(s.patterns().IncludePatterns) > 0 }

// era is that of the newest topic in the site's mirror. The mirror with the higher one was in force last.
func (s *siteState) era() (era int64) {
	for _, t := range s.patterns().Topics {
		era = max(era, t.Era)
	}
	return era
}

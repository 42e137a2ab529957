package admin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"

	"lockstep/protocol/standing"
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

// selection says which topics a pair protects.
type selection struct{ include, exclude []string }

// recall finds the patterns that were in force last. A source still has those of a mirror that was wiped or deleted.
func (p plan) recall() selection {
	var running, registered, retired selection
	add := func(to *selection, include, exclude []string) {
		if len(include) > 0 {
			to.include, to.exclude = union(to.include, include), union(to.exclude, exclude)
		}
	}
	for _, pair := range [][2]*siteState{{p.home, p.away}, {p.away, p.home}} {
		s, other, m := pair[0], pair[1], pair[0].patterns()
		add(&running, m.IncludePatterns, m.ExcludePatterns)
		if s.era() >= other.era() || len(other.patterns().RetiredPatterns) == 0 {
			add(&retired, m.RetiredPatterns, m.ExcludePatterns)
		}
		// A failback registers only the names of its topics, and leaves the pair's patterns with the original mirror.
		if s.name == other.name+failbackSuffix && copies(m) && len(other.patterns().RetiredPatterns) > 0 {
			continue
		}
		for _, r := range other.RegisteredPatterns {
			if r.ClusterId == s.cluster && r.MirrorName == s.name && len(m.RetiredPatterns) == 0 {
				add(&registered, r.IncludePatterns, r.ExcludePatterns)
			}
		}
	}
	if len(running.include) > 0 {
		// A pattern that was stopped alone comes back with its topics.
		add(&running, slices.DeleteFunc(retired.include, func(pattern string) bool {
			return !slices.ContainsFunc(sorted(p.home.held), matcher([]string{pattern}))
		}), nil)
		return running
	}
	if len(registered.include) > 0 {
		return registered
	}
	if len(retired.include) > 0 {
		return retired // the other site's exclusions are from before the last move
	}
	return selection{nil, union(p.home.patterns().ExcludePatterns, p.away.patterns().ExcludePatterns)}
}

func (p plan) followerOf(cluster string) *siteState {
	if cluster == p.home.cluster {
		return p.away
	}
	return p.home
}

// onceSelected matches the names that an ended mirror of the other site would protect.
func (s *siteState) onceSelected(other *siteState) func(string) bool {
	var patterns []string
	for _, m := range s.Mirrors {
		if m.SourceClusterId == other.cluster {
			patterns = append(patterns, m.RetiredPatterns...)
		}
	}
	return matcher(patterns)
}

// selectedBy reports whether the patterns that a mirror of the other site has registered here select a topic.
func (s *siteState) selectedBy(other *siteState, topic string) bool {
	for _, r := range s.RegisteredPatterns {
		if r.ClusterId == other.cluster && r.MirrorName == other.name {
			return matcher(r.IncludePatterns)(topic) && !matcher(r.ExcludePatterns)(topic)
		}
	}
	return false
}

// awaitsStart matches the topics that the other site took over, and that this one selects but does not copy yet. An
// interrupted run has set the patterns, and its repetition must finish it even if it names other topics.
func (s *siteState) awaitsStart(other *siteState) func(string) bool {
	selected := matcher(s.patterns().SyncPatterns)
	return func(name string) bool {
		return s.held[name].Holds != standing.HoldsCopy && other.held[name].TookOver && selected(name)
	}
}

// tookOverBy reports whether the other site has handed a topic over to this mirror, which need not be the one that now runs.
func (s *siteState) tookOverBy(mirror string, other *siteState, topic string) bool {
	h := s.held[topic]
	return h.TookOver && h.mirror == mirror && other.held[topic].Holds == standing.HoldsHandedOver
}

// isCopying reports whether the pair's mirror at this site copies a topic.
func (s *siteState) isCopying(topic string) bool {
	h := s.held[topic]
	return h.mirror == s.name && mirroring(h.record)
}

// selectTopics adds the pair's topics to the plan, except those whose deletion the other site confirms.
func (r *pairRun) selectTopics(ctx context.Context, p *plan) error {
	if r.selection == nil {
		had := p.recall()
		// The mirror that the operator has named may be idle beside the one that copies the topics.
		for _, m := range slices.Concat(p.home.Mirrors, p.away.Mirrors) {
			if m.MirrorName == r.Pair.Mirror && (m.SourceClusterId == p.home.cluster || m.SourceClusterId == p.away.cluster) {
				had.include = union(had.include, m.IncludePatterns)
				if follower := p.followerOf(m.SourceClusterId); follower.name != m.MirrorName || !r.Witness && len(r.Topics) == 0 {
					had.include = union(had.include, m.RetiredPatterns)
				}
			}
		}
		// A pair with a witness is ready only with all its topics, so a repeated command must not leave out those of its first run.
		if len(r.Topics) > 0 && !r.Witness && (p.home.follows() || p.away.follows()) {
			had.include = nil
		}
		// Whatever an older mirror excludes, a topic is in the pair if it has moved since, if it waits for a site that does not
		// copy it, or if the pair's mirror copies it.
		for _, pair := range [][2]*siteState{{p.home, p.away}, {p.away, p.home}} {
			s, other := pair[0], pair[1]
			for name, h := range s.held {
				if h.Holds == standing.HoldsHandedOver && !h.Rival || h.Gated && other.held[name].Holds != standing.HoldsCopy || s.isCopying(name) {
					had.exclude = slices.DeleteFunc(slices.Clone(had.exclude), func(e string) bool { return e == name || e == regexp.QuoteMeta(name) })
				}
			}
		}
		r.selection = &selection{union(r.Topics, had.include), union(r.Exclude, slices.DeleteFunc(had.exclude, func(e string) bool { return slices.Contains(r.Topics, e) }))}
	}
	included, excluded, excludedNow := matcher(r.selection.include), matcher(r.selection.exclude), matcher(r.Exclude)
	stopped := matcher(slices.Concat(p.home.patterns().StoppedPatterns, p.away.patterns().StoppedPatterns))
	awaitsStart := map[*siteState]func(string) bool{p.home: p.home.awaitsStart(p.away), p.away: p.away.awaitsStart(p.home)}
	// A topic that was started by name, or whose pattern was dropped, is known by its record or its registration.
	belongs := func(s, other *siteState, name string) bool {
		h := s.held[name]
		// A wiped successor no longer knows the mirror that the topic was handed to.
		moved := s.tookOverBy(r.Pair.Mirror, other, name) || h.Holds == standing.HoldsHandedOver && h.registered(other, r.Pair.Mirror)
		return len(r.Topics) == 0 && (h.mirror == s.name || h.registered(other, other.name) || moved) || awaitsStart[s](name) || r.Witness && s.isCopying(name)
	}
	var chained []plannedTopic
	names := maps.Clone(p.home.held)
	maps.Copy(names, p.away.held)
	for _, name := range sorted(names) {
		t := planTopic(name, p.home, p.away)
		// A --start can have overruled a saved exclusion.
		started := (p.home.isCopying(name) || p.away.isCopying(name)) && !excludedNow(name)
		switch {
		case excluded(name) && !r.names(name) && !started, !included(name) && !belongs(p.home, p.away, name) && !belongs(p.away, p.home, name):
		case t.home.foreign || t.away.foreign:
			chained = append(chained, t)
		case stopped(name) && len(r.Topics) > 0 && r.Writer == "" && !r.names(name):
		default:
			p.topics = append(p.topics, t)
		}
	}
	r.chained, r.movedAway = chained, nil
	third := plan{p.home, p.away, chained}
	for _, third := range []plan{third, third.reversed()} {
		// The status of a source warns of a topic that a running SYNC pattern selects and does not protect.
		selected := matcher(third.away.patterns().SyncPatterns)
		wanted := func(topic string) bool { return r.names(topic) || selected(topic) }
		if err := r.leaveThirdSite(ctx, third, wanted); err != nil {
			return err
		}
		if len(r.Topics) > 0 && !r.Witness { // the named topics come first, or two such commands could each ask for the other
			third.topics = slices.DeleteFunc(slices.Clone(third.topics), func(t plannedTopic) bool { return !wanted(t.name) })
			if len(p.topics) > 0 {
				r.movedAway = cmp.Or(r.movedAway, third.redirect(wanted, false))
				third.topics = slices.DeleteFunc(third.topics, func(t plannedTopic) bool { return !r.names(t.name) })
			}
		}
		// A pair with a witness is not ready while it leaves out a topic that it selects.
		if err := third.redirect(func(topic string) bool { return r.Witness || wanted(topic) }, r.Witness); err != nil {
			return err
		}
	}
	// The other topics come first, because a site takes nothing back from a third one while its peer writes alone.
	if r.Witness {
		r.movedAway = cmp.Or(third.movedAway(len(p.topics) == 0), third.reversed().movedAway(len(p.topics) == 0))
	}
	r.leftovers = map[*Client][]string{}
	for range 2 {
		if err := p.dropLeftovers(ctx, r.leftovers); err != nil {
			return err
		}
		*p = p.reversed()
	}
	return nil
}

// names reports whether the operator has asked for a topic by its name, and not only by a pattern.
func (r *pairRun) names(topic string) bool { return slices.Contains(r.Topics, regexp.QuoteMeta(topic)) }

// dropLeftovers looks at the topics of away that home lacks. If home has deleted one, it is a leftover, which says
// nothing about the direction. If home has lost one that it took or gave the writes of, away is ahead.
func (p *plan) dropLeftovers(ctx context.Context, leftovers map[*Client][]string) error {
	var ids [][16]byte
	for _, t := range p.topics {
		if t.away.Holds != standing.HoldsNothing && t.away.id != t.home.id {
			ids = append(ids, t.away.id)
		}
	}
	deleted, err := p.home.client.ConfirmDeletions(ctx, ids)
	for i, t := range p.topics {
		switch h := &p.topics[i].away; {
		case h.Holds == standing.HoldsNothing || h.id == t.home.id || h.Holds == standing.HoldsInTransit:
		// One that still waits for home and was created again there would look like a second writer.
		case h.Holds == standing.HoldsWritable && (!h.Gated || t.home.Holds == standing.HoldsNothing || !slices.Contains(deleted, h.id)):
			h.deleted = slices.Contains(deleted, h.id)
		case slices.Contains(deleted, h.id):
			if h.Holds != standing.HoldsCopy {
				leftovers[p.away.client] = append(leftovers[p.away.client], t.name)
			}
			*h = holding{}
		default:
			h.Ahead = true
		}
	}
	p.topics = slices.DeleteFunc(p.topics, func(t plannedTopic) bool { return t.home.Holds+t.away.Holds == standing.HoldsNothing })
	return err
}

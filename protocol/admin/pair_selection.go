package admin

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"

	"lockstep/protocol/standing"
)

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

// releasedFrom matches the names that a mirror of the other site would protect, had this site not released it. A topic
// that was created after the release has no record of that mirror.
func (s *siteState) releasedFrom(other *siteState) func(string) bool {
	var mirrors []func(string) bool
	for _, r := range s.RegisteredPatterns {
		if r.ClusterId == other.cluster && r.Released {
			mirrors = append(mirrors, selection{r.IncludePatterns, r.ExcludePatterns}.matcher())
		}
	}
	return func(name string) bool {
		return slices.ContainsFunc(mirrors, func(selects func(string) bool) bool { return selects(name) })
	}
}

// selectedBy reports whether the patterns that a mirror of the other site has registered here select a topic.
func (s *siteState) selectedBy(other *siteState, topic string) bool {
	for _, r := range s.RegisteredPatterns {
		if r.ClusterId == other.cluster && r.MirrorName == other.name {
			return selection{r.IncludePatterns, r.ExcludePatterns}.matcher()(topic)
		}
	}
	return false
}

// matcher matches the topics that the patterns include and do not exclude.
func (s selection) matcher() func(string) bool {
	included, excluded := matcher(s.include), matcher(s.exclude)
	return func(name string) bool { return included(name) && !excluded(name) }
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

// stoppedByDeletedMirror reports whether a mirror of the other site made a topic writable here, and was then deleted.
func (s *siteState) stoppedByDeletedMirror(other *siteState, id [16]byte) bool {
	return slices.ContainsFunc(s.deletedMirrors, func(m describedMirror) bool {
		return m.SourceClusterId == other.cluster && slices.ContainsFunc(m.Topics, func(t describedTopic) bool { return t.TopicId == id })
	})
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
		if len(r.Topics) > 0 && !r.Witness && (p.home.follows() || p.away.follows() || p.hasRivalBeside(r.Topics)) {
			had.include = nil
		}
		selected := matcher(had.include)
		// Whatever an older mirror excludes, a topic is in the pair if it has moved since, if it waits for a site that does not
		// copy it, or if the pair's mirror copies it.
		for _, pair := range [][2]*siteState{{p.home, p.away}, {p.away, p.home}} {
			s, other := pair[0], pair[1]
			for _, name := range sorted(s.held) {
				h := s.held[name]
				// A copy that a failback has left behind would keep the site's service listener closed.
				leftByFailback := r.Witness && h.mirror == s.name+failbackSuffix && mirroring(h.record)
				if h.Holds == standing.HoldsHandedOver && !h.Rival || h.Gated && other.held[name].Holds != standing.HoldsCopy || s.isCopying(name) || leftByFailback {
					had.exclude = slices.DeleteFunc(slices.Clone(had.exclude), func(e string) bool { return e == name || e == regexp.QuoteMeta(name) })
				}
				if leftByFailback && !selected(name) {
					had.include = union(had.include, []string{regexp.QuoteMeta(name)})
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
		// A site that has begun to follow goes on with its other topics. Otherwise it would copy the settings and stay a writer.
		if r.Witness && len(p.topics) > 0 {
			copied := func(t plannedTopic) bool { return t.home.Holds == standing.HoldsCopy && !t.home.foreign }
			later := plan{third.home, third.away, slices.DeleteFunc(slices.Clone(third.topics), func(t plannedTopic) bool { return !copied(t) })}
			r.movedAway = cmp.Or(r.movedAway, later.redirect(func(string) bool { return true }, true))
			third.topics = slices.DeleteFunc(slices.Clone(third.topics), copied)
		}
		// A pair with a witness is not ready while it leaves out a topic that it selects.
		if err := third.redirect(func(topic string) bool { return r.Witness || wanted(topic) }, r.Witness); err != nil {
			return err
		}
	}
	// The other topics come first, because a site takes nothing back from a third one while its peer writes alone.
	if r.Witness {
		r.movedAway = cmp.Or(third.movedAway(len(p.topics) == 0), third.reversed().movedAway(len(p.topics) == 0), r.movedAway)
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
	deleted = p.home.withoutUndone(deleted, p.away)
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

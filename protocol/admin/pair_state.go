package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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
	name, known := cmp.Or(r.Pair.Mirror, a.failover().Mirror, b.failover().Mirror), union(a.mirrorsWith(b), b.mirrorsWith(a))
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
	name = cmp.Or(name, append(known, defaultMirror)[0])
	a.useMirror(a.counterpart(name, b))
	b.useMirror(b.counterpart(name, a))
	if unnamed && slices.ContainsFunc(known, func(other string) bool { return a.runsBeside(other, b) || b.runsBeside(other, a) }) {
		return p, stateRefusal("clusters %s and %s have the mirrors %q of each other: choose one with --mirror", a.cluster, b.cluster, known)
	}
	return p, errors.Join(a.checkSource(b), b.checkSource(a))
}

func (s *siteState) failover() AutomaticFailover {
	return automaticFailoverOf(s.DescribeClusterMirrorsResponse)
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

// counterpart names the site's half of the pair: the mirror of that name, or else one that has had the topics of the other
// site's mirror of that name, such as the reverse mirror of a failback.
func (s *siteState) counterpart(name string, other *siteState) string {
	if s.useMirror(name); s.mirror == nil {
		for _, topic := range sorted(other.held) {
			if other.held[topic].mirror == name && s.held[topic].mirror != "" {
				return s.held[topic].mirror
			}
		}
	}
	return name
}

// runsBeside reports whether the site follows the other one by a mirror of that name, which is not the pair's.
func (s *siteState) runsBeside(name string, other *siteState) bool {
	return name != s.name && slices.ContainsFunc(s.Mirrors, func(m describedMirror) bool {
		return m.MirrorName == name && m.SourceClusterId == other.cluster && len(m.Topics)+len(m.IncludePatterns) > 0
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
		"with --cluster-id %[3]s, or --stop the topics of that mirror and --delete it", wire.ShellQuote(s.name), s.cluster, wire.ShellQuote(s.mirror.SourceClusterId), other.cluster)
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
	return selection{retired.include, union(p.home.patterns().ExcludePatterns, p.away.patterns().ExcludePatterns)}
}

// selectTopics adds the pair's topics to the plan, except those whose deletion the other site confirms.
func (r *pairRun) selectTopics(ctx context.Context, p *plan) error {
	if r.selection == nil {
		had := p.recall()
		if len(r.Topics) > 0 && (p.home.follows() || p.away.follows()) {
			had.include = nil
		}
		r.selection = &selection{union(r.Topics, had.include), union(r.Exclude, slices.DeleteFunc(had.exclude, func(e string) bool { return slices.Contains(r.Topics, e) }))}
	}
	included, excluded := matcher(r.selection.include), matcher(r.selection.exclude)
	stopped := matcher(slices.Concat(p.home.patterns().StoppedPatterns, p.away.patterns().StoppedPatterns))
	// A topic that was started by name, or whose pattern was dropped, is known by its record or its registration.
	belongs := func(s, other *siteState, name string) bool {
		h := s.held[name]
		return len(r.Topics) == 0 && (h.mirror == s.name || h.source.SuccessorCluster == other.cluster && h.source.SuccessorMirror == other.name || slices.ContainsFunc(h.source.Registrations, func(g sourceRegistration) bool {
			return g.ClusterId == other.cluster && g.MirrorName == other.name
		})) || r.Witness && h.mirror == s.name && mirroring(h.record)
	}
	names := maps.Clone(p.home.held)
	maps.Copy(names, p.away.held)
	for _, name := range sorted(names) {
		t := planTopic(name, p.home, p.away)
		switch {
		case excluded(name), !included(name) && !belongs(p.home, p.away, name) && !belongs(p.away, p.home, name):
		case t.home.foreign || t.away.foreign:
			if err := cmp.Or(p.thirdSite(t.name), p.reversed().thirdSite(t.name)); err != nil {
				return err
			}
		case stopped(name) && len(r.Topics) > 0 && r.Writer == "":
		default:
			p.topics = append(p.topics, t)
		}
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

// thirdSite refuses a topic that home has taken over from away, while away follows a third site. That one accepts writes
// too, unless it follows home.
func (p plan) thirdSite(topic string) error {
	h := p.home.held[topic]
	if h.Holds != standing.HoldsWritable || h.foreign || h.record == nil {
		return nil
	}
	for _, m := range p.away.Mirrors {
		third := &siteState{cluster: m.SourceClusterId}
		if !slices.ContainsFunc(m.Topics, func(t describedTopic) bool { return t.TopicName == topic && mirroring(&t) }) ||
			slices.ContainsFunc(h.source.Registrations, func(r sourceRegistration) bool { return r.Registered && r.ClusterId == third.cluster }) {
			continue
		}
		name := append(p.home.mirrorsWith(third), min(p.home.cluster, third.cluster)+"-"+max(p.home.cluster, third.cluster))[0]
		return stateRefusal("cluster %s copies topic %q from cluster %s, and cluster %s accepts writes to it too: run --pair --mirror %s --topics %s --source-server %s at cluster %[4]s first",
			p.away.cluster, topic, third.cluster, p.home.cluster, wire.ShellQuote(name), wire.ShellQuote(regexp.QuoteMeta(topic)), wire.ShellQuote(m.SourceBootstrap))
	}
	return nil
}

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
		case h.Holds == standing.HoldsWritable:
			h.deleted = slices.Contains(deleted, h.id)
		case slices.Contains(deleted, h.id):
			if h.Holds == standing.HoldsHandedOver {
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

func (p plan) reversed() plan {
	topics := make([]plannedTopic, len(p.topics))
	for i, t := range p.topics {
		topics[i] = plannedTopic{name: t.name, home: t.away, away: t.home}
		topics[i].homeLeads = topics[i].order() == standing.Lead
	}
	return plan{p.away, p.home, topics}
}

func (t plannedTopic) shared() bool {
	return t.home.Holds != standing.HoldsNothing && t.away.Holds != standing.HoldsNothing
}

// led names a topic that home leads, and that both sites have or only home has.
func (p plan) led(shared bool) (topic string, ok bool) {
	for _, t := range p.topics {
		if t.order() == standing.Lead && t.shared() == shared {
			return t.name, true
		}
	}
	return "", false
}

// direct makes the site that takes the writes home, or says why that is in doubt. The order of the addresses counts only
// if nothing else does.
func (p plan) direct() (_ plan, doubt string) {
	back := p.reversed()
	if !pairFollowsTheWriter {
		return p, ""
	}
	// The evidence, the strongest first. A standby can have topics of its own.
	for _, leads := range []func(plan) (topic string, ok bool){
		func(p plan) (string, bool) { return p.led(true) },
		func(p plan) (string, bool) { return "", p.away.follows() && !p.home.follows() },
		func(p plan) (string, bool) { return p.led(false) },
		func(p plan) (string, bool) {
			return "", cmp.Or(cmp.Compare(p.home.era(), p.away.era()), cmp.Compare(p.home.retired(), p.away.retired())) > 0
		},
	} {
		ours, homeLeads := leads(p)
		theirs, awayLeads := leads(back)
		if homeLeads && awayLeads {
			return p, fmt.Sprintf("both sites accept writes to matching topics, cluster %s to %q and cluster %s to %q; --exclude leaves those of one site out", p.home.cluster, ours, p.away.cluster, theirs)
		}
		if awayLeads {
			p = back
		}
		if homeLeads || awayLeads {
			break
		}
	}
	stopped := matcher(p.away.patterns().StoppedPatterns)
	for _, t := range p.topics {
		// An operator who gave a site the patterns has chosen it as the standby.
		chosen := t.home.Holds == standing.HoldsWritable && t.away.Holds == standing.HoldsWritable && p.away.follows() && !p.home.follows() && !stopped(t.name) && !t.away.TookOver
		if t.order() == standing.Conflict && !chosen {
			return p, t.conflict(p)
		}
	}
	return p, ""
}

// retired is 1 if a stop or a takeover has ended the patterns of the site's mirror, and otherwise 0.
func (s *siteState) retired() int { return min(len(s.patterns().RetiredPatterns), 1) }

// conflict says why neither site leads a topic.
func (t plannedTopic) conflict(p plan) string {
	for _, s := range []struct {
		holding
		at, other string
	}{{t.home, p.home.cluster, p.away.cluster}, {t.away, p.away.cluster, p.home.cluster}} {
		switch {
		case s.Rival:
			return fmt.Sprintf("%s has taken topic %q over from cluster %s, and may hold acknowledged records that neither site has", s.rival(s.other), t.name, s.at)
		case s.Holds == standing.HoldsCopy && s.Ahead:
			return fmt.Sprintf("topic %q is %s: cluster %s has records that cluster %s has lost. --writer %[3]s keeps them, as --failover --force there does", t.name, s.record.Phase, s.at, s.other)
		case s.Holds == standing.HoldsHandedOver:
			return fmt.Sprintf("topic %q was taken over by cluster %s, which no longer has what was written to it since; a newer backup of that site may", t.name, s.other)
		}
	}
	if t.home.Holds == standing.HoldsCopy {
		return fmt.Sprintf("each site copies topic %q from the other", t.name)
	}
	return fmt.Sprintf("both sites accept writes to topic %q", t.name)
}

// rival names the third site that has taken a topic over.
func (h holding) rival(peer string) string {
	if by := h.source.SuccessorCluster; by != "" && by != peer {
		return "cluster " + by
	}
	return "another cluster"
}

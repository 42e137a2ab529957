package admin

import (
	"cmp"
	"fmt"

	"lockstep/protocol/messages"
	"lockstep/protocol/standing"
)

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

// lostStandby names a topic that waits for away or has released it. Away has no record of the topic, of its deletion or of a takeover.
func (p plan) lostStandby() (topic string, ok bool) {
	for _, t := range p.topics {
		waits := t.home.Gated || (t.home.awaited() || t.home.released(p.away)) && p.away.era() == 0 && p.away.retired() == 0
		if t.order() == standing.Lead && !t.shared() && waits && !t.home.deleted {
			return t.name, true
		}
	}
	return "", false
}

// hasEveryTopic names a topic that home has taken over, for example from a third site, if away has no topic at all.
// Home may still have the patterns from its time as the standby.
func (p plan) hasEveryTopic() (topic string, ok bool) {
	for _, t := range p.topics {
		if t.home.Holds != standing.HoldsWritable || t.away.Holds != standing.HoldsNothing {
			return "", false
		}
		if !ok && t.home.Era > 0 && !t.home.deleted {
			topic, ok = t.name, true
		}
	}
	return topic, ok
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
		plan.lostStandby,
		plan.hasEveryTopic,
		func(p plan) (string, bool) { return "", p.away.follows() && !p.home.follows() },
		func(p plan) (string, bool) { return p.led(false) },
		func(p plan) (string, bool) {
			return "", cmp.Or(cmp.Compare(p.home.era(), p.away.era()), cmp.Compare(p.home.retired(), p.away.retired())) > 0
		},
		func(p plan) (string, bool) {
			return "", p.home.releasedPatternsOf(p.away) && !p.away.releasedPatternsOf(p.home)
		},
		// A standby whose topics were started by name still registers those names after their deletion.
		func(p plan) (string, bool) { return "", p.home.gatesFor(p.away) && !p.away.gatesFor(p.home) },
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

// markLostHandovers makes a conflict of each topic that the chosen writer has handed over, if the other site was restored
// to a time before that. The writer would otherwise follow that site first, and give up its own newer records.
func (p plan) markLostHandovers(writer string) {
	for i := range p.topics {
		chosen, other := &p.topics[i].home, p.topics[i].away
		if writer == p.away.cluster {
			chosen, other = &p.topics[i].away, p.topics[i].home
		}
		if writer != "" && chosen.Holds == standing.HoldsHandedOver && other.Holds == standing.HoldsWritable &&
			other.Era < chosen.source.SuccessorEra && (other.foreignEra < chosen.source.SuccessorEra || !thirdSiteTakeoverCounts) {
			chosen.Ahead = true
		}
	}
}

// markRevivedTopics discounts the takeover of a topic that a site has deleted and has again after a restore. The other
// site keeps a copy of it from the deletion, and its topic of that name is a later one.
func (p plan) markRevivedTopics() {
	atHome, atAway := p.home.deletedCopies(), p.away.deletedCopies()
	for i := range p.topics {
		t := &p.topics[i]
		t.home.TookOver = t.home.TookOver && !atAway[t.home.id]
		t.away.TookOver = t.away.TookOver && !atHome[t.away.id]
	}
}

// gatesFor reports whether the other site's mirror has patterns registered here.
func (s *siteState) gatesFor(other *siteState) bool {
	return s.hasPatternsOf(other.cluster, other.name)
}

func (s *siteState) hasPatternsOf(cluster, mirror string) bool {
	return len(s.patternsOf(cluster, mirror).IncludePatterns) > 0
}

// patternsOf returns what a mirror has registered at the site, if anything.
func (s *siteState) patternsOf(cluster, mirror string) (none messages.DescribeClusterMirrorsResponseRegisteredPattern) {
	for _, r := range s.RegisteredPatterns {
		if r.ClusterId == cluster && r.MirrorName == mirror {
			return r
		}
	}
	return none
}

// releasedPatternsOf reports whether the site has gone on without the other, which no topic may be left to show.
func (s *siteState) releasedPatternsOf(other *siteState) bool {
	r := s.patternsOf(other.cluster, other.name)
	return len(r.IncludePatterns) > 0 && r.Released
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

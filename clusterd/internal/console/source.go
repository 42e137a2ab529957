package console

import (
	"cmp"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
)

// weakAckMemory is how long an acks=0 or acks=1 write stays a problem, as in the MirrorUnprotectedAcks alert.
const weakAckMemory = 5 * time.Minute

func (a *assessment) routeTo(key core.MirrorKey) route {
	return route{a.site, cmp.Or(string(key.Cluster), "the destination"), string(key.Mirror)}
}

// assessSources adds a leg for each mirror of another site.
func (a *assessment) assessSources() {
	registrations, successions := map[core.TopicID][]registration.Registration{}, map[core.TopicID]registration.Succession{}
	for _, r := range a.ledger.Registrations {
		registrations[r.Topic] = append(registrations[r.Topic], r)
	}
	successors := map[core.MirrorKey]bool{}
	for _, s := range a.ledger.Successions {
		successions[s.Topic] = s
		if s.Standing == registration.Superseded {
			successors[s.By] = true
		}
	}
	lastReports := map[core.MirrorKey]int64{}
	for _, partitions := range a.partitions {
		for _, p := range partitions {
			for _, g := range p.gates.Gates {
				lastReports[g.Key] = max(lastReports[g.Key], g.LastReport)
			}
		}
	}
	for _, t := range a.topics {
		succession := successions[t.id]
		// No mirror can copy a topic that was moved aside, so only one that still waits for a mirror has a leg.
		inUse := !t.readOnly && !core.IsOldCopy(t.name)
		if inUse && succession.Standing != registration.TakesWrites {
			t.legs, t.sync = []leg{a.handedOverLeg(succession)}, true
			continue
		}
		for _, r := range registrations[t.id] {
			// After a failback, a copy can still list the site that it now follows.
			if r.Registered && !r.Leaving && (!t.readOnly || string(r.Key.Cluster) != t.inbound.source) {
				l := a.gatedLeg(t, r, a.ageMs(lastReports[r.Key]))
				if l.condition == destinationSilent && (successors[r.Key] || a.standby() && a.witnessed(l.route)) {
					l.condition = leftBehind
				} else if !t.readOnly {
					l = a.afterFailoverAtWitness(l, a.ageMs(lastReports[r.Key]))
				}
				t.legs, t.sync = append(t.legs, l), t.sync || !t.readOnly
			}
		}
		if inUse {
			a.assessWritable(t, registrations[t.id], succession)
		}
	}
	a.assessEndedMirrors()
}

// forgotten reports whether a mirror was released with --forget, so that nobody expects it back.
func (a *assessment) forgotten(key core.MirrorKey) bool {
	return !slices.ContainsFunc(a.ledger.Owners, func(o registration.Owner) bool { return o.Key == key })
}

// assessReleasedPatterns reports a release that no topic shows, because it affects only those that are yet to be created.
func (a *assessment) assessReleasedPatterns() {
	for _, p := range a.image.Patterns {
		key := func(c *condition) findingKey { return findingKey{condition: c, route: a.routeTo(p.Key)} }
		patterns := p.Selector.Patterns(pattern.Sync)
		if p.Released && !a.forgotten(p.Key) && len(patterns) > 0 && !a.follows(p.Key.Cluster, p.Selector) && a.findings[key(released)] == nil && a.findings[key(held)] == nil {
			a.report(key(patternsReleased), nil, "")
		}
	}
}

// follows reports whether another site's patterns are left from its time as the standby: this site copies a topic from it
// that they select, or mirrors some site with all of them and so cannot create such topics.
func (a *assessment) follows(source core.ClusterID, theirs pattern.Selector) bool {
	selected := func(t mirror.TopicDescription) bool {
		return t.Phase == mirror.Sync && theirs.Select(t.Name) == pattern.Sync
	}
	return slices.ContainsFunc(a.mirrors, func(m mirrorFacts) bool {
		own := m.Patterns.Patterns(pattern.Sync)
		lacksOne := slices.ContainsFunc(theirs.Patterns(pattern.Sync), func(p string) bool { return !slices.Contains(own, p) })
		return !lacksOne || m.SourceCluster == source && slices.ContainsFunc(m.Topics, selected)
	})
}

func gateLag(hw core.Offset, g highwater.GateState) int64 {
	if g.Floor == core.Unknown {
		return -1
	}
	return int64(max(0, hw-g.Floor))
}

package console

import (
	"cmp"
	"fmt"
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
		if !t.readOnly && succession.Standing != registration.TakesWrites {
			l := newLeg(a.routeTo(succession.By), moved)
			if succession.Standing == registration.Fenced {
				l.condition, l.reason = switchingOver, succession.Text
			}
			t.legs, t.sync = []leg{l}, true
			continue
		}
		for _, r := range registrations[t.id] {
			// After a failback, a copy can still list the site that it now follows.
			if r.Registered && !r.Leaving && (!t.readOnly || string(r.Key.Cluster) != t.inbound.source) {
				l := a.gatedLeg(t, r, a.ageMs(lastReports[r.Key]))
				if l.condition == destinationSilent && (successors[r.Key] || a.standby() && a.witnessed(l.route)) {
					l.condition = leftBehind
				}
				t.legs, t.sync = append(t.legs, l), t.sync || !t.readOnly
			}
		}
		if !t.readOnly {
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
		if p.Released && !a.forgotten(p.Key) && len(p.Selector.Patterns(pattern.Sync)) > 0 && a.findings[key(released)] == nil && a.findings[key(held)] == nil {
			a.report(key(patternsReleased), nil, "")
		}
	}
}

func gateLag(hw core.Offset, g highwater.GateState) int64 {
	if g.Floor == core.Unknown {
		return -1
	}
	return int64(max(0, hw-g.Floor))
}

// assessWritable adds the mirrors that a topic does not wait for. t.legs holds those that it does.
func (a *assessment) assessWritable(t *topic, registrations []registration.Registration, succession registration.Succession) {
	gated := len(t.legs) > 0
	add := func(key core.MirrorKey, c *condition) {
		if r := a.routeTo(key); !slices.ContainsFunc(t.legs, func(l leg) bool { return l.route == r }) {
			t.legs, t.sync = append(t.legs, newLeg(r, c)), t.sync || c != asyncSource && c != notGated
		}
	}
	takenOver := t.copied != nil && t.copied.Verb != mirror.VerbStop
	for _, key := range a.image.Awaited(t.id) {
		if a.image.PatternsOf(key).Stranded[t.id] {
			add(key, stranded)
		} else {
			add(key, awaited)
		}
	}
	for _, r := range registrations {
		switch {
		case takenOver && t.copied.Telling: // the entry predates the failover
		case a.forgotten(r.Key):
		case r.Held:
			add(r.Key, held)
		case r.Released != 0 && !r.Withdrawn || r.Leaving:
			add(r.Key, released)
		case t.copied == nil || a.image.PatternsOf(r.Key).Selector.Select(t.name) != pattern.Skip:
			add(r.Key, asyncSource)
		}
	}
	if takenOver && len(t.legs) == 0 {
		l := newLeg(t.inbound, takeoverCondition(t))
		l.reason = t.copied.State
		t.legs, t.sync = []leg{l}, true
		return
	}
	for _, p := range a.image.Patterns {
		switch action := p.Selector.Select(t.name); {
		case p.Released && a.forgotten(p.Key):
		case action == pattern.Async:
			add(p.Key, asyncSource)
		case action == pattern.Sync && p.Released:
			add(p.Key, released)
		case action == pattern.Sync:
			add(p.Key, notGated)
		}
	}
	a.assessStopped(t)
	a.assessStoppedAtPeer(t, registrations)
	if succession.Ignored > 0 && !gated {
		// A released mirror that has failed over does not return to SYNC by itself.
		if i := slices.IndexFunc(t.legs, func(l leg) bool { return l.condition == released }); i >= 0 {
			t.legs[i].condition = ignoredFailover
		} else {
			t.legs, t.sync = append(t.legs, newLeg(route{}, ignoredFailover)), true
		}
	}
	for _, p := range a.partitions[t.id] {
		if age := a.ageMs(p.gates.LastWeakAck); gated && age >= 0 && age < weakAckMemory.Milliseconds() {
			a.report(findingKey{condition: weakAcks}, t, fmt.Sprintf("client %.100q, %d s ago", p.gates.WeakClient, age/1000))
		}
	}
}

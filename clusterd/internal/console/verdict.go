package console

import (
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
	"lockstep/protocol/admin"
	"lockstep/protocol/standing"
)

// The verdict of a site is derived in three steps. Status, the console, /health/mirrors and the site metrics all show it.
//
//  1. Each mirror of a topic is a leg, and gets a condition: from copyCondition at the destination, from gatedLeg at a source
//     that waits for the mirror, from assessWritable at a source that does not, from handedOverLeg at a former writer,
//     and from takeoverCondition at the site that took over.
//     source.go and destination.go call them for each topic. addLocalFault appends a last leg if this site's own replicas cannot commit.
//  2. decide picks the leg that gives the topic its state.
//  3. verdict turns the states of all topics, and the warnings beside them, into one word. The first that applies counts:
//     BLOCKED, UNPROTECTED, UNKNOWN or MOVED if a topic is in that state; UNPROTECTED if no topic has a SYNC mirror;
//     DEGRADED if there is a warning; PARTIAL if some topic is not PROTECTED; otherwise PROTECTED.
//
// A condition gives its topic one of these states, listed from worst to best with the name of its constant:
//
//	BLOCKED      Blocked   acks=all writes wait or fail: destinationSilent, replacedBlocked, holdsAcks, unregisterDenied, awaited, a switchover, a local fault
//	UNPROTECTED  Lost      meant to be SYNC, and is not: arming, catchingUp, paused, diverged, orphaned, failed, staleCopy, stopping,
//	                       released (--release-sync), held (--hold), ignoredFailover, damaged, and every result of takeoverCondition
//	UNKNOWN      Unknown   unconfirmed, unreported, replacedUnknown, or an actor or node of this site did not respond (view.unreadable)
//	MOVED        Moved     another site has taken the topic over
//	UNPROVEN     Unproven  unproven, which is also a warning
//	NOT_SYNC     NotSync   localOnly, left out by the mirror, or notGated, which is also a warning
//	ASYNC        Async     asyncCopy, asyncSource, or asyncStalled, which is also a warning
//	PROTECTED    Full      protected
//
// Other conditions leave the topics as they are. Most are warnings, such as a stopped broker, a failing metadata task or an automatic
// failover that is not ready. Findings are sorted with local faults first, then by severity. The message and the severity of
// each condition are in conditions.go.

func worseLeg(a, b leg) int { return a.state.Compare(b.state) }

// copyConditions has the condition for each result of standing.Of. The first line that applies to a copy is its cause.
var copyConditions = [...]*condition{
	standing.Diverged:         diverged,
	standing.Orphaned:         orphaned,
	standing.Failed:           failed,
	standing.Stopping:         stopping,
	standing.Superseded:       staleCopy,        // the source has handed the topic over
	standing.UnregisterDenied: unregisterDenied, // the source refuses to stop waiting for the copy
	standing.Paused:           paused,
	standing.AsyncFailing:     asyncStalled,
	standing.Async:            asyncCopy,
	standing.CatchingUp:       catchingUp,  // not SYNC yet, or the source does not wait for some partition
	standing.Unconfirmed:      unconfirmed, // no confirmation within the claim lease
	standing.Failing:          unconfirmed, // the lease still runs, but fetches fail
	standing.Unproven:         unproven,    // a site runs with --durability os
	standing.Protected:        protected,
}

func copyCondition(d *mirror.TopicDescription) *condition {
	return copyConditions[standing.Of(d.Copy())]
}

// gatedLeg judges a registered mirror by what the leaders have heard. Registration alone proves no copy.
func (a *assessment) gatedLeg(t *topic, r registration.Registration, mirrorSilentMs int64) leg {
	l := leg{route: a.routeTo(r.Key), condition: protected}
	worsen := func(c *condition, reason string) {
		if worseLeg(leg{condition: c}, l) < 0 {
			l.condition, l.reason = c, reason
		}
	}
	var contact highwater.Contact
	waiting := false
	for i, p := range a.partitions[t.id] {
		at := slices.IndexFunc(p.gates.Gates, func(g highwater.GateState) bool { return g.Key == r.Key && g.Epoch == r.Epoch })
		if at < 0 {
			l.lag = -1
			worsen(arming, fmt.Sprintf("the leader of partition %d does not wait for the mirror yet", i))
			continue
		}
		g := p.gates.Gates[at]
		waiting = waiting || p.waitsFor(g)
		contact.Add(g)
		l.lag = addLag(l.lag, gateLag(p.gates.HW, g))
		switch {
		case g.DiskFull:
			worsen(holdsAcks, "the destination has a full disk")
		case g.UnderMin:
			worsen(holdsAcks, fmt.Sprintf("the destination has %s of partition %d and needs %d", count(int(g.ISRSize), "in-sync replica"), i, g.MinISR))
		case g.Stalled(a.now):
			worsen(holdsAcks, fmt.Sprintf("partition %d has waited for %d s", i, a.ageMs(g.HoldsSince)/1000))
		case g.Floor == core.Unknown: // Floor is the offset up to which the destination has the records
			worsen(unreported, fmt.Sprintf("no report for partition %d", i))
		case !g.Armed || g.Floor < p.gates.HW: // it lacks records that were committed before it registered
			worsen(arming, fmt.Sprintf("partition %d lacks older records", i))
		case g.Plain || g.Unsynced: // the destination implements only the draft KIP, or a site runs with --durability os
			worsen(unproven, "")
		}
	}
	lastReport, silence := contact.Last()
	l.contactAgeMs = a.ageMs(lastReport)
	switch lease := a.lease.Milliseconds(); {
	case mirrorSilentMs < 0:
		l.condition, l.reason = destinationSilent, "no contact yet"
	case mirrorSilentMs > lease || waiting && mirrorSilentMs > lease*2/5: // an idle mirror reports three times per lease
		l.condition, l.reason = destinationSilent, fmt.Sprintf("no contact for %d s", mirrorSilentMs/1000)
	case l.contactAgeMs > lease:
		worsen(unreported, fmt.Sprintf("no report for %d s", l.contactAgeMs/1000))
	case contact.HeardAt(a.lease) != lastReport:
		worsen(unreported, fmt.Sprintf("the last report came after %d s without one, and may have been delayed", silence/1e9))
	}
	return l
}

// handedOverLeg judges a topic whose destination has told this site of a switchover or a failover.
func (a *assessment) handedOverLeg(succession registration.Succession) leg {
	l := newLeg(a.routeTo(succession.By), moved)
	if succession.Standing == registration.Fenced { // writes have stopped here, and not yet begun there
		l.condition, l.reason = switchingOver, succession.Text
	}
	return l
}

// assessWritable adds the mirrors that a topic does not wait for. t.legs holds those that it does.
func (a *assessment) assessWritable(t *topic, registrations []registration.Registration, succession registration.Succession) {
	gated := len(t.legs) > 0
	add := func(key core.MirrorKey, c *condition) {
		if (c == released || c == notGated) && a.leftOutOfPair(key, t) {
			return
		}
		if r := a.routeTo(key); !slices.ContainsFunc(t.legs, func(l leg) bool { return l.route == r }) {
			t.legs, t.sync = append(t.legs, newLeg(r, c)), t.sync || c != asyncSource && c != notGated
		}
	}
	takenOver := t.copied != nil && t.copied.Verb != mirror.VerbStop
	for _, key := range a.image.Awaited(t.id) {
		if a.image.PatternsOf(key).Stranded[t.id] {
			add(key, stranded)
		} else {
			add(key, awaited) // a new topic that the destination has yet to register
		}
	}
	// Only one mirror of a site can copy the topic, so what the others have left says nothing.
	protectedByOther := func(key core.MirrorKey) bool {
		return slices.ContainsFunc(registrations, func(r registration.Registration) bool {
			return r.Registered && !r.Leaving && r.Key.Cluster == key.Cluster && r.Key != key
		})
	}
	for _, r := range registrations {
		switch {
		case takenOver && t.copied.Telling: // the entry predates the failover
		case !r.Leaving && protectedByOther(r.Key):
		case a.forgotten(r.Key):
		case r.Held:
			add(r.Key, held)
		case !r.Registered && succession.Ignored == 0 && a.image.PatternsOf(r.Key).Selector.Excludes(t.name): // the mirror no longer wants it, so a release would never end
		case r.Released != 0 && !r.Withdrawn || r.Leaving:
			add(r.Key, released) // an operator, or a source with a witness, let acks go on without the mirror
		case t.copied == nil || a.image.PatternsOf(r.Key).Selector.Select(t.name) != pattern.Skip:
			add(r.Key, asyncSource)
		}
	}
	if takenOver && len(t.legs) == 0 {
		l := newLeg(t.inbound, takeoverCondition(t))
		if l.reason = t.copied.State; a.excludedBy(t.inbound.source, t.inbound.mirror, t) {
			l.reason = fmt.Sprintf("the mirror at %s excludes it, and its copy there may accept writes too", t.inbound.source)
		}
		t.legs, t.sync = []leg{l}, true
		return
	}
	for _, p := range a.image.Patterns {
		switch action := p.Selector.Select(t.name); {
		case p.Released && a.forgotten(p.Key), protectedByOther(p.Key):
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

// takeoverCondition says why no site mirrors a topic that this site has made writable.
func takeoverCondition(t *topic) *condition {
	switch {
	case t.copied.Heard == mirror.HeardRefused: // the former writer has refused to give the topic up
		return splitBrain
	case t.copied.Verb == mirror.VerbFailover:
		return failedOver
	default:
		return switchedOver
	}
}

// decide picks the state of a topic. One SYNC destination protects a writable topic, and any one can block it.
func (a *assessment) decide(t *topic) {
	if len(t.legs) == 0 {
		t.legs = []leg{newLeg(route{}, localOnly)}
	}
	a.addLocalFault(t)
	worst, best := slices.MinFunc(t.legs, worseLeg), slices.MaxFunc(t.legs, worseLeg)
	switch last := t.legs[len(t.legs)-1]; {
	case last.rootCause(): // a local fault explains whatever the other legs show
		t.decisive = last
	case worst.state == admin.ProtectionBlocked:
		t.decisive = worst
	case t.readOnly:
		t.decisive = t.legs[0] // a further copy of this copy cannot have more than it
	case best.state == admin.ProtectionFull:
		t.decisive = best
	default:
		t.decisive = worst
	}
	for _, l := range t.legs {
		if l.severity != none {
			a.report(findingKey{condition: l.condition, route: l.route, subject: l.subject}, t, l.reason)
		}
	}
}

// verdict gives the worst state that a topic is in. Without a bad one, a warning makes the site DEGRADED.
func (v view) verdict(topics map[admin.Protection]int, findings []*finding) (admin.Protection, string) {
	for _, bad := range []struct {
		state admin.Protection
		words string
	}{
		{admin.ProtectionBlocked, "Writes are blocked"}, {admin.ProtectionLost, "Not protected"},
		{admin.ProtectionUnknown, "Protection is not confirmed"}, {admin.ProtectionMoved, "Writes have moved"},
	} {
		if topics[bad.state] == 0 && (bad.state != admin.ProtectionUnknown || len(v.unreadable) == 0) {
			continue
		}
		if i := slices.IndexFunc(findings, func(f *finding) bool { return f.state == bad.state }); i >= 0 {
			return bad.state, bad.words + ": " + v.clause(findings[i])
		}
		return bad.state, bad.words
	}
	switch safe := topics[admin.ProtectionFull]; {
	case len(v.topics) == 0:
		return admin.ProtectionLost, "Not protected: this site has no topics yet"
	case safe+topics[admin.ProtectionUnproven] == 0:
		return admin.ProtectionLost, "Not protected: no topic is mirrored synchronously"
	case len(findings) > 0 && findings[0].severity >= warning:
		return admin.ProtectionDegraded, "Needs attention: " + v.clause(findings[0])
	case safe < len(v.topics):
		return admin.ProtectionPartial, fmt.Sprintf("Partly protected: %d of %d topics would survive the loss of a site", safe, len(v.topics))
	default:
		return admin.ProtectionFull, "Protected: every topic would survive the loss of a site"
	}
}

// standing sums a status up for programs.
func (a *assessment) standing(s admin.Status) admin.Standing {
	summary := admin.Standing{Role: roleOf(s)}
	if len(s.Problems) > 0 && s.Verdict != admin.ProtectionFull {
		summary.Cause = s.Problems[0].Code
	}
	for _, t := range a.topics {
		if t.decisive.state != admin.ProtectionFull && (t.sync || t.stoppedHere() && t.copied.T.Clock != 0) {
			summary.Unprotected++
		}
	}
	return summary
}

func roleOf(s admin.Status) admin.Role {
	inUse := func(l admin.Link) bool { return !l.Ended && len(l.Topics) > 0 }
	copies := slices.ContainsFunc(s.Links, func(l admin.Link) bool { return inUse(l) && l.Destination == s.Site })
	copied := slices.ContainsFunc(s.Links, func(l admin.Link) bool { return inUse(l) && l.Source == s.Site })
	switch {
	case copies && copied:
		return admin.RoleMixed
	case copies:
		return admin.RoleStandby
	case s.Topics[admin.ProtectionMoved] > 0:
		return admin.RoleMoved
	default:
		return admin.RoleWriter
	}
}

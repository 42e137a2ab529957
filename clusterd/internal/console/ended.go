package console

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
	"lockstep/protocol/admin"
)

var mirrorEnded = &condition{code: "mirror-ended", severity: info, title: "Mirror {mirror} has ended",
	detail:   "A stop, switchover or failover ended its patterns. Nothing protects the matching topics that were created since.",
	remedies: []step{{text: "If it is no longer needed, --delete it."}, pairAgain}}

// assessEndedMirrors reports the ended mirrors that no taken-over topic points to: their topics were deleted or
// created here after the takeover.
func (a *assessment) assessEndedMirrors() {
	for _, m := range a.mirrors {
		if len(m.Patterns.Retired)+len(m.Patterns.Patterns(pattern.Skip)) == 0 {
			continue
		}
		key, retired := findingKey{condition: mirrorEnded, route: a.routeOf(m)}, pattern.Selection{Rules: m.Patterns.Retired, Exclude: m.Patterns.Exclude}.Compile()
		if a.witnessed(key.route) && a.image.PatternsOf(core.MirrorKey{Cluster: m.SourceCluster, Mirror: m.Mirror}).Selector.Mirrors() {
			continue // the other site's mirror has taken its place
		}
		if len(m.Topics) == 0 && !a.witnessed(key.route) {
			a.report(key, nil, "")
		}
		for _, t := range a.topics {
			if t.copied == nil && len(t.legs) == 0 && retired.Select(t.name) != pattern.Skip {
				a.report(key, t, "")
			}
		}
	}
}

var (
	stopped = &condition{code: "stopped", severity: info, title: "Mirror {mirror} was stopped for {topics}",
		detail: "{site} accepts their writes, and {source} may too.", remedies: []step{{text: "If {source} is retired, --delete the mirror."}, pairAgain}}
	keptCopy = &condition{code: "kept-copy", severity: info, title: "Only {site} has the kept copies of {topics}",
		detail:   "They were moved aside and then stopped. No mirror can copy them under these names. If a source still has such a topic, --start it by name, and the copy gets its name back.",
		remedies: []step{{"Save the records that you need, and delete them.", standbyTopic.remedies[0].command}}}
	twoWriters = &condition{"two-writers", critical, admin.ProtectionLost, "Writable at two sites",
		"Both sites may accept writes to {topics}",
		"Mirror {mirror} was stopped at {site}, which does not make {source} give up its writes.", []step{pairAgain}}
	stoppedAtPeer = &condition{twoWriters.code, critical, admin.ProtectionLost, twoWriters.summary, twoWriters.title,
		"Mirror {mirror} was stopped at {destination}, which made its copies writable.", []step{pairAgain}}
)

// stoppedHere reports whether --stop made a former copy writable, and no site has mirrored it since.
func (t *topic) stoppedHere() bool {
	return !t.readOnly && t.copied != nil && t.copied.Verb == mirror.VerbStop &&
		!slices.ContainsFunc(t.legs, func(l leg) bool { return l.route != route{} && l.condition != twoWriters })
}

// assessStopped treats a stop as a fault only in a pair with a witness. Elsewhere it also ends a migration.
func (a *assessment) assessStopped(t *topic) {
	switch {
	case !t.stoppedHere() || core.IsOldCopy(t.name):
	case a.witnessed(t.inbound):
		t.legs, t.sync = append(t.legs, newLeg(t.inbound, twoWriters)), true
	default:
		a.report(findingKey{condition: stopped, route: t.inbound}, t, "")
	}
}

// assessStoppedAtPeer shows at the writer what the other site has told the witness. The entry names one topic, which stands
// for all that were registered if that site mirrors nothing any more.
func (a *assessment) assessStoppedAtPeer(t *topic, registrations []registration.Registration) {
	s := a.failover
	if s == nil || s.StoppedAtPeer == "" {
		return
	}
	key := core.MirrorKey{Cluster: s.Peer, Mirror: s.Mirror}
	i := slices.IndexFunc(registrations, func(r registration.Registration) bool { return r.Key == key })
	if i >= 0 && !registrations[i].Registered && (t.name == s.StoppedAtPeer || s.Source == "") {
		r := a.routeTo(key)
		t.legs, t.sync = append(slices.DeleteFunc(t.legs, func(l leg) bool { return l.route == r }), newLeg(r, stoppedAtPeer)), true
	}
}

var onlyAsync = &condition{code: asyncSource.code, severity: info, title: "The acks of {topics} do not wait for mirror {mirror}",
	detail:   "Losing {site} can lose their newest records, or all of them if {destination} no longer copies them.",
	remedies: []step{{"To protect them, at the cost of a round trip per ack:", pairTopics}}}

// assessUnmirrored reports the topics without a SYNC mirror that no other problem names.
func (a *assessment) assessUnmirrored() {
	named := map[*topic]bool{}
	for _, f := range a.findings {
		for _, t := range f.topics {
			named[t] = named[t] || f.condition == stopped || f.condition == mirrorEnded || f.condition == standbyTopic || f.condition == standbyTookOver
		}
	}
	for _, t := range a.topics {
		switch {
		case t.decisive.condition == asyncSource:
			a.report(findingKey{condition: onlyAsync, route: t.decisive.route}, t, "")
		case t.decisive.condition != localOnly || named[t]:
		case core.IsOldCopy(t.name):
			a.report(findingKey{condition: keptCopy}, t, "")
		default:
			a.report(findingKey{condition: unmirrored}, t, "")
		}
	}
}

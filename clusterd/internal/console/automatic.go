package console

import (
	"cmp"
	"slices"
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/clusterd/internal/routing"
	"lockstep/protocol/admin"
)

var failoverNotReady = &condition{code: "failover-not-ready", severity: warning, title: "Automatic failover is not ready",
	detail: "Writes might not resume by themselves if a site were lost now.", remedies: []step{{"If this lasts, check the set-up.", "clusterctl doctor {connect}"}, pairAgain}}

var emptyPair = &condition{code: "pair-without-topics", severity: info, title: "Mirror {mirror} has no topic to protect",
	detail:   "It excludes its former topics, and a third site takes their writes. Automatic failover is not ready until a topic matches its patterns.",
	remedies: []step{{text: "To use the pair again, create a matching topic at {source}."}}}

var noWayBack = &condition{code: "no-way-back", severity: warning, title: "{site} could not rejoin after a failover",
	detail:   "Mirror {mirror} at {site} cannot connect to {destination}, so the topics would stay unprotected after a move.",
	remedies: []step{{"Correct the mirror's address or login here, or its user at {destination}, and check it.", "clusterctl doctor {connect}"}}}

var standbyTopic = &condition{code: "standby-topic", severity: warning, title: "Only the standby {site} has {topics}",
	detail:   "They match the patterns of mirror {mirror}, but were created here, so nothing protects them and the clients at {source} do not see them.",
	remedies: []step{{"Save their records, delete them here, and create them at {source}.", "clusterctl topics delete {connect} -- {each-topic}"}}}

var standbyWrites = &condition{code: "standby-writes", severity: warning, title: "The standby {site} takes the writes of {topics}",
	detail:   "They match the patterns of mirror {mirror}, but only a third site protects them. A topic of the same name at {source} would not be mirrored.",
	remedies: []step{{"To keep them here, leave them out of the pair.", mirrorsHere + "--alter {--mirror} {--exclude}"}}}

var standbyTookOver = &condition{code: standbyWrites.code, severity: warning, title: "The standby {site} has taken {topics} over",
	detail:   "It did so with a mirror that was deleted since, and may have records that {source} lacks. Nothing protects them now.",
	remedies: []step{pairAgain}}

var stranded = &condition{"stranded", warning, admin.ProtectionMoved, "Created during the outage",
	"{destination} took over without {topics}",
	"They were created at {site} after mirror {mirror} had lost contact. They are empty, and stay closed until {destination} mirrors {site} again.",
	[]step{{"To use them now, delete them here and create them at the site that takes the writes.", standbyTopic.remedies[0].command}}}

var pairIfShrunk = step{"If {source} was restored from a time when they had fewer partitions, run this command. It names the next step.", pairHere}

var growIfShrunk = step{text: "If {source} has fewer partitions of them, as after a restore or a failover, add the missing ones at the site that takes the writes."}

var pairExcluded = step{"A mirror of the pair excludes some of them. To protect them again, name them.", pairTopics}

var deleteExcluded = step{text: "To leave them out for good, save any records that were written to their former copies at {destination}, and then delete those copies."}

// The advice for a mirror with a witness.
var (
	releasesItself  = step{text: "Nothing to do: after {timeout}, {site} releases the mirror by itself, and writes continue without protection."}
	askToRelease    = step{"{site} cannot release the mirror by itself now. To let producers continue without protection, ask the witness.", mirrorsHere + "--release-sync {--mirror}"}
	forceRelease    = step{"If the witness is lost too, and you are sure that {destination} has not taken over and will not:", askToRelease.command + " --force"}
	decidesItself   = step{text: "Nothing to do: after {timeout}, {site} takes over by itself if {source} is lost. If only the link is down, {source} releases the mirror."}
	askToFailOver   = step{"If {source} is lost and {site} does not take over by itself, fail over. The witness refuses if that could lose records, unless the witness itself was restored from a backup.", failOver.command}
	forceFailOver   = step{"If it refuses or is lost, and you are sure that {source} is down, accept the possible loss:", failOver.command + " --force"}
	sourceRejoins   = step{text: "Start {source} if it is down. It rejoins as the standby and becomes SYNC by itself."}
	pairIfStuck     = step{"If it does not, its status says why. If it has lost its disks, pair the sites again.", pairHere}
	siteRejoins     = step{text: "{site} rejoins as the standby by itself. If it cannot, the reason for \"automatic failover: not ready\" says why."}
	continueHere    = step{"To continue from this copy, fail over, and then run clusterctl mirrors --pair.", forceFailOver.command}
	pruneOrphans    = step{"If the topics were deleted on purpose, remove the copies instead.", mirrorsHere + "--prune --force {--mirror} {--topics}"}
	decideAtStandby = step{text: "{destination} has acknowledged records that {site} has lost. Do not release the mirror. At {destination}, run --failover --force to keep them " +
		"and then --pair; its status also shows how to give them up."}
	deleteLeftovers = step{"{site} is the standby now. If {destination} has deleted these topics, or created them anew, delete them here too.", standbyTopic.remedies[0].command}
	relaxThirdSite  = step{text: "To keep writing when the third site is lost, run clusterctl mirrors --alter --async for its mirror there."}
	cleanupResumes  = step{text: "They resume by themselves when {source} has rejoined with the same settings."}
)

// witnessed reports whether a route is between the two sites of the pair.
func (a *assessment) witnessed(r route) bool {
	if a.failover == nil || a.failover.TurnedOff || r.mirror != string(a.failover.Mirror) {
		return false
	}
	peer := string(a.failover.Peer)
	return peer == "" || r.source == peer || r.destination == peer
}

// standby reports whether this site mirrors the other site of its pair.
func (a *assessment) standby() bool {
	return a.failover != nil && a.failover.Source != "" && a.failover.Source == a.failover.Peer
}

// leftOutOfPair reports whether the standby's own mirror excludes a topic that its peer mirrored before the roles changed.
// That mirror will not ask for the topic again, so its release would never end.
func (a *assessment) leftOutOfPair(key core.MirrorKey, t *topic) bool {
	own := a.mirrorNamed(string(key.Mirror))
	return a.standby() && key.Cluster == a.failover.Peer && key.Mirror == a.failover.Mirror && own != nil && pattern.NewSet(own.Patterns.Exclude).Match(t.name)
}

// idle reports whether a mirror is the half of a pair that waits for the roles to change.
func (a *assessment) idle(m mirrorFacts) bool {
	return a.witnessed(a.routeOf(m)) && len(m.Topics)+len(m.Patterns.Patterns(pattern.Async, pattern.Sync)) == 0
}

// pairSelectsNothing reports whether the pair has patterns, and no topic of this site matches them.
func (a *assessment) pairSelectsNothing() bool {
	var selectors []pattern.Selector
	if own := a.mirrorNamed(string(a.failover.Mirror)); own != nil && a.standby() {
		selectors = append(selectors, own.Patterns.Compile())
	}
	for _, p := range a.image.Patterns {
		if p.Key == (core.MirrorKey{Cluster: a.failover.Peer, Mirror: a.failover.Mirror}) && p.Selector.Mirrors() {
			selectors = append(selectors, p.Selector)
		}
	}
	return len(selectors) == 1 && !slices.ContainsFunc(a.topics, func(t *topic) bool { return selectors[0].Select(t.name) != pattern.Skip })
}

func (a *assessment) assessFailover() {
	s := a.failover
	if s == nil {
		return
	}
	r := route{cmp.Or(string(s.Peer), "the source"), a.site, string(s.Mirror)}
	if string(s.Source) == a.site {
		r.source, r.destination = r.destination, r.source
	}
	if strings.Contains(s.Reason, routing.FromThirdSite) && a.pairSelectsNothing() {
		a.report(findingKey{condition: emptyPair, route: r}, nil, s.Reason)
	} else if !s.Ready {
		a.report(findingKey{condition: failoverNotReady, route: r}, nil, s.Reason)
	}
	if s.NoWayBack != "" {
		a.report(findingKey{condition: noWayBack, route: r}, nil, s.NoWayBack)
	}
	for _, m := range a.mirrors {
		if m.Mirror != s.Mirror || !m.copying() {
			continue
		}
		selector, tookOver := m.Patterns.Compile(), map[core.TopicID]bool{}
		for _, former := range m.Former {
			tookOver[former.Topic.Topic] = former.Source == m.SourceCluster
		}
		for _, t := range a.topics {
			switch {
			case t.readOnly, selector.Select(t.name) == pattern.Skip:
			case t.copied == nil && t.decisive.condition == localOnly && tookOver[t.id]:
				a.report(findingKey{condition: standbyTookOver, route: a.routeOf(m)}, t, "")
			case t.copied == nil && t.decisive.condition == localOnly:
				a.report(findingKey{condition: standbyTopic, route: a.routeOf(m)}, t, "")
			case s.Ready && a.standby() && t.decisive.state == admin.ProtectionFull:
				a.report(findingKey{condition: standbyWrites, route: a.routeOf(m)}, t, "")
			}
		}
	}
}

// advice fits the remedies to the site's mirror and topics.
func (a *assessment) advice(f *finding) []step {
	switch m := a.mirrorNamed(f.mirror); {
	case m == nil:
	case f.condition == catchingUp && admin.ThrottledRate(m.Config) != "":
		return append(slices.Clip(f.remedies), liftThrottle)
	case f.condition == unconfirmed && slices.ContainsFunc(f.topics, mayHaveShrunk):
		return append(slices.Clip(a.adviceWithWitness(f)), pairIfShrunk)
	case f.condition == asyncStalled && slices.ContainsFunc(f.topics, mayHaveShrunk):
		return append(slices.Clip(f.remedies), growIfShrunk)
	case f.condition == stoppedAtPeer && slices.ContainsFunc(f.topics, func(t *topic) bool { return a.excludedBy(f.destination, f.mirror, t) }):
		return []step{pairExcluded, deleteExcluded}
	case slices.Contains([]*condition{stopped, twoWriters, stoppedAtPeer, splitBrain, failedOver, switchedOver}, f.condition):
		if own := m.Patterns.Compile(); slices.ContainsFunc(f.topics, func(t *topic) bool {
			return own.Excludes(t.name) || a.excludedBy(t.inbound.source, t.inbound.mirror, t)
		}) {
			return []step{pairExcluded}
		}
	}
	return a.adviceWithWitness(f)
}

// adviceWithWitness replaces the steps that a witness takes by itself or would refuse, if the mirror has one.
func (a *assessment) adviceWithWitness(f *finding) []step {
	if !a.witnessed(f.route) {
		return f.remedies
	}
	switch decides := a.failover.Decides; f.condition {
	case failoverNotReady:
		if a.failover.StandbyAhead {
			return []step{decideAtStandby}
		}
		if a.failover.WitnessFails {
			return []step{{"Repair the witness or the connection to it. This tests it from every node.", "clusterctl doctor {connect}"}}
		}
		if strings.Contains(a.failover.Reason, admin.ClientObstacleReason) {
			return []step{{text: "Make the change that the reason names. A broker setting may need a restart."}}
		}
		if strings.Contains(a.failover.Reason, admin.OtherMirrorReason) {
			return append([]step{relaxThirdSite}, f.remedies...)
		}
	case diverged:
		return []step{continueHere, diverged.remedies[1]}
	case orphaned:
		return []step{continueHere, pruneOrphans}
	case destinationSilent, holdsAcks, awaited:
		if a.failover.StandbyAhead {
			return []step{decideAtStandby}
		}
		if decides {
			return []step{repairDestination, releasesItself}
		}
		return []step{repairDestination, askToRelease, forceRelease}
	case unconfirmed:
		if decides {
			return []step{decidesItself, checkLink}
		}
		return []step{checkLink, previewFailover, askToFailOver, forceFailOver}
	case failoverCommands:
		return []step{previewFailover, switchOver, askToFailOver}
	case failedOver, switchedOver, mirrorEnded:
		if slices.ContainsFunc(f.topics, needsConsent) {
			return f.remedies
		}
		return []step{sourceRejoins, pairIfStuck}
	case moved, leftBehind:
		if a.standby() {
			return []step{deleteLeftovers}
		}
		if source := string(a.failover.Source); source != "" && source == a.site { // it writes the other topics, so it will not rejoin
			return f.remedies
		}
		return []step{siteRejoins}
	case forgottenTakeover:
		return []step{{f.remedies[0].text, forceFailOver.command}}
	case cleanupSuspended:
		if a.failover.Source == "" { // the old source has not rejoined yet
			return append([]step{cleanupResumes}, f.remedies...)
		}
	}
	return f.remedies
}

// mayHaveShrunk reports whether the source confirms the first partition of a topic and not the last one.
func mayHaveShrunk(t *topic) bool {
	d := t.copied
	return d != nil && len(d.Partitions) > 1 && d.Partitions[0].ErrorMessage == "" && d.Partitions[len(d.Partitions)-1].ErrorMessage != ""
}

// excludedBy reports whether the named mirror of another site leaves a topic out. The way back has the name of the way
// there, or that of its failback mirror.
func (a *assessment) excludedBy(site, name string, t *topic) bool {
	named := core.MirrorName(name)
	return slices.ContainsFunc(a.image.Patterns, func(p image.MirrorPatterns) bool {
		return string(p.Key.Cluster) == site && (named.Covers(p.Key.Mirror) || p.Key.Mirror.Covers(named)) && p.Selector.Excludes(t.name)
	})
}

// needsConsent reports whether the old source may have acknowledged records that are not here, and so does not rejoin.
func needsConsent(t *topic) bool {
	return t.copied != nil && t.copied.Verb == mirror.VerbFailover &&
		slices.ContainsFunc(t.copied.Partitions, func(p mirror.PartitionDescription) bool { return !p.Armed })
}

func (v view) automaticFailover() *admin.AutomaticFailover {
	s := v.failover
	if s == nil || s.TurnedOff {
		return nil
	}
	shown := &admin.AutomaticFailover{Mirror: string(s.Mirror), Witness: true, Ready: s.Ready, Reason: s.Reason, Peer: string(s.Peer),
		Source: string(s.Source), TimeoutMs: s.Timeout.Milliseconds()}
	if !s.Ready && !v.seesMirror(shown.Mirror) {
		shown.Reason = "the reason needs DESCRIBE on mirror " + shown.Mirror
	}
	return shown
}

func (a *assessment) failoverTimeout() string {
	if a.failover == nil {
		return ""
	}
	return a.failover.Timeout.String()
}

func (a *assessment) mirrorNamed(name string) *mirrorFacts {
	if i := slices.IndexFunc(a.mirrors, func(m mirrorFacts) bool { return string(m.Mirror) == name }); i >= 0 {
		return &a.mirrors[i]
	}
	return nil
}

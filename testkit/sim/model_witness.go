package sim

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
)

// The statements that the model checks of a pair with a witness.
const (
	ruleLossless  = "I03"
	ruleOneWriter = "I46"
	ruleAutomatic = "I76"
	ruleOneActive = "I77"
)

// noteRelease hears of the releases that no operator has asked for, too.
func (m *model) noteRelease(s *site, ev registration.Event) {
	if _, ended := ev.(registration.ReleaseEnded); ended {
		m.sites[s.index].releaseEndedAt = m.world.now
	}
	if released, ok := ev.(registration.MirrorReleased); ok && s.paired() && released.Mirror == pairMirror {
		m.world.say("model: %s releases the mirror: %s", s.id, released.Reason)
		m.sites[s.index].releasedAt = m.world.now
		m.endPromises()
		m.world.cover(coverWitnessedRelease)
	}
}

func (m *model) watchFailovers(a *mirrorActor) {
	before(&a.spec.Observe, func(ev mirror.Event) {
		if stopping, ok := ev.(mirror.TopicStopping); ok && mirror.Verb(stopping.Verb) == mirror.VerbFailover && !a.home.deposed() {
			m.checkFailover(a.home.site, describe(a, a.home).Patterns, stopping)
		}
	})
}

// checkFailover verifies that a site has every acknowledged record of the topic, and of those that it has not begun to copy.
func (m *model) checkFailover(s *site, patterns mirror.PatternsDescription, stopping mirror.TopicStopping) {
	m.world.say("model: %s fails over: %s", s.id, stopping.Reason)
	m.endPromises()
	suspendedBefore := m.world.ops.suspended.has(s.partner()) || m.world.ops.suspended.has(s) || m.sites[s.index].keptSuspension
	m.sites[s.index].automatic = core.IsAutomatic(stopping.Reason) && !suspendedBefore && !m.missedSettling(s)
	if !core.IsAutomatic(stopping.Reason) {
		m.world.ops.suspended.add(s) // until its next status, which a second failover can precede
	}
	if !m.witnessed(s) {
		return
	}
	m.world.cover(coverWitnessedFailover)
	source, selector := s.partner(), patterns.Compile()
	// --pair --writer takes over only the topics in conflict. The source keeps the others until they have been copied.
	movesAll := core.IsAutomatic(stopping.Reason) || !m.choosingWriter
	for _, t := range m.topics {
		missing := movesAll && t.copies[s.index].role == roleAbsent && t.copies[source.index].role == roleWriter && selector.Select(t.name) == pattern.Sync
		if t.id != stopping.Topic && (!missing || m.excuse(restoredSite, t.copies[source.index].onlyInBackup)) || t.deleted {
			continue
		}
		if missing && t.created && t.createdAt > m.sites[s.index].damagedAt {
			m.world.fail(ruleChange+" a created topic is missing after a failover", "%s fails over without %s, which %s has created", s.id, t.name, source.id)
		}
		m.applyPolicies(source, t)
		has, _ := m.stored(s, t)
		atSource, _ := m.stored(source, t)
		for _, r := range t.records {
			if (r.held.has(source) || r.acks1 && atSource[r]) && !r.expired && !r.stale() && r.accepted == 0 && !has[r] {
				if m.missedByBeats(s, r) {
					continue
				}
				cause := ""
				if r.site.index == 2 || len(t.copies) > 2 && t.copies[2].tookOver {
					cause = " after a third site took over"
				}
				m.world.found(ruleLossless+" a failover loses a record"+m.cause(cause), "%s fails over without %s", s.id, r)
			}
		}
	}
	m.sites[source.index].takenOverAt = m.world.now
	m.sites[source.index].takenPatterns = pattern.Selection{Rules: slices.Concat(patterns.Rules, patterns.Retired)}.Compile()
}

// checkAlone verifies that a site acknowledges no record without its partner once that has taken over.
func (m *model) checkAlone(r *record) {
	s, t := r.site, r.topic
	if !m.witnessed(s) || t.deleted {
		return
	}
	other := s.partner()
	taken := t.copies[other.index].role == roleWriter && t.copies[other.index].since < r.sentAt
	// A topic that the partner has never had counts if the patterns selected it, while the site does not know that it was taken over.
	unaware := m.sites[s.index].takenPatterns.Select(t.name) == pattern.Sync && t.copies[other.index].role == roleAbsent && slices.ContainsFunc(m.topics, func(moved *modelTopic) bool {
		c := moved.copies[s.index]
		return c.role == roleFormer && c.knewAt == 0 && moved.copies[other.index].role == roleWriter &&
			moved.copies[other.index].tookOverBy == pairMirror // a failback mirror takes only the topics that it names
	})
	// An operator who has since told the partner to copy the topic asynchronously wants it written here.
	unaware = unaware && !slices.ContainsFunc(mirrorsOf(other), func(d mirror.Description) bool {
		return d.SourceCluster == s.id && d.Patterns.Compile().Select(t.name) == pattern.Async
	})
	if !taken && !unaware && (t.copies[s.index].role != roleFormer || t.copies[s.index].upstream != other) {
		return
	}
	// A restore undoes the takeover, unless it leaves a writer that does not wait for this site.
	if m.sites[other.index].damagedAt > m.sites[s.index].takenOverAt && (!taken || !m.gateless(t, other, s)) {
		return
	}
	if taken && m.rejoinsAfterRestore(t, other, s) {
		// From here on it is the restored site that must acknowledge nothing.
		m.setRole(t, s, roleWriter, nil)
		m.setRole(t, other, roleFormer, s)
		return
	}
	m.applyPolicies(other, t) // a late ack can be for a record that has expired there
	if has, _ := m.stored(other, t); !has[r] && !r.expired {
		m.world.found(ruleOneWriter+" both sites acknowledge"+m.cause(""), "%s has taken over, and lacks %s", other.id, r)
	}
}

// rejoinsAfterRestore reports whether a site has a topic from a backup that is older than the writer's takeover, and has
// begun to follow that writer with other topics, or the operator has reopened the writer to that end.
func (m *model) rejoinsAfterRestore(t *modelTopic, restored, writer *site) bool {
	restoredAt := m.sites[restored.index].damagedAt
	older := restored.proc.newest.Mirrors[t.id].Era < writer.proc.newest.Mirrors[t.id].Era
	return older && restoredAt > m.sites[writer.index].takenOverAt && slices.ContainsFunc(m.topics, func(sibling *modelTopic) bool {
		c, at := sibling.copies[restored.index], sibling.copies[writer.index]
		reopened := at.movedTo == restored && at.movedAt > m.sites[writer.index].takenOverAt && at.movedAt != at.fencedAt
		return c.role == roleCopy && c.upstream == writer && c.since > restoredAt || reopened
	})
}

// watchService verifies that the service listener is never open at both sites for longer than the timeout.
func (m *model) watchService(since int64) {
	w := m.world
	m.watchTurnedOff()
	if !w.sites[0].serviceOpen() || !w.sites[1].serviceOpen() || !m.oneListener() {
		since = w.now
	}
	if w.now-since > w.ops.Witness.Timeout+sec {
		situation := ""
		switch {
		case slices.ContainsFunc(w.sites[:2], func(s *site) bool { return !m.writes(s) }):
			situation = " while one has no topic"
		case slices.ContainsFunc(w.sites[:2], func(s *site) bool { return s.multiNode() && s.serving() == nil || w.ops.broken[s.index] }):
			situation = " while one has failed halfway"
		case w.options.Late > 0:
			situation = " with delayed reports"
		}
		w.fail(ruleOneActive+" two service listeners"+m.cause(situation), "the service listener has been open at both sites since %.2fs", float64(since)/1e9)
		since = w.now + recoveryTime
	}
	w.after(100*ms, func() { m.watchService(since) })
}

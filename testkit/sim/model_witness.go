package sim

import (
	"slices"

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

// waive ends the promises of the witness for this run, for a reason that the guarantees name.
func (m *model) waive(why string) {
	if m.world.witness != nil && m.waived == "" {
		m.world.say("model: the witness promises nothing after %s", why)
		m.waived = why
		m.world.cover(coverWaived)
	}
}

func (m *model) witnessed(s *site) bool { return s.paired() && m.waived == "" }

// noteWaivers finds the commands that bypass the witness.
func (m *model) noteWaivers(at *site, line commandLine) {
	decides := line.has("--failover") || line.has("--release-sync")
	switch {
	case line.has("--force"):
		m.waive("--force")
	case line.has("--stop"), line.has("--exclude"):
		m.waive("--stop")
	case line["--mirror"] != pairMirror && (line.has("--failover") || line.has("--switchover")):
		m.waive("a takeover by a mirror without a witness")
	case decides && m.witnessRestored && (at.multiNode() || at.proc.began > m.world.witness.backupAt):
		m.waive("an operator's decision with a restored witness, at a site that may have restarted since its backup")
	}
}

// noteRelease hears of the releases that no operator has asked for, too.
func (m *model) noteRelease(s *site, ev registration.Event) {
	if released, ok := ev.(registration.MirrorReleased); ok && released.Mirror == pairMirror {
		m.world.say("model: %s releases the mirror: %s", s.id, released.Reason)
		m.sites[s.index].releasedAt = m.world.now
		m.endPromises()
		m.uncover("a release")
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
	if m.endPromises(); m.offsetsExposed {
		m.uncover("a failover after the copier began a transaction without SYNC")
	}
	if !m.witnessed(s) {
		return
	}
	m.world.cover(coverWitnessedFailover)
	source, selector := s.partner(), patterns.Compile()
	for _, t := range m.topics {
		missing := t.copies[s.index].role == roleAbsent && t.copies[source.index].role == roleWriter && selector.Select(t.name) == pattern.Sync
		if t.id != stopping.Topic && !missing || t.deleted {
			continue
		}
		m.applyPolicies(source, t)
		has, _ := m.stored(s, t)
		atSource, _ := m.stored(source, t)
		for _, r := range t.records {
			if (r.held.has(source) || r.weak && atSource[r]) && !r.expired && !r.stale && !has[r] {
				m.world.found(ruleLossless, "%s fails over without %s", s.id, r)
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
		return c.role == roleFormer && c.knewAt == 0 && moved.copies[other.index].role == roleWriter
	})
	if !taken && !unaware && t.copies[s.index].role != roleFormer || m.sites[other.index].damagedAt > m.sites[s.index].takenOverAt && !taken {
		return
	}
	if has, _ := m.stored(other, t); !has[r] {
		m.world.found(ruleOneWriter, "%s has taken over, and lacks %s", other.id, r)
	}
}

// deletedAllTopics is a documented limit: without a gate, a site cannot tell that it is isolated.
func (m *model) deletedAllTopics(s *site) bool {
	return len(m.topics) > 0 && !slices.ContainsFunc(m.topics, func(t *modelTopic) bool { return !t.copies[s.index].dropped })
}

// watchService verifies that the service listener is never open at both sites for longer than the timeout.
func (m *model) watchService(since int64) {
	w := m.world
	a, b := w.sites[0], w.sites[1]
	if !a.serviceOpen() || !b.serviceOpen() || max(a.stalledUntil, b.stalledUntil) > w.now || m.deletedAllTopics(a) || m.deletedAllTopics(b) {
		since = w.now
	}
	limit := w.ops.Witness.Timeout + sec
	if w.options.Late > 0 { // a delayed report counts as contact when it arrives
		limit += latestDatagram
	}
	if m.waived == "" && m.tangled == "" && w.now-since > limit {
		w.found(ruleOneActive, "the service listener has been open at both sites since %.2fs", float64(since)/1e9)
	}
	w.after(100*ms, func() { m.watchService(since) })
}

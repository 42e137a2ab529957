package sim

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
)

// followRoles runs whenever the metadata of a site changes.
func (m *model) followRoles(p *process) {
	if !p.ready {
		return // its image is incomplete
	}
	s, img := p.site, p.newest
	for _, id := range sortedTopics(img.Topics) {
		if m.topic(id) == nil && img.Topics[id].Name != localTopic {
			t := &modelTopic{id: id, name: img.Topics[id].Name, origin: s.index, createdAt: m.world.now, copies: make([]topicCopy, len(m.sites))}
			m.topics = append(m.topics, t)
		}
	}
	for _, t := range m.topics {
		c := &t.copies[s.index]
		mirrored, wasMirrored := img.Mirrors[t.id]
		switch stored := img.Topics[t.id]; {
		case stored == nil:
			m.setRole(t, s, roleAbsent, nil)
		case wasMirrored && mirrored.State != image.MirrorStopped:
			m.setRole(t, s, roleCopy, m.world.siteNamed(describeMirror(s, string(mirrored.Mirror)).SourceCluster))
		case c.role == roleCopy && wasMirrored:
			m.opened(t, s, describeMirror(s, string(mirrored.Mirror)))
		case c.role == roleAbsent || c.role == roleCopy:
			m.reappeared(t, s)
		}
		// The site that took over follows its old source again, after a restore or by the operator's choice.
		if c.role == roleCopy && c.upstream != nil {
			if old := t.copies[c.upstream.index]; old.role == roleFormer && old.upstream == s && old.knewAt == 0 && c.since > old.since {
				role, successor := roleWriter, (*site)(nil)
				for _, other := range m.world.sites {
					if o := t.copies[other.index]; o.role == roleWriter && o.tookOver && o.since > old.since {
						role, successor = roleFormer, other // it has taken the topic over too
					}
				}
				m.setRole(t, c.upstream, role, successor)
				for _, r := range t.records {
					if r.staleAt.has(c.upstream) { // its deletions count again, as its writes do
						r.allowRemoval(c.upstream)
					}
				}
			}
		}
		// --pair --writer reopens a former writer whose successor has handed the topic on, and so takes no writes either.
		lifted := c.role == roleFormer && c.knewAt != 0 && !img.Sync[t.id].Fence.Moved
		if lifted && m.choosingWriter && c.upstream != nil && t.copies[c.upstream.index].role == roleFormer {
			m.setRole(t, s, roleWriter, nil)
		}
		if c.role == roleCopy || c.role == roleFormer && img.Sync[t.id].Fence.Moved {
			if c.knewAt == 0 {
				c.knewAt = m.world.now
			}
		} else {
			c.knewAt = 0
		}
		wasReopened := c.reopened()
		if fenced := img.Sync[t.id].Fence != (image.Fence{}); !fenced || c.fencedAt == 0 {
			c.fencedAt = map[bool]int64{true: m.world.now}[fenced]
		}
		if img.Sync[t.id].Fence.Moved {
			if c.movedAt, c.movedTo = c.fencedAt, m.world.siteNamed(img.Sync[t.id].Fence.By.Cluster); c.movedTo != nil {
				c.takenBackFrom.remove(c.movedTo)
			}
		} else if c.reopened() && c.movedTo != nil {
			c.takenBackFrom.add(c.movedTo)
		} else if c.role == roleCopy {
			c.movedAt = 0
		}
		if c.fencedAt == m.world.now && t.isOutput() {
			m.handsOver(s)
		}
		c.changing = c.changing || c.adopts && c.role == roleWriter && img.Sync[t.id].Fence.Moved
		// Once it has handed the topic over, the settings of a site no longer bind its successor. They apply again if it reopens.
		reopensChanged := c.changing && c.reopened() && !wasReopened
		if c.role != roleAbsent && c.adopts && !img.Sync[t.id].Fence.Moved || reopensChanged || c.role == roleFormer {
			m.adopt(s, c, img.Topics[t.id].Config)
		}
		if c.altering { // stating a setting confirms it, as --confirm-settings does
			m.confirmed(s, t)
		}
	}
	m.followCoverage()
	m.followFacts()
}

// revivalLeftNoTrace reports whether a site that had deleted the topic and copied it again has lost that copy in a
// restore, before it had registered with its source. Both sites then know only of the deletion.
func (t *modelTopic) revivalLeftNoTrace(restored, source *site) bool {
	c := t.copies[restored.index]
	return c.revivedFrom == source && c.role == roleAbsent && !c.dropped && t.newestGateAt(source) == c.gateAtRevival
}

func (t *modelTopic) newestGateAt(s *site) (epoch core.RegistrationEpoch) {
	for _, g := range s.proc.newest.Sync[t.id].Gates {
		epoch = max(epoch, g.Epoch)
	}
	return epoch
}

func (m *model) setRole(t *modelTopic, s *site, r role, upstream *site) {
	c := &t.copies[s.index]
	if c.role != r {
		if m.applyPolicies(s, t); r == roleCopy && c.role != roleAbsent {
			m.checkLogsOf(t) // what the site has removed so far is judged by its old role
		}
		m.world.say("model: %s is the %s of %s", s.id, [...]string{roleAbsent: "former holder", roleWriter: "writer", roleFormer: "former writer", roleCopy: "copy"}[r], t.name)
		if r == roleCopy && c.role != roleAbsent && upstream != nil {
			m.givesWay(t, s, upstream)
			if t.isOutput() {
				m.exposePurged(t, s)
			}
			if t.revived && (t.deletedBy.has(upstream) && t.copies[upstream.index].dropped || t.revivalLeftNoTrace(upstream, s)) {
				t.deleted = true // the writer that had kept the topic now follows one that has deleted it
			}
		}
		c.adopts = c.adopts && r == roleAbsent // a change without a response stays undecided if its topic is deleted
		// A restore does not decide whether the final copy of a switchover carries a change.
		c.changing = c.changing && c.role == roleAbsent
		c.altering, c.tookOver, c.since, m.rolesChangedAt = false, false, m.world.now, m.world.now
		if r == roleCopy && c.dropped && upstream != nil && t.copies[upstream.index].knewAt == 0 {
			t.deletedAt = 0 // a second writer has kept the topic, and its records count now
			if t.deleted && !t.copies[upstream.index].dropped {
				t.deleted, t.revived = false, true
			}
		}
		if r == roleCopy && c.role == roleAbsent {
			if t.deletedBy.has(s) && upstream != nil {
				c.revivedFrom, c.gateAtRevival = upstream, t.newestGateAt(upstream)
			}
			t.deletedBy.remove(s) // it has the topic again, and may hand it on
			for _, old := range t.records {
				if c.dropped { // a slow disk can still have what the operator has deleted
					old.held.remove(s)
					old.erasing.add(s)
				}
			}
			for _, f := range m.facts {
				if c.dropped && f.topic == t { // the settings and offsets went with the topic
					f.owe(s, anyVersion, "")
				}
			}
			c.dropped = false
		}
	}
	if c.role = r; upstream != nil || r == roleWriter {
		c.upstream = upstream
	}
}

// opened notes that a copy has become writable. It inherits the cleanup that the operator chose for its source.
func (m *model) opened(t *modelTopic, s *site, d mirror.Description) {
	c, source := &t.copies[s.index], t.copies[s.index].upstream
	var took mirror.TopicDescription
	if i := slices.IndexFunc(d.Topics, func(d mirror.TopicDescription) bool { return d.Topic == t.id }); i >= 0 {
		took = d.Topics[i]
	}
	if source != nil && m.repeatsTakeover(t, s, source, took) {
		m.reappeared(t, s)
		return
	}
	m.sites[s.index].automatic = m.sites[s.index].automatic && took.Verb == mirror.VerbFailover
	if source != nil {
		if old := &t.copies[source.index]; m.excuse(forced, took.Verb == mirror.VerbSwitchover && (old.reopened() || old.takenBackFrom.has(s))) {
			took.Verb, t.lossyAt = mirror.VerbFailover, m.world.now // the source has gone on without this site
		}
		m.moved(t, source, s, took.Verb)
	}
	followedSince := c.since
	m.setRole(t, s, roleWriter, nil)
	c.tookOver, c.tookFrom, c.tookOverBy, c.era = took.Verb != mirror.VerbStop, source, d.Mirror, took.Era
	if c.policies = nil; source == nil {
		return
	}
	if root := t.root(source); t.copies[source.index].role == roleFormer || t.copies[source.index].dropped {
		c.policies = slices.Clone(t.copies[source.index].policies)
	} else if root != nil {
		c.policies = slices.Clone(t.copies[root.index].policies)
	}
	// With a witness cleanup goes on after a failover, which may undo a change that the source has not acknowledged.
	undecided := t.copies[source.index].changing || t.copies[source.index].adopts && s.paired() && source.paired() ||
		took.Verb == mirror.VerbStop && slices.ContainsFunc(c.policies, func(p policy) bool { return p.until != 0 }) // changed after the final read
	// A source that has become a copy meanwhile may still pass on the settings that were chosen while it was the writer.
	// An automatic failover shows that the standby has not heard from it lately.
	relays := t.copies[source.index].role == roleCopy && t.copies[source.index].since > followedSince
	undecided = undecided || relays && (took.Verb == mirror.VerbStop || m.sites[s.index].automatic)
	c.adopts = c.adopts || len(c.policies) == 0 || undecided // no writer has chosen settings, or either of its settings may have arrived
	c.policies = append(slices.Clone(t.copies[source.index].replaced), c.policies...)
	// A site that was restored can repeat an old takeover, which does not outrank what the source has done since.
	if c.tookOver && t.copies[source.index].role == roleWriter && took.Era > t.eraAt(source) {
		if took.Verb == mirror.VerbSwitchover {
			m.checkHandover(t, source, s)
		}
		m.setRole(t, source, roleFormer, s)
	}
}

// eraAt is the era of a site's last takeover, or of the source that it follows. Deleting the mirror does not undo a takeover.
func (t *modelTopic) eraAt(s *site) core.Era {
	if mirrored, exists := s.proc.newest.Mirrors[t.id]; exists {
		return mirrored.Era
	}
	return t.copies[s.index].era
}

// reappeared notes a writable topic that is new, or that a backup has brought back.
func (m *model) reappeared(t *modelTopic, s *site) {
	for i, other := range t.copies {
		if other.role == roleWriter && i != s.index {
			m.setRole(t, s, roleFormer, m.world.sites[i])
			return
		}
	}
	m.setRole(t, s, roleWriter, nil)
	t.copies[s.index].adopts = t.copies[s.index].policies == nil // a backup has brought its own back
}

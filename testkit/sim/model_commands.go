package sim

import (
	"fmt"
	"slices"
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/admin"
)

// settingsChange is called before the operator changes or confirms settings. Without the answer, the change may come at any time.
func (m *model) settingsChange(s *site, name string, alters bool) (answered func()) {
	m.checkLogs()
	t := m.topicAt(s, name)
	if t == nil || t.copies[s.index].role == roleCopy {
		return func() {}
	}
	c := &t.copies[s.index]
	c.adopts, c.altering = true, c.altering || alters
	m.followRoles(s.proc)
	return func() {
		c.altering = c.altering && !alters // a confirmation does not wait for an earlier change
		c.adopts = c.altering
	}
}

// lastTopicAt is topicAt, also for a site that is starting and whose image is still empty.
func (m *model) lastTopicAt(s *site, name string) *modelTopic {
	for _, t := range slices.Backward(m.topics) {
		if !s.proc.ready && t.name == name && t.copies[s.index].role != roleAbsent {
			return t
		}
	}
	return m.topicAt(s, name)
}

func (m *model) topicDeleted(s *site, name string) (undo func()) {
	m.checkLogs()
	t := m.lastTopicAt(s, name)
	if t == nil {
		return func() {}
	}
	// A failback that finds different topics of one name advises to delete one. The other then counts, although it was deleted once.
	for _, older := range m.topics {
		if older != t && older.name == name && m.conflicts[name] && older.copies[s.index].dropped {
			older.deletedAt = 0
		}
	}
	c := &t.copies[s.index]
	dropped, deleted := c.dropped, t.deleted
	// A site that has handed the topic over deletes only its own copy, even if the other has yet to open the topic.
	c.dropped, t.deleted = true, deleted || c.role == roleWriter && !s.proc.newest.Sync[t.id].Fence.Moved
	for i, follower := range t.copies {
		if follower.upstream == s {
			t.copies[i].misled = c.role == roleFormer && c.knewAt == 0
		}
	}
	if c.role != roleWriter {
		m.endPromises()
	}
	own := slices.DeleteFunc(slices.Clone(t.records), func(r *record) bool { return r.site != s || r.deletedAtHome || c.role != roleWriter })
	for _, r := range own {
		r.deletedAtHome = true
	}
	return func() {
		c.dropped, t.deleted = dropped, deleted
		for _, r := range own {
			r.deletedAtHome = false
		}
	}
}

// pruned notes that the operator removes a copy because the site has listed its topic as deleted.
func (m *model) pruned(s *site, id core.TopicID) {
	t := m.topic(id)
	c := &t.copies[s.index]
	// A standby's own topic gives its name to the writer's if it has never had a record (C17).
	namesake := func(other *modelTopic) bool { return other != t && other.name == t.name && other.origin != s.index }
	unused := s.paired() && t.origin == s.index && !t.isOutput() && slices.ContainsFunc(m.topics, namesake) &&
		!slices.ContainsFunc(t.records, func(r *record) bool { return r.offset >= 0 })
	// A third site follows its own source, which can still take itself for the writer.
	if c.dropped = true; !t.deleted && !t.revived && !c.misled && !t.stillClosed() && !unused {
		m.world.found(ruleRetention, "%s offers to prune %s, which was deleted at no current writer", s.id, t.name)
	}
}

func (m *model) recordsDeleted(s *site, id core.PartitionID, below int64) {
	for _, b := range m.logOf(s, id) {
		if r := m.recordIn(b); r != nil && b.BaseOffset < below {
			r.allowRemoval(s)
		}
	}
}

func (r *record) allowRemoval(at *site) {
	switch r.topic.copies[at.index].role {
	case roleWriter:
		r.expired = true
	case roleFormer:
		r.staleAt.add(at)
	case roleAbsent, roleCopy:
	}
}

// damaged notes that a site's logs and metadata have gone back to a backup.
func (m *model) damaged(s *site, b *backup) {
	m.goesBack(s, b)
	m.sites[s.index].automatic = b.automatic
	if s.paired() && m.world.ops.suspended.has(s) {
		m.sites[s.partner().index].keptSuspension = true
	}
	followed := m.followers(s) != 0
	for i, t := range m.topics {
		c := &t.copies[s.index]
		if c.onlyInBackup = followed && c.role == roleAbsent; c.role == roleWriter {
			c.replaced = append(c.replaced, c.policies...)
		}
		if c.role, c.knewAt, c.era, c.dropped, c.policies = roleAbsent, 0, 0, false, nil; i < len(b.policies) {
			c.policies = slices.Clone(b.policies[i])
		}
		m.forgetsLaterSettings(t, s)
	}
}

// forgetsLaterSettings lets a successor keep settings that it already had, if a restore has brought the same ones back to
// its former source. Neither site then knows of the change that the source made in between.
func (m *model) forgetsLaterSettings(t *modelTopic, restored *site) {
	for _, s := range m.world.sites {
		c, shown := &t.copies[s.index], s.proc.newest.Topics[t.id]
		if c.role != roleWriter || !c.tookOver || shown == nil {
			continue
		}
		if p := policyOf(shown.Config); m.excuse(restoredSite, slices.Contains(t.copies[restored.index].policies, p) && !slices.Contains(c.policies, p)) {
			c.policies = append(c.policies, p)
		}
	}
}

// mishap is something that has made the situation unusual. It excuses nothing, and only names the kind of a failure.
type mishap string

// The mishaps, the gravest first.
const (
	wipe          mishap = "a wipe"
	restore       mishap = "a restore"
	endedByHand   mishap = "a mirror was ended by hand"
	furtherMirror mishap = "a mirror was added by hand"
	twoWriters    mishap = "two writers"
)

func (m *model) mishap(what mishap) {
	m.mishapAt = m.world.now
	if !slices.Contains(m.mishaps, what) {
		m.mishaps = append(m.mishaps, what)
	}
}

// cause names the gravest mishap, or else returns the fallback.
func (m *model) cause(fallback string) string {
	for _, what := range []mishap{wipe, restore, endedByHand, furtherMirror, twoWriters} {
		if slices.Contains(m.mishaps, what) {
			return " after " + string(what)
		}
	}
	return fallback
}

// noteWriters finds topics that have ended up with several writers.
func (m *model) noteWriters() {
	writers := map[string]int{}
	for _, t := range m.topics {
		for _, c := range t.copies {
			if c.role == roleWriter && !c.dropped {
				writers[t.name]++
			}
		}
		if writers[t.name] > 1 {
			m.mishap(twoWriters)
		}
	}
}

// mirrorCommand notes what the operator asks for. The function that it returns takes the outcome: whether the command
// was accepted, the records that it printed as given up, and whether that list is complete.
func (m *model) mirrorCommand(at *site, line commandLine) func(accepted bool, listed []admin.Tail, complete bool) {
	m.checkLogs()
	if !line.has("--set") && !line.has("--confirm-settings") {
		m.endPromises()
	}
	undo, mishaps, released := m.exemptCommand(at, line), m.mishaps, m.sites[at.index].releasedAt
	m.expiresCopies = m.expiresCopies || strings.HasPrefix(line.value("--set"), expiringCopies)
	if slices.ContainsFunc([]string{"--stop", "--delete", "--forget", "--exclude", "--drop-patterns"}, line.has) {
		m.mishap(endedByHand)
	}
	began := m.world.now
	if line.has("--release-sync") {
		m.sites[at.index].releasedAt = began
	}
	if line.has("--failover") {
		m.sites[at.index].failoverAskedAt = began
	}
	confirmed := m.noteSelected(at, line)
	// Only a failback lists the records beforehand.
	var consented []*record
	for _, r := range m.records {
		if line.has("--accept-source") && !line.has("--failback") && (line.has("--pair") || line.selects(r.topic.name)) && !r.accepted.has(at) {
			r.accepted.add(at)
			consented = append(consented, r)
		}
	}
	held := slices.DeleteFunc(slices.Clone(consented), func(r *record) bool { return !r.held.has(at) })
	m.choosingWriter = line.has("--writer")
	return func(accepted bool, listed []admin.Tail, complete bool) {
		m.choosingWriter = false
		m.checkLogs()
		switch {
		case !accepted:
			undo()
			if m.mishaps = mishaps; m.sites[at.index].releasedAt == began { // or the site has released by itself meanwhile
				m.sites[at.index].releasedAt = released
			}
		case line.has("--release-sync"):
			m.sites[at.index].releasedAt = m.world.now
		}
		if !line.has("--set") && !line.has("--confirm-settings") {
			m.commandAt = m.world.now
		}
		for _, answered := range confirmed {
			if complete || !accepted {
				answered()
			}
		}
		for _, r := range consented {
			if accepted && !complete || slices.ContainsFunc(listed, r.within) {
				continue
			}
			if r.accepted.remove(at); slices.Contains(held, r) && m.inQuarantine(at, r) && !r.held.has(at) && !r.expired && r.held&^(1<<at.index) == 0 {
				m.world.fail(ruleRetention+" records are given up without being printed", "%s has moved %s to quarantine, and the command listed %+v", at.id, r, listed)
			}
		}
	}
}

// noteSelected notes the topics that --prune removes, and those whose settings the operator confirms.
func (m *model) noteSelected(at *site, line commandLine) (confirmed []func()) {
	d := describeMirror(at, line.value("--mirror"))
	for _, kept := range d.Deleted {
		if line.has("--prune") && (line.selects(kept.Name) || line.selects(m.topic(kept.Topic).name)) {
			m.pruned(at, kept.Topic)
		}
	}
	for _, copied := range d.Topics {
		t := m.topic(copied.Topic)
		switch {
		case t == nil || !line.selects(copied.Name):
		case line.has("--prune") && line.has("--force") && copied.Phase == mirror.Orphaned:
			t.copies[at.index].dropped = true
		case line.has("--confirm-settings") && m.topicAt(at, copied.Name) == t:
			m.confirmed(at, t)
			confirmed = append(confirmed, m.settingsChange(at, copied.Name, false))
		}
	}
	return confirmed
}

// tookOver reports whether a site has the record of a mirror that made the topic writable there.
func tookOver(s *site, t *modelTopic) bool {
	m, mirrored := s.proc.newest.Mirrors[t.id]
	return mirrored && m.State == image.MirrorStopped
}

// moved is called just before a copy becomes writable.
func (m *model) moved(t *modelTopic, from, to *site, verb mirror.Verb) {
	m.checkLogsOf(t)
	m.moveFacts(t, from, to, verb)
	if m.sites[from.index].switchedTo = nil; verb == mirror.VerbSwitchover {
		m.sites[from.index].switchedTo = to
	} else if !m.wasCovered(t, to) || verb == mirror.VerbStop {
		t.lossyAt = m.world.now
	}
	t.copies[from.index].switchedTo = m.sites[from.index].switchedTo
	if t.isOutput() {
		last := !slices.ContainsFunc(outputTopics, func(name string) bool { return name != t.name && !m.hasLeft(name, from, to) })
		for _, x := range m.transactions {
			if x.movedTo.add(to); verb == mirror.VerbSwitchover && last && x.endedAt != 0 && x.exposed.has(to) && !x.exposed.has(from) {
				x.exposed.remove(to)
				x.exposedUntil = m.world.now
			}
			// Without a witness, nothing moves a topic that was released in the middle of the switchover, and a failback
			// returns only the topics that were taken over.
			if verb == mirror.VerbSwitchover && m.world.witness == nil && x.endedAt == 0 && slices.ContainsFunc(outputTopics, func(name string) bool {
				other := m.topicAt(from, name)
				return other != nil && other != t && other.copies[to.index].role == roleCopy &&
					(m.gateless(other, from, to) || tookOver(from, t) && !tookOver(from, other) && !isOpening(to, other))
			}) {
				x.uncovered.add(to)
			}
		}
		if m.movedAt = append(m.movedAt, m.world.now); verb != mirror.VerbSwitchover {
			m.abandonHistory(to, verb)
		}
		for _, x := range m.transactions {
			if x.endedAt == 0 && slices.ContainsFunc(outputTopics, func(name string) bool { return m.roleOf(to, name) == roleWriter }) { // the other topic has moved already
				x.site = to
			}
		}
	}
	// A site that has handed a topic to a third one deletes only its own copy, so --writer may choose the standby's.
	c := t.copies[from.index]
	ownCopy := m.choosingWriter && c.movedTo != nil && c.movedTo != to && c.movedAt != 0 && c.movedAt <= t.deletedAt
	if t.deletedAt != 0 && t.deletedAt > m.sites[to.index].damagedAt && c.dropped && t.deletedBy.has(from) && !ownCopy &&
		(verb == mirror.VerbSwitchover || verb == mirror.VerbFailover && from.paired() && m.witnessed(to)) {
		m.world.fail(fmt.Sprintf("%s a deleted topic is back after a %s", ruleChange, verb), "%s was deleted at %s, and is writable at %s", t.name, from.id, to.id)
	}
}

// givesWay is called when a site that has taken writes begins to follow another.
func (m *model) givesWay(t *modelTopic, s, upstream *site) {
	c, history := &t.copies[s.index], m.sites[s.index]
	switched := c.switchedTo == upstream && history.switchedTo == upstream
	if c.switchedTo = nil; switched && c.role == roleFormer && history.releasedAt < c.since {
		return
	}
	if t.isOutput() {
		m.abandonHistory(upstream, mirror.VerbFailover)
	}
	if slices.ContainsFunc(t.records, func(r *record) bool { return r.held.has(s) && !r.held.has(upstream) && !r.expired }) {
		t.lossyAt = m.world.now
	}
}

// repeatsTakeover reports whether a restored site has only completed a move that its backup was in the middle of, and
// that its source has long left behind. Such a backup is like one from just after the move.
func (m *model) repeatsTakeover(t *modelTopic, s, source *site, took mirror.TopicDescription) bool {
	old, restoredAt := t.copies[source.index], m.sites[s.index].damagedAt
	failover := took.Verb == mirror.VerbFailover && s.paired() && source == s.partner() && old.role == roleWriter && m.sites[source.index].takenOverAt < restoredAt
	switchover := took.Verb == mirror.VerbSwitchover && old.since < restoredAt &&
		((old.role == roleCopy || old.role == roleWriter) && t.root(source) != nil || old.role == roleFormer)
	// The source can take the topic back between the restore and the repetition.
	outranked := restoredAt != 0 && old.role == roleWriter && old.tookFrom == s && took.Era < t.eraAt(source)
	// A copy hands nothing over, and may have the eras of a third site.
	return (failover || switchover) && took.Era <= t.eraAt(source) || outranked || switchover && old.role == roleCopy
}

package sim

import (
	"slices"

	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
)

// This file has everything that the model of an operator run does not demand. Each exemption quotes the sentence of
// docs/guarantees.md that makes it inherent. It starts with an accepted command or a restore, and ends when protection
// returns.
type exemption int

const (
	forced exemption = iota
	stopped
	splitBrain
	witnessRestored
	turnedOff
	aclsFiltered
	unsyncedChange
	changeAfterHandover
	unsyncedTransaction
	unsyncedRetry
	restoredSite
	notHeardYet
	restoredUnseen
	briefRollback
	restoreWithoutBeat
	copiedAgain
	loweredOffset
	doubtedSource
	missingGroup
	chosenWriter
	unwitnessedSettings
	ownPolicy
	forgottenAck
)

var exemptions = [...]struct{ name, sentence string }{
	forced:              {"two writers after --force", "This holds for operators' commands too, except `--force` and `--stop`."},
	stopped:             {"acks at two sites after --stop", "This holds for operators' commands too, except `--force` and `--stop`."},
	splitBrain:          {"producers that change between two writers", "If the link is down, and one operator releases the mirror while another fails over, both sites accept writes."},
	witnessRestored:     {"two writers with a restored witness", "A backup from between one site's last write and the other's decision can let both win."},
	turnedOff:           {"two writers after the witness is turned off", "or if you turn the witness off while the other site is away"},
	aclsFiltered:        {"ACLs that a filter withholds", "A copy never allows more than its source: no ALLOW is copied while a DENY is missing"},
	unsyncedChange:      {"offsets and changes since the last sync", "| Final offsets | As of the last sync; a first or lowered one is final with a witness | As of the last sync |"},
	changeAfterHandover: {"users changed at a source that has handed over", "Without a witness, a user, ACL or quota that you change at the old source after it has handed over changes only there."},
	unsyncedTransaction: {"transactions of topics that are not SYNC", "| Transactions | Whole or not at all | Whole or not at all | May be partial |"},
	unsyncedRetry:       {"retries at topics that are not SYNC", "| Deduplicated | Deduplicated | May be duplicated |"},
	restoredSite:        {"what a site lost in a restore or wipe", "It lacks records that it once confirmed or that the source has committed"},
	notHeardYet:         {"PROTECTED within the claim lease", "until it hears otherwise, or for the claim lease after the last report that arrived"},
	restoredUnseen:      {"ARMED after a restore or release", "A destination that is cut off cannot know whether the source has released it."},
	briefRollback:       {"claims after a rollback of under 5 s", "it notices only at its next contact with the source"},
	restoreWithoutBeat:  {"records since the last beats before a restore", "or the backup is from the last few seconds before both sites failed or lost the witness"},
	copiedAgain:         {"records that a copy fetches again", "A site that starts to follow another first copies again whatever it has removed by itself"},
	loweredOffset:       {"offsets beyond an accepted loss", "When a log loses its end, groups that had committed beyond it are moved back"},
	doubtedSource:       {"changes at a source that may be restored", "Metadata sync may pause until that is resolved."},
	missingGroup:        {"groups that a source may have lost", "A group that the source lacks counts as deleted only once all SYNC topics are confirmed."},
	chosenWriter:        {"settings of the site that --writer rejects", "With `--pair --writer`, the chosen site's settings count too."},
	unwitnessedSettings: {"cleanup after a failover before the pair is ready again", "If the standby was restored, or restarted while the witness was unreachable, a failover before the pair is ready again suspends retention and compaction."},
	ownPolicy:           {"policies that two separate clusters made", "If two clusters each made the same user, ACL or quota before you paired them, each keeps its own."},
	forgottenAck:        {"acks that a restore has erased", "A restored site without a witness may quarantine, without asking, a record that its backup holds as unacknowledged and that it acknowledged later."},
}

// excuse counts an exemption if it applies.
func (m *model) excuse(e exemption, applies bool) bool {
	m.excused[e] = m.excused[e] || applies
	return applies
}

// exemptCommand starts the exemptions of a command. Its effects can precede its response, so they are undone if it is refused.
func (m *model) exemptCommand(at *site, line commandLine) (undo func()) {
	if !at.paired() {
		return func() {}
	}
	decides := line.has("--failover") || line.has("--release-sync")
	restarted := at.multiNode() || at.proc.began > m.world.witness.backupAt
	starts := [...]bool{forced: line.has("--force") && !line.has("--prune"), stopped: line.has("--stop") || line.has("--exclude"),
		chosenWriter: line.has("--writer"),
		// "A site that restarts notices an older backup, unless that is from the two seconds before its last write or the site was restored too."
		witnessRestored: decides && m.staleWitness && restarted && (m.recentWitness || m.sites[at.index].damagedAt > 0)}
	count := func(by int) {
		for e, started := range starts {
			if started {
				m.exempt[e] = max(m.exempt[e]+by, 0)
			}
		}
	}
	count(1)
	return func() { count(-1) }
}

// restoresWitness is called before the witness goes back to its backup.
func (m *model) restoresWitness() {
	w := m.world.witness
	lastWrite := min(w.confirmedAt[0], w.confirmedAt[1])
	m.staleWitness, m.recentWitness, m.commandAt = true, m.recentWitness || lastWrite <= w.backupAt+2*sec, m.world.now
	if lastWrite <= w.backupAt {
		m.exempt[witnessRestored]++
	}
}

// watchTurnedOff treats it as --force if a restored site starts without its witness, and cannot ask the other site.
func (m *model) watchTurnedOff() {
	w := m.world
	for _, s := range w.sites[:2] {
		restored := m.sites[s.index].damagedAt != 0 && m.mishaps != nil
		asks := restored && w.witness.without[s.index] && w.now-s.proc.began < w.ops.Witness.Timeout+sec &&
			slices.ContainsFunc(m.topics, func(t *modelTopic) bool { return orders.WritesAlone(s.proc.newest, t.id, pairMirror) })
		// A wiped site without its flags has no record of the pair, and asks nobody before it takes topics from a third site.
		asks = asks || restored && w.witness.without[s.index] && m.sites[s.index].wipedAt == m.sites[s.index].damagedAt && m.writes(s)
		if m.excuse(turnedOff, asks && (!w.ops.connected() || s.partner().serving() == nil || w.ops.broken[1-s.index])) {
			m.exempt[forced] = max(m.exempt[forced], 1)
		}
	}
}

// protectionReturned ends the exemptions.
func (m *model) protectionReturned() {
	m.exempt, m.staleWitness, m.recentWitness, m.mishaps = [len(exemptions)]int{}, false, false, nil
}

// oneListener reports whether the witness promises that one site at most serves the clients.
func (m *model) oneListener() bool {
	return !m.excuse(forced, m.exempt[forced] > 0) && !m.excuse(witnessRestored, m.exempt[witnessRestored] > 0)
}

// witnessed reports whether it promises that no acknowledged record is lost.
func (m *model) witnessed(s *site) bool {
	return s.paired() && m.oneListener() && !m.excuse(stopped, m.exempt[stopped] > 0)
}

// missedSettling reports whether the witness or the standby's backup has only just returned, so that nothing can show
// that the standby has its source's settings.
func (m *model) missedSettling(s *site) bool {
	w := m.world.witness
	justBefore := func(at, end int64) bool {
		return at != 0 && at <= end && at >= end-m.world.ops.Witness.Timeout-syncTime
	}
	if !s.paired() {
		return false
	}
	// The pair cannot become ready after its source was wiped, however late the failover is.
	restoredAt, source := m.sites[s.index].damagedAt, m.sites[s.partner().index]
	cutShort := (justBefore(restoredAt, source.wipedAt) || justBefore(restoredAt, source.wipedAsWriterAt)) && m.mishaps != nil
	return m.excuse(unwitnessedSettings, justBefore(restoredAt, m.world.now) || cutShort ||
		justBefore(min(w.awayUntil, m.world.now), m.world.now) && (s.multiNode() || s.proc.began > w.awayFrom))
}

// filtersACLs reports whether a site's mirrors copy only some ACLs.
func (m *model) filtersACLs(s *site) bool {
	return m.excuse(aclsFiltered, slices.ContainsFunc(mirrorsOf(s), func(d mirror.Description) bool { return d.Config["acls.include"] != "*" }))
}

// keepsOwnPolicy reports whether a follower created a user, ACL or quota and its writer changed it too, while no mirror joined them.
func (m *model) keepsOwnPolicy(f *fact, s, writer *site) bool {
	first := f.versions[0]
	return m.excuse(ownPolicy, f.topic == nil && f.kind != sessionFact && first.site == s && !first.followers.has(writer) && !first.owedBy.has(writer) &&
		slices.ContainsFunc(f.versions, func(v version) bool { return v.site == writer && !v.followers.has(s) }))
}

// doubtsSource reports whether a standby cannot tell that its source's settings are not those of a backup.
func (m *model) doubtsSource(s *site) bool {
	restarted := s.paired() && (s.partner().multiNode() || s.partner().proc.began > m.world.ops.setUpAt)
	return m.excuse(doubtedSource, restarted && slices.ContainsFunc(mirrorsOf(s), func(d mirror.Description) bool {
		// A restored source refuses the registration of a topic that became SYNC after the backup, and so never confirms it.
		waits := m.sites[s.partner().index].damagedAt != 0 &&
			m.world.now < max(s.proc.began, s.partner().proc.began)+int64(orders.ComparePatience)+syncTime
		return slices.ContainsFunc(d.Topics, func(t mirror.TopicDescription) bool { return t.Phase == mirror.Diverged || waits && t.Partial })
	}))
}

// doubtsDeletion reports whether a standby that went back cannot tell a deleted group from one that its source has lost.
func (m *model) doubtsDeletion(s *site) bool {
	unconfirmed := func(d mirror.TopicDescription) bool {
		return d.Desired == mirror.TypeSync && copying(d) && m.topic(d.Topic) != nil && !m.steady(m.topic(d.Topic), s)
	}
	return m.excuse(missingGroup, !s.paired() && m.sites[s.index].damagedAt != 0 &&
		slices.ContainsFunc(mirrorsOf(s), func(d mirror.Description) bool { return slices.ContainsFunc(d.Topics, unconfirmed) }))
}

// syncTime is how long a pair without trouble may take to copy a change.
const syncTime = 3 * sec

// owedAfterMove returns the oldest version of a fact that a site may show when it has taken the writes from another.
func (m *model) owedAfterMove(f *fact, from, to *site, verb mirror.Verb) int {
	owed, last := f.owed[to.index], f.owed[from.index]
	switch {
	case f.kind == aclFact && m.filtersACLs(to):
		return anyVersion
	case verb == mirror.VerbSwitchover:
		return last
	case (f.kind == offsetFact || f.kind == purgeFact) && m.excuse(unsyncedChange, !m.wasCovered(f.topic, to)):
		return anyVersion // the offset is held at the end of the copy
	}
	for i := last; i > owed; i-- {
		v := f.versions[i]
		if v.site == to && v.apartFrom.has(from) && !v.owedBy.has(from) {
			continue // it was one of two writers, and has followed the other since
		}
		if m.excuse(restoredSite, v.ackedAt < m.sites[from.index].wipedAt && !v.synced.has(to)) {
			continue // only a backup of the source has brought it back
		}
		if v.ackedAt > m.sites[to.index].damagedAt && (v.synced.has(to) || v.admin && verb == mirror.VerbFailover && from.paired() && m.witnessed(to) &&
			!m.excuse(chosenWriter, m.exempt[chosenWriter] > 0)) {
			return i
		}
	}
	m.excuse(unsyncedChange, owed < last)
	return min(owed, last)
}

// staysAtOldSource reports whether a site without a witness has handed over. It goes on as a cluster with its own users,
// and cannot tell a change that is meant for its successor from one that keeps clients away from itself.
func (m *model) staysAtOldSource(s *site) bool {
	handedOver := m.home() != s || slices.ContainsFunc(m.topics, func(t *modelTopic) bool {
		return t.copies[s.index].role == roleWriter && s.proc.newest.Sync[t.id].Fence.Moved
	})
	return m.excuse(changeAfterHandover, handedOver && !s.paired())
}

// abandonHistory is called when a site's history of the output topics replaces another's, except in a switchover.
func (m *model) abandonHistory(to *site, verb mirror.Verb) {
	for _, x := range m.transactions {
		if m.excuse(unsyncedTransaction, x.exposed.has(to) || verb == mirror.VerbStop && (x.endedAt == 0 || x.outcome == commitUnknown)) {
			x.exempt = true
		}
	}
}

// staysOpen reports whether a transaction is covered: it began while all its topics were SYNC wherever they have moved since,
// and at any second writer.
func (m *model) staysOpen(x *txn) bool {
	second := slices.ContainsFunc(m.world.sites, func(s *site) bool { return x.uncovered.has(s) && m.writesOutput(s) })
	return !x.exempt && !m.excuse(unsyncedTransaction, x.uncovered&x.movedTo != 0 || second || (x.movedTo != 0 || x.handedOver) && len(x.offsets) > len(outputTopics))
}

// isSecondWriter reports whether a site already wrote by itself, without the other's records, when a transaction began there.
func (m *model) isSecondWriter(s *site, x *txn) bool {
	return m.excuse(splitBrain, x.uncovered.has(s) && !x.movedTo.has(s))
}

// mayRepeat reports whether the producers of a topic may have lost their sequence numbers since an instant.
func (m *model) mayRepeat(t *modelTopic, since int64) bool {
	return m.excuse(unsyncedRetry, t.lossyAt >= since || m.exempt[forced] > 0 || m.exempt[stopped] > 0) || m.hasTwoWriters(t)
}

// hasTwoWriters reports whether two sites accept the records of a topic, so that neither knows the other's producers.
func (m *model) hasTwoWriters(t *modelTopic) bool {
	writers := slices.DeleteFunc(slices.Clone(t.copies), func(c topicCopy) bool { return c.role != roleWriter || c.dropped })
	return m.excuse(splitBrain, len(writers) > 1)
}

// goesBack notes that a site's logs go back to a backup. It owes only what it had then.
func (m *model) goesBack(s *site, b *backup) {
	m.excuse(restoredSite, true)
	// Until the next check, no record counts as held after an earlier restore, so that cannot show what the site lacked.
	checked := m.sites[s.index].logsCheckedAt >= m.sites[s.index].damagedAt
	m.sites[s.index].damagedAt = m.world.now
	if w := m.world.witness; w != nil && s.paired() {
		m.sites[s.index].lastBeatBeforeDamage = w.confirmedAt[s.index]
	}
	m.endPromises()
	for _, r := range m.records {
		if checked && r.held.has(s) {
			r.lacked.remove(s)
		} else if checked && r.offset >= 0 {
			r.lacked.add(s)
		}
		r.held.remove(s)
		r.ackForgotten = r.ackForgotten || r.site == s && r.ackedAt > b.takenAt
	}
	for _, t := range m.topics {
		t.lossyAt = m.world.now
	}
	for _, x := range m.transactions {
		if x.endedAt == 0 || x.outcome == commitUnknown || x.endedAt+syncTime > b.takenAt || x.exposedUntil > b.takenAt {
			x.exposed.add(s)
			x.exempt = x.exempt || b.wrote || m.writes(s)
		}
	}
	for i, f := range m.facts {
		if f.owed[s.index] = anyVersion; i < len(b.owed) && f.kind != offsetFact && f.kind != purgeFact {
			f.owed[s.index] = b.owed[i]
		}
	}
	m.followFacts()
}

// disksGoBack is goesBack without etcd. Changes since the backup stay, also those that the model has no version of
// because the site did not take the writes then.
func (m *model) disksGoBack(s *site, b *backup) {
	disks := *b
	disks.owed = slices.Clone(b.owed)
	for i, owed := range b.owed {
		disks.owed[i] = min(owed, m.facts[i].owed[s.index])
	}
	m.goesBack(s, &disks)
}

// grace is how long a site may go on showing what it last heard from another.
func (m *model) grace() int64 { return m.world.options.Lease + 500*ms }

// forgotAck reports whether a site's backup has a record that it acknowledged only later, which nothing else has recorded.
func (m *model) forgotAck(r *record, s *site) bool {
	return m.excuse(forgottenAck, r.site == s && r.ackForgotten && !s.paired())
}

// unheardLoss reports whether a source may not have heard yet that a destination has lost records.
func (m *model) unheardLoss(d *site, asked int64) bool {
	grace, damaged := m.grace(), m.sites[d.index].damagedAt
	if m.world.options.Late > 0 { // a report from before the damage can still arrive
		grace += latestDatagram
	}
	return m.excuse(notHeardYet, damaged != 0 && damaged+grace > asked)
}

// cannotKnow reports whether something happened after a claim's time T that only the other site can tell.
func (m *model) cannotKnow(eventAt, until int64) bool {
	return m.excuse(restoredUnseen, eventAt != 0 && eventAt >= until)
}

// missedRollback reports whether a site's disks went back too little for its etcd to notice, after a claim's time T.
func (m *model) missedRollback(s *site, until int64) bool {
	return m.excuse(briefRollback, m.sites[s.index].briefRollbackAt != 0 && m.sites[s.index].briefRollbackAt > until)
}

// missedByBeats reports whether a standby lost a record that was acknowledged around the last beats of both sites. Its disks
// and the witness are then the same as after a power failure at that time, which must not prevent a takeover.
func (m *model) missedByBeats(s *site, r *record) bool {
	w, seen := m.world, m.sites[s.index]
	toldBy := r.ackedAt + w.ops.Witness.Timeout/5
	return w.witness.confirmedAt[s.partner().index] < toldBy &&
		(m.missedRollback(s, r.ackedAt) || m.excuse(restoreWithoutBeat, seen.damagedAt > r.ackedAt && seen.lastBeatBeforeDamage < toldBy))
}

// fetchesAgain reports whether a site may drop a record, because it follows one that has it or soon will.
func (m *model) fetchesAgain(r *record, s *site, has []map[*record]bool) bool {
	c, writer := r.topic.copies[s.index], r.topic.root(s)
	return m.excuse(copiedAgain, r.stale() && (c.role == roleFormer || c.role == roleCopy && c.upstream != writer) ||
		c.role == roleCopy && (writer != nil && has[writer.index][r] || c.upstream != nil && has[c.upstream.index][r]))
}

// acceptsLoss notes that the operator lets a site go on without the end of a topic.
func (m *model) acceptsLoss(s *site, topic string) {
	for _, f := range m.facts {
		if m.excuse(loweredOffset, f.kind == offsetFact && f.topic.name == topic) {
			f.owe(s, anyVersion, "")
		}
	}
	m.followFacts()
}

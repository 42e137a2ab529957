package sim

import (
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/partition"
	"lockstep/protocol/admin"
	"lockstep/protocol/batch"
)

// siteSet has a bit for each site.
type siteSet uint8

func (s siteSet) has(at *site) bool { return s&(1<<at.index) != 0 }
func (s *siteSet) add(at *site)     { *s |= 1 << at.index }
func (s *siteSet) remove(at *site)  { *s &^= 1 << at.index }

// logOf is the log of a partition's leader, or nil.
func (m *model) logOf(s *site, id core.PartitionID) []batch.Batch {
	if leader := s.proc.newest.Leader(id); leader > 0 {
		return s.onDisk(leader, id)
	}
	return nil
}

// stored returns the records of a topic that some in-sync replica of a site has on disk. If the site is down or a
// partition has no leader, any volume counts, and sure is false.
func (m *model) stored(s *site, t *modelTopic) (has map[*record]bool, sure bool) {
	has, sure = map[*record]bool{}, s.serving() != nil
	for index := range t.partitions() {
		id := core.PartitionID{Topic: t.id, Index: index}
		p, known := s.proc.newest.Partition(id)
		replicas := s.intact(p)
		if s.serving() == nil || known && (p.Leader < 1 || len(replicas) == 0) {
			replicas, sure = []core.ReplicaID{1, 2, 3}[:len(s.volumes)], false
		}
		for _, broker := range replicas {
			for _, b := range s.onDisk(broker, id) {
				if r := m.recordIn(b); r != nil && r.offset == b.BaseOffset && (r.epoch < 0 || r.epoch == b.LeaderEpoch) {
					has[r] = true
				}
			}
		}
	}
	return has, sure
}

// partitions counts those that have records.
func (t *modelTopic) partitions() (n int32) {
	for _, r := range t.records {
		n = max(n, r.partition+1)
	}
	return n
}

// checkLogs verifies that no acknowledged record has left a log without a reason.
func (m *model) checkLogs() {
	for _, s := range m.world.sites {
		if p := s.serving(); p != nil {
			m.followRoles(p)
		}
	}
	m.noteWriters()
	for _, t := range m.topics {
		m.checkLogsOf(t)
	}
}

func (m *model) checkLogsOf(t *modelTopic) {
	var has []map[*record]bool
	var sure siteSet
	for _, s := range m.world.sites {
		m.applyPolicies(s, t)
		stored, ok := m.stored(s, t)
		if has = append(has, stored); ok {
			sure.add(s)
		}
	}
	for _, s := range m.world.sites {
		if !sure.has(s) {
			// A copy that was emptied just before a crash is judged now, because the writer may delete the topic before the restart.
			for _, r := range t.records {
				if r.held.has(s) && !has[s.index][r] && t.copies[s.index].role == roleCopy && m.fetchesAgain(r, s, has) {
					r.held.remove(s)
				}
			}
			continue
		}
		m.sites[s.index].logsCheckedAt = m.world.now
		for _, r := range t.records {
			if !has[s.index][r] {
				r.erasing.remove(s)
			}
			cleaned := !has[s.index][r] || m.cleanedAtLeader(s, r)
			if cleaned && r.staleAt.has(s) {
				r.cleanedAt.add(s)
			}
			if !cleaned && !r.erasing.has(s) {
				if !r.held.has(s) && t.copies[s.index].role == roleCopy {
					r.fetchedSince[s.index] = t.copies[s.index].since
				}
				r.held.add(s)
			} else if r.held.has(s) {
				m.left(r, s, has)
			}
		}
	}
}

// cleanedAtLeader reports whether the leader at a former writer has removed a record under its own settings. A follower may
// keep it for longer, but only the leader's log goes to quarantine.
func (m *model) cleanedAtLeader(s *site, r *record) bool {
	return r.stale() && r.topic.copies[s.index].role == roleFormer &&
		!slices.ContainsFunc(m.logOf(s, core.PartitionID{Topic: r.topic.id, Index: r.partition}), func(b batch.Batch) bool { return m.recordIn(b) == r })
}

// applyPolicies marks the records that the cleanup settings of a writable site allow it to remove.
func (m *model) applyPolicies(s *site, t *modelTopic) {
	c, now := &t.copies[s.index], m.world.now
	if c.role != roleWriter && c.role != roleFormer {
		return
	}
	for _, p := range c.policies {
		wall := s.wall()
		if p.until != 0 {
			wall -= max(now-p.until, 0) / ms
		}
		for _, r := range t.records {
			if p.retentionMs >= 0 && wall-r.timestamp >= p.retentionMs {
				r.allowRemoval(s)
			}
		}
		if p.compact {
			m.markSuperseded(s, t)
		}
	}
	c.policies = slices.DeleteFunc(c.policies, func(p policy) bool { return p.until != 0 && p.until < now })
}

// confirmed notes that the operator confirms a topic's settings. That also counts for a site that has taken the topic over
// and has the same ones, even if this site goes on as a second writer.
func (m *model) confirmed(s *site, t *modelTopic) {
	c := t.copies[s.index]
	for _, other := range m.world.sites {
		o, theirs := &t.copies[other.index], other.proc.newest.Topics[t.id]
		succeeds := c.role == roleFormer && c.upstream == other || c.role == roleWriter && o.role == roleWriter && o.tookOver && (o.since > c.since || o.tookFrom == s)
		if succeeds && theirs != nil && maps.Equal(theirs.Config, s.proc.newest.Topics[t.id].Config) {
			m.adopt(other, o, theirs.Config)
		}
	}
}

// markSuperseded marks the tombstones, and the records whose key has a later record in a site's log or a later tombstone.
func (m *model) markSuperseded(s *site, t *modelTopic) {
	for index := range t.partitions() {
		// A record can be compacted before its acknowledgement tells the model its offset.
		newest, storedAt := map[string]int64{}, map[*record]int64{}
		for broker := range s.volumes {
			for _, b := range s.onDisk(core.ReplicaID(broker+1), core.PartitionID{Topic: t.id, Index: index}) {
				if r := m.recordIn(b); r != nil {
					newest[r.key], storedAt[r] = max(newest[r.key], b.BaseOffset), b.BaseOffset
				}
			}
		}
		before := map[string]int64{} // the newest offset of each key among the records that were sent earlier
		for _, r := range t.records {
			// Compaction may have removed the tombstone since the last look.
			if r.tombstone && r.partition == index && (r.site == s || r.held.has(s) || r.expired || r.offset < 0 && t.copies[s.index].tookOver) {
				newest[r.key] = max(newest[r.key], r.offset)
				if r.offset < 0 { // its response may have been lost
					newest[r.key] = max(newest[r.key], before[r.key]+1)
				}
			} else if r.partition == index {
				before[r.key] = max(before[r.key], r.offset)
			}
		}
		for _, r := range t.records {
			offset, stored := storedAt[r]
			if r.offset >= 0 || !stored {
				offset = r.offset
			}
			if r.partition == index && offset >= 0 && (offset < newest[r.key] || r.tombstone) {
				r.allowRemoval(s)
			}
		}
	}
}

// checkHandover verifies that a switchover has left nothing behind.
func (m *model) checkHandover(t *modelTopic, from, to *site) {
	m.applyPolicies(from, t)
	has, _ := m.stored(to, t)
	for _, r := range t.records {
		if r.held.has(from) && !r.expired && !has[r] {
			m.world.found(ruleRetention, "%s has taken over %s in a switchover without %s", to.id, t.name, r)
		}
	}
}

// neverCommitted reports whether a record remains only on a replica that is out of sync, and no leader has passed its offset.
func (m *model) neverCommitted(r *record, s *site) bool {
	id := core.PartitionID{Topic: r.topic.id, Index: r.partition}
	if status, led := s.serving().cluster.LeaderStatus(id); led && status.View.LEO > core.Offset(r.offset) {
		return false
	}
	for broker := range s.volumes {
		if slices.ContainsFunc(s.onDisk(core.ReplicaID(broker+1), id), func(b batch.Batch) bool { return m.recordIn(b) == r }) {
			return true
		}
	}
	return false
}

// emptiedBeforeDeletion reports whether a copy has begun again on a response that its source sent before deleting the topic.
func (m *model) emptiedBeforeDeletion(r *record, s *site) bool {
	leader := s.proc.leader(core.PartitionID{Topic: r.topic.id, Index: r.partition})
	recent := r.topic.deletedAt == 0 || r.topic.deletedAt+m.grace() > m.world.now
	return m.excuse(copiedAgain, recent && leader != nil && leader.partition.state != nil && partition.Describe(leader.partition.state).Recopying)
}

// left judges a record that a site had and has no longer.
func (m *model) left(r *record, s *site, has []map[*record]bool) {
	t, c := r.topic, r.topic.copies[s.index]
	r.held.remove(s)
	inQuarantine := func(at *site) bool { return m.inQuarantine(at, r) }
	accepted := r.accepted.has(s) || c.role == roleCopy && c.upstream != nil && r.accepted.has(c.upstream)
	switch {
	case c.dropped, t.deleted && m.expiresCopies && c.role == roleAbsent:
	case t.revived && m.expiresCopies && c.role == roleAbsent && (r.held != 0 || r.deletedAtHome): // its kept copy has expired, and another site has the topic again
	case t.revived && r.deletedAtHome && c.role == roleCopy: // the topic is back from a second writer, which never had the record
	case r.expired:
		m.world.cover(coverRetention)
	case m.fetchesAgain(r, s, has):
	case t.deleted && c.role == roleCopy && m.emptiedBeforeDeletion(r, s):
	case r.stale() && r.lacked.has(s) && c.role == roleCopy: // a backup has brought back what the retention of its writer has removed
	case t.deleted && c.role == roleCopy && m.neverCommitted(r, s): // an election has removed it, and its source is gone
	case accepted && slices.ContainsFunc(m.world.sites, inQuarantine):
	case inQuarantine(s) && s == r.site && r.onlyRead != 0 && !r.onlyRead.has(s): // only a successor has committed it
	case inQuarantine(s) && r.onlyRead != 0 && r.shownByStop: // no writer has committed it
	case inQuarantine(s) && s != r.site && t.copies[r.site.index].dropped: // the operator has deleted it where it was acknowledged
	case inQuarantine(s) && s != r.site && r.held.has(r.site) && r.firstSentAt < t.copies[r.site.index].since: // only the retry was acknowledged, by a successor that has it
	case inQuarantine(s) && m.forgotAck(r, s):
	case inQuarantine(s):
		m.world.found(ruleRetention+" a quarantine without consent"+m.cause(""), "%s moved %s to quarantine, and the operator had not accepted that", s.id, r)
	default:
		m.world.found(ruleRetention+" a record is dropped"+m.cause(""), "%s dropped %s, which no retention, compaction or deletion at the current writer allows", s.id, r)
	}
}

func (m *model) inQuarantine(at *site, r *record) bool {
	return slices.ContainsFunc(at.quarantined, func(b batch.Batch) bool { return m.recordIn(b) == r })
}

func (r *record) within(tail admin.Tail) bool {
	return r.topic.name == tail.Topic && r.partition == tail.Partition && r.offset >= tail.From && r.offset < tail.To
}

// accept notes records that a command with --accept-source has printed. If the operator was shown a list for that
// cluster before, the consent covers no more than that.
func (m *model) accept(tail admin.Tail, shown []admin.Tail) {
	sameCluster := func(l admin.Tail) bool { return l.Cluster == tail.Cluster }
	covers := func(l admin.Tail) bool {
		return sameCluster(l) && l.Topic == tail.Topic && l.Partition == tail.Partition && l.From <= tail.From && tail.To <= l.To
	}
	if tail.Contested && slices.ContainsFunc(shown, sameCluster) && !slices.ContainsFunc(shown, covers) {
		m.world.found(ruleRetention+" a failback exceeds its list", "a failback gives up %+v, and the operator had accepted only %+v", tail, shown)
	}
	at := m.world.siteNamed(core.ClusterID(tail.Cluster))
	for _, r := range m.records {
		if r.within(tail) {
			r.accepted.add(at)
		}
	}
	// The site has these transactions again once it is SYNC, if the other site has them.
	for _, x := range m.transactions {
		if offset, wrote := x.offsets[tail.Topic]; wrote && tail.From <= offset && offset < tail.To {
			x.exposed.add(at)
		}
	}
}

// highwaterEvent compares each new leader and each step of a high watermark with the disks at that instant.
func (m *model) highwaterEvent(r *replica, ev highwater.Event) {
	w, s, t := m.world, r.broker.home.site, m.topic(r.id.Topic)
	switch e := ev.(type) {
	case highwater.LeaderBegan:
		r.truth = replicaTruth{stated: core.Unknown}
		if t == nil || t.deleted || t.copies[s.index].role != roleWriter || r.superseded(e.Started.Epoch) {
			return
		}
		for _, one := range m.owedRecords(s, t, r.id.Index, w.now) {
			if i := find(r.log.batches, core.Offset(one.offset)); i == len(r.log.batches) || m.recordIn(r.log.batches[i]) != one {
				w.found("I04", "%s of %s begins to lead without %s", r.broker.name(), s.id, one)
			}
			w.cover(coverLeader)
		}
	case highwater.FloorHeard:
		if d := w.siteNamed(e.Report.Key.Cluster); d != nil && !d.ledSince(r.id, e.Report.DestEpoch) {
			r.truth.heardAt[d.index] = w.now
		}
	case highwater.HighWatermarkAdvanced:
		w.oracle.advances(r, e)
		for _, d := range w.sites {
			if t == nil || t.deleted || t.copies[d.index].role != roleCopy || !d.holdsGate(t, e.Gates) || m.unheardLoss(d, r.truth.heardAt[d.index]) {
				continue
			}
			isr, _ := w.oracle.electable(d, r.id)
			for _, broker := range isr {
				if end := d.ends(broker, r.id); end < e.To {
					w.fail("I01 a gate passes records that its site lacks"+m.cause(""), "%s commits %s-%d up to %d, and broker %d of %s ends at %d", s.id, t.name, r.id.Index, e.To, broker, d.id, end)
				}
				w.cover(coverGated)
			}
		}
	default: // nothing that a client could see
	}
}

// ledSince reports whether a partition has had a later leader. A link that heals delivers the reports of a process that is long dead.
func (s *site) ledSince(id core.PartitionID, epoch core.LeaderEpoch) bool {
	if s.proc == nil {
		return false
	}
	p, known := s.proc.newest.Partition(id)
	return known && p.LeaderEpoch > epoch
}

// holdsGate reports whether the mirror that copies a topic here is among the gates. A restore can remove the mirror that
// reported a floor, and the copy that another one then begins has confirmed nothing.
func (s *site) holdsGate(t *modelTopic, gates []highwater.LedgerGate) bool {
	return s.proc != nil && slices.ContainsFunc(gates, func(g highwater.LedgerGate) bool {
		return g.Cluster == s.id && g.Mirror == s.proc.newest.Mirrors[t.id].Mirror
	})
}

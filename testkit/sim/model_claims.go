package sim

import (
	"context"
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/clusterd/daemon"
	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
)

type (
	describedMirror = messages.DescribeClusterMirrorsResponseMirror
	describedTopic  = messages.DescribeClusterMirrorsResponseTopic
)

// inside runs a function in the process of a site's controller, and reports whether it ended in time.
func (o *operatorRun) inside(s *site, do func(*daemon.Daemon)) bool {
	p := s.serving()
	if p == nil || p.pausedUntil > o.world.now {
		return false
	}
	done := make(chan struct{})
	p.Go(func() {
		do(p.daemon)
		close(done)
		o.poll()
	})
	return o.env.WaitFor(commandTimeout, done) == 0
}

// inspect is `clusterctl status`.
func (o *operatorRun) inspect(s *site) (daemon.Report, bool) {
	var report daemon.Report
	if !o.inside(s, func(d *daemon.Daemon) { report = d.Inspect(context.Background()) }) {
		return daemon.Report{}, false
	}
	return report, true
}

// check asks every running site what it claims, and has the model judge that. It returns the reports by site.
func (o *operatorRun) check() []daemon.Report {
	w, m := o.world, o.model
	m.checkLogs()
	m.checkTables()
	reports, described := make([]daemon.Report, len(w.sites)), make([][]describedMirror, len(w.sites))
	for i, s := range w.sites {
		p, asked := s.serving(), w.now
		if p == nil || p.pausedUntil > w.now {
			continue
		}
		m.checkAccess(s)
		held := m.storedCopies(s)
		if len(p.mirrors) > 0 {
			ctx, cancel := o.env.WithTimeout(context.Background(), commandTimeout/4)
			described[i], _ = o.admins[i].Describe(ctx) // a site that does not respond claims nothing
			cancel()
		}
		reports[i], _ = o.inspect(s)
		m.checkLogs()
		m.checkClaims(s, asked, held, described[i], reports[i])
		m.noteStates(s, reports[i].States)
		o.checkVerdict(s, reports[i])
	}
	m.syncFacts()
	o.noteProtection(reports)
	for i, mirrors := range described {
		for _, d := range mirrors {
			m.notePromise(w.sites[i], d, reports)
		}
	}
	return reports
}

// checkClients compares what each site tells clients with what they were told before.
func (o *operatorRun) checkClients() {
	for _, s := range o.world.sites {
		if p := s.serving(); p != nil && p.pausedUntil <= o.world.now && !o.broken[s.index] {
			o.checkGroups(s)
			o.checkFacts(s)
			o.checkTransactions(s)
			o.checkSurfaces(s)
		}
	}
}

// noteProtection ends the exemptions once every site shows all its topics as PROTECTED, and a pair is ready.
func (o *operatorRun) noteProtection(reports []daemon.Report) {
	m := o.model
	for i, report := range reports {
		exposed := slices.ContainsFunc(m.topics, func(t *modelTopic) bool {
			return !t.deleted && t.copies[i].role != roleAbsent && report.States[t.id] != admin.ProtectionFull && (i < 2 || o.ThirdType == admin.Sync)
		})
		source, _ := o.world.sites[i].automaticFailover()
		if report.Verdict == "" || exposed || o.world.sites[i].paired() && source == nil {
			return
		}
	}
	if m.home() != nil && max(m.commandAt, m.rolesChangedAt, o.world.troubleAt)+m.grace() < o.world.now {
		o.attended = o.attended && slices.ContainsFunc(m.topics, (*modelTopic).splitByForce)
		m.protectionReturned()
	}
}

// splitByForce reports whether a former writer has refused a forced failover. Deleting the other copy does not end that:
// the site has acknowledged records alone, and only an operator may give them up.
func (t *modelTopic) splitByForce() bool {
	return slices.ContainsFunc(t.copies, func(c topicCopy) bool { return c.role == roleFormer && c.knewAt == 0 && !c.dropped })
}

// storedCopies returns the records on the disks of a site's copies.
func (m *model) storedCopies(s *site) map[*record]bool {
	all := map[*record]bool{}
	for _, t := range m.topics {
		if t.copies[s.index].role == roleCopy {
			has, _ := m.stored(s, t)
			maps.Copy(all, has)
		}
	}
	return all
}

// checkClaims judges what a site has said since it was asked. It may have ended a claim and emptied a log since it
// responded, so the records that it held when it was asked count too.
func (m *model) checkClaims(s *site, asked int64, held map[*record]bool, mirrors []describedMirror, report daemon.Report) {
	maps.Copy(held, m.storedCopies(s))
	for _, d := range mirrors {
		for _, claim := range d.Topics {
			t, source := m.topic(claim.TopicId), m.world.siteNamed(core.ClusterID(d.SourceClusterId))
			if t != nil && source != nil && t.copies[s.index].role == roleCopy && claim.Phase != "STOPPED" {
				m.checkCopy(s, source, t, held, claim, asked, report.States[t.id])
			}
		}
	}
	for _, t := range m.topics {
		if report.States[t.id] == admin.ProtectionFull && t.copies[s.index].role != roleCopy {
			m.checkWriter(s, t, asked)
		}
	}
}

// checkCopy judges the claims of a destination: the time T, RPO 0, ARMED in the preview, and PROTECTED.
func (m *model) checkCopy(s, source *site, t *modelTopic, has map[*record]bool, claim describedTopic, asked int64, state admin.Protection) {
	var until int64
	if claim.ClaimTimeMs > 0 {
		age := (source.wall() - claim.ClaimTimeMs) * ms
		until = m.world.now - age - age/100 - 5*ms // the clock of the source drifts
	}
	// Until a restored node has opened its disk, its site cannot tell it from one that is down with all its records.
	starting := slices.ContainsFunc(s.machines, func(node *machine) bool {
		p := node.alive()
		return p == nil || !p.ready || p.readyAt > asked
	})
	if m.missedRollback(s, until) || starting && m.cannotKnow(m.sites[s.index].damagedAt, until) {
		return
	}
	if claim.Phase == "SYNC" {
		m.demand(s, source, t, has, until, true, "is "+claim.State)
	}
	if state == admin.ProtectionFull {
		m.demand(s, source, t, has, asked-m.grace(), true, "shows PROTECTED")
	}
	// A site that was restored, or whose source was, can learn that only from the other.
	if m.cannotKnow(max(m.sites[s.index].damagedAt, m.sites[source.index].damagedAt), until) {
		return
	}
	released := m.sites[source.index].releasedAt
	if claim.ZeroRpo && (released == 0 || !m.cannotKnow(released+m.grace(), until)) {
		m.demand(s, source, t, has, asked, false, "claims RPO 0")
	}
	armed := !slices.ContainsFunc(claim.Partitions, func(p messages.DescribeClusterMirrorsResponsePartition) bool { return !p.Armed })
	// A source that has been a copy since T has dropped its registrations, as a release does.
	if armed && claim.Phase == "SYNC" && !claim.Partial && !m.cannotKnow(t.copies[source.index].since, until) && (released == 0 || !m.cannotKnow(released+m.grace(), until)) {
		m.demand(s, source, t, has, asked, false, "previews a failover as ARMED")
	}
}

// demand verifies that a copy has the records that were acknowledged before an instant. With upstream, that includes
// those of the current writer, from when the copy's source knew that it is not the writer.
func (m *model) demand(s, source *site, t *modelTopic, has map[*record]bool, until int64, upstream bool, claim string) {
	from, writer := t.copies[source.index], t.root(source)
	sourceWrites := from.role == roleWriter && from.since < until
	for _, r := range t.records {
		if r.offset < 0 || r.weak || r.ackedAt >= until || r.expired || has[r] || t.deleted {
			continue
		}
		own := r.held.has(source) && (r.site == source || upstream && sourceWrites) && (!r.stale() || sourceWrites)
		inherited := upstream && writer != nil && writer != s && r.held.has(writer) && from.knewAt != 0 && from.knewAt+100*ms < until && !r.stale()
		// What the operator gave up at this site stays given up when its source copies it back from a third site.
		own = own && (from.role != roleCopy || !r.accepted.has(s) || !m.inQuarantine(s, r))
		// A restore of the source, or its copy of a third site, brings back records that it had lost or that an operator had given up there.
		broughtBack := own && (r.lacked.has(source) || r.site == source && r.fetchedSince[source.index] > r.ackedAt) || r.accepted.has(source)
		if (own || inherited) && (!broughtBack || !m.cannotKnow(max(m.sites[source.index].damagedAt, r.fetchedBy(source, m.grace())), until)) {
			m.world.found(ruleClaim+" a copy lacks what it claims"+m.cause(""), "%s at %s %s, but lacks %s", t.name, s.id, claim, r)
		}
	}
	m.world.oracle.counts.ClaimsChecked++
	m.world.cover(coverClaims)
}

// checkWriter judges PROTECTED at a source: another site has each of its records.
func (m *model) checkWriter(s *site, t *modelTopic, asked int64) {
	var elsewhere []map[*record]bool
	for _, other := range m.world.sites {
		if other == s {
			continue
		}
		if m.unheardLoss(other, asked) || t.copies[other.index].dropped {
			return
		}
		has, _ := m.stored(other, t)
		elsewhere = append(elsewhere, has)
	}
	for _, r := range t.records {
		if r.held.has(s) && !r.weak && r.ackedAt < asked && !r.expired && !r.stale() && !slices.ContainsFunc(elsewhere, func(has map[*record]bool) bool { return has[r] }) {
			m.world.found(ruleClaim+" PROTECTED without a copy"+m.cause(""), "%s at %s shows PROTECTED, but no other site has %s", t.name, s.id, r)
		}
	}
}

// notePromise remembers that both ends of a mirror with a confirmed SYNC pattern have shown PROTECTED. From then on,
// and until the operator changes a mirror, every matching topic of the source is protected from its first record.
func (m *model) notePromise(s *site, d describedMirror, reports []daemon.Report) {
	source := m.world.siteNamed(core.ClusterID(d.SourceClusterId))
	if source == nil || !protectsAll(reports[s.index]) || !protectsAll(reports[source.index]) {
		return
	}
	for _, t := range d.Topics {
		if t.SwitchingOver { // the command that ends the patterns is still under way
			return
		}
	}
	h := &m.sites[source.index]
	if slices.Contains(d.SyncPatterns, syncPattern) && !d.PatternsUnconfirmed && len(d.ExcludePatterns)+len(d.StoppedPatterns) == 0 &&
		m.world.now > m.commandAt+m.grace() && h.promisedAt[s.index] == 0 {
		h.promisedAt[s.index] = m.world.now
	}
}

// protectsAll reports whether a site shows PROTECTED, or would but for warnings about applications and the local topic.
func protectsAll(report daemon.Report) bool {
	return report.Topics[admin.ProtectionFull] > 0 && !slices.ContainsFunc(report.Problems, func(p admin.Problem) bool {
		return p.Severity != "info" && !slices.Contains([]string{"offsets-skipped", "weak-acks", "mixed-transactions"}, p.Code)
	})
}

func (m *model) endPromises() {
	m.commandAt = m.world.now
	for i := range m.sites {
		m.sites[i].promisedAt = [3]int64{}
	}
}

func (m *model) checkGated(r *record) {
	for _, d := range m.world.sites {
		if since := m.sites[r.site.index].promisedAt[d.index]; since == 0 || since > r.topic.createdAt {
			continue
		}
		// Status at both sites has named the topic that --stop left writable there, and it keeps the name.
		if own := m.topicAt(d, r.topic.name); own != nil && own != r.topic &&
			m.excuse(stopped, !d.paired() && tookOver(d, own) && !own.copies[d.index].tookOver) {
			continue
		}
		if has, _ := m.stored(d, r.topic); !has[r] && !r.topic.deleted {
			// The acknowledgement of a retry can come after cleanup has removed the record.
			if m.applyPolicies(r.site, r.topic); !r.expired {
				m.world.found(ruleNewTopic, "%s was created under a SYNC pattern of %s, which lacks %s", r.topic.name, d.id, r)
			}
		}
		m.world.cover(coverPattern)
	}
}

// fetchedBy is the latest instant at which a site that began to copy a record can have lacked it unnoticed, or 0.
func (r *record) fetchedBy(s *site, grace int64) int64 {
	if since := r.fetchedSince[s.index]; since != 0 && r.ackForgotten {
		return since + grace
	}
	return r.fetchedSince[s.index]
}

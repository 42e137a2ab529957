package sim

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/batch"
)

// outcome is what a producer knows of its transaction.
type outcome string

const (
	notCommitted  outcome = "not committed"
	commitUnknown outcome = "commit not acknowledged"
	committed     outcome = "committed"
)

type txn struct {
	number      int
	began, site *site            // where it began, and where it is decided
	offsets     map[string]int64 // of its acknowledged record, by topic
	position    int64            // the group offset that it commits
	outcome     outcome
	abandoned   bool
	purged      bool // the log was purged while it was open
	handedOver  bool // its site began a switchover while it was open

	beganAt, endedAt int64
	exposed          siteSet // the sites whose copy was not SYNC at some time while it ran, until it is again
	uncovered        siteSet // the same when it began
	movedTo          siteSet // since it began
	exposedUntil     int64
	exempt           bool
}

func (m *model) begins(at *site) *txn {
	x := &txn{number: len(m.transactions), began: at, site: at, offsets: map[string]int64{}, outcome: notCommitted, beganAt: m.world.now}
	m.transactions = append(m.transactions, x)
	m.expose(x)
	x.uncovered = x.exposed
	return x
}

// wrote notes a record of a transaction. Another writer does not have it if the site has acknowledged it alone.
func (m *model) wrote(x *txn, topic string) {
	t := m.topicAt(x.began, topic)
	for _, s := range m.world.sites {
		if t != nil && s != x.began && t.copies[s.index].role == roleWriter && t.copies[x.began.index].role == roleFormer && m.gateless(t, x.began, s) {
			x.uncovered.add(s)
		}
	}
}

func (m *model) ends(x *txn) {
	m.expose(x)
	x.endedAt = m.world.now
}

// handsOver notes the start of a switchover, at which the source aborts the transactions that cannot move (X18).
func (m *model) handsOver(s *site) {
	for _, x := range m.transactions {
		x.handedOver = x.handedOver || x.site == s && x.endedAt == 0
	}
}

// exposePurged is called when a site begins to follow another. It empties the whole of a log that it has purged, and copies
// it again (C14).
func (m *model) exposePurged(t *modelTopic, s *site) {
	if c := &t.copies[s.index]; c.purged {
		c.purged = false
		for _, x := range m.transactions {
			if _, wrote := x.offsets[t.name]; wrote {
				x.exposed.add(s)
			}
		}
	}
}

func (m *model) expose(x *txn) {
	for _, s := range m.world.sites {
		if s != x.site && slices.ContainsFunc(outputTopics, func(name string) bool {
			t := m.topicAt(x.site, name)
			if t != nil && t.root(s) != nil && t.root(s) != x.site {
				if role := t.copies[x.site.index].role; role == roleWriter || role == roleFormer && m.gateless(t, x.site, t.root(s)) {
					return true // it follows another of two writers
				}
			}
			return t == nil || !m.covers(t, s) && (t.copies[s.index].role != roleWriter || t.copies[x.site.index].role == roleWriter || m.gateless(t, x.site, s))
		}) {
			x.exposed.add(s)
		}
	}
}

// gateless reports whether a former writer still acknowledges, and does so without the other site.
func (m *model) gateless(t *modelTopic, source, d *site) bool {
	registered := source.proc.newest.Sync[t.id]
	return !registered.Fence.Moved && !slices.ContainsFunc(registered.Gates, func(g image.Gate) bool { return g.Key.Cluster == d.id })
}

// hasLeft reports whether the writes of a topic have moved between two sites, so that the first takes none of its own.
func (m *model) hasLeft(name string, from, to *site) bool {
	if m.roleOf(to, name) != roleWriter {
		return false
	}
	t := m.topicAt(to, name)
	return t.copies[from.index].role == roleCopy || !m.gateless(t, from, to)
}

// covers reports whether a site's copy of a topic is SYNC, by its own account and by that of the site that it follows.
func (m *model) covers(t *modelTopic, s *site) bool {
	c := t.copies[s.index]
	if c.role != roleCopy || c.upstream == nil || t.copies[c.upstream.index].role != roleWriter || m.gateless(t, c.upstream, s) {
		return false
	}
	for _, d := range mirrorsOf(s) {
		for _, copied := range d.Topics {
			if copied.Topic == t.id && copying(copied) {
				return inSync(copied) && !copied.Partial || copied.Phase == mirror.Stopping && c.covered
			}
		}
	}
	return false
}

func (m *model) wasCovered(t *modelTopic, s *site) bool { return t.copies[s.index].covered }

// followCoverage notes which copies are SYNC, and what that means for the transactions.
func (m *model) followCoverage() {
	for _, t := range m.topics {
		for _, s := range m.world.sites {
			if t.copies[s.index].role == roleCopy {
				t.copies[s.index].covered = m.covers(t, s)
			}
		}
	}
	for _, x := range m.transactions {
		if x.exempt {
			continue
		}
		if x.endedAt == 0 {
			m.expose(x)
		}
		for _, s := range m.world.sites {
			// A site can be PROTECTED in another writer's history, which never gets the transaction.
			caughtUp := func(name string) bool {
				t := m.topicAt(s, name)
				if t == nil || !m.steady(t, s) || !m.covers(t, s) {
					return false
				}
				root := t.root(s)
				return root == t.root(x.site) && (root == nil || root == s || !x.exposed.has(root))
			}
			if x.exposed.has(s) && x.endedAt != 0 && x.endedAt < m.world.now-syncTime && caughtUp(outputTopics[0]) && caughtUp(outputTopics[1]) {
				x.exposed.remove(s)
				x.exposedUntil = m.world.now
			}
		}
	}
}

func (m *model) writesOutput(s *site) bool {
	return m.roleOf(s, outputTopics[0]) == roleWriter && m.roleOf(s, outputTopics[1]) == roleWriter
}

func (m *model) unusualSince(at int64) string {
	if m.mishapAt > at || m.mishaps != nil {
		return " after a restore, two writers or a change by hand"
	}
	return ""
}

// movedSince says what has happened since a transaction began, for use in a kind of failure.
func (m *model) movedSince(x *txn) string {
	switch moves := len(slices.DeleteFunc(slices.Clone(m.movedAt), func(at int64) bool { return at < x.beganAt })); {
	case m.unusualSince(x.beganAt) != "":
		return m.unusualSince(x.beganAt)
	case moves == 0:
		return ""
	case x.purged:
		return " after a purge and a move"
	case len(x.offsets) > len(outputTopics):
		return " after a move, with an unmirrored topic"
	case moves > len(outputTopics):
		return " after two moves"
	}
	return " after a move"
}

// checkTransactions reads the output topics at their writer, as a read_committed consumer. It reports whether all
// transactions have ended.
func (o *operatorRun) checkTransactions(s *site) (ended bool) {
	m, asked := o.model, o.world.now
	visible, start, stable := map[string]map[int]int{}, map[string]int64{}, map[string]int64{}
	blocking, ended := map[string]int{}, true // the open transaction at the stable offset
	for _, name := range outputTopics {
		t := m.topicAt(s, name)
		if !m.writesOutput(s) {
			return false
		}
		id := core.PartitionID{Topic: t.id}
		got, err := brokerClient{o.clients[s.index], s.proc.newest.Leader(id)}.fetchAll(t.name, id)
		if err != nil || m.changedSince(t, s, asked) {
			return false
		}
		start[name], blocking[name] = got.LogStartOffset, -1
		// The stable offset can be that of the begin record, which comes just before the transaction's first batch.
		log := m.logOf(s, id)
		if i := slices.IndexFunc(log, func(b batch.Batch) bool { return b.BaseOffset >= got.LastStableOffset && !b.IsControl() }); i >= 0 &&
			log[i].BaseOffset <= got.LastStableOffset+1 && log[i].BaseOffset < got.HighWatermark {
			blocking[name] = int(binary.BigEndian.Uint64(records(log[i])[0].Value) &^ transactionTag)
		}
		// Clients see the end of a log before the records of the product's own that follow the last one of a producer.
		unstable := func(b batch.Batch) bool { return b.LastOffset() >= got.LastStableOffset && b.ProducerID >= 0 }
		visible[name], stable[name], ended = map[int]int{}, got.LastStableOffset, ended && !slices.ContainsFunc(log, unstable)
		for _, r := range committedRecords(got) {
			visible[name][int(binary.BigEndian.Uint64(r.Value)&^transactionTag)]++
		}
		for _, b := range parseBatches(got.RecordBatches) {
			m.checkControl(s, t, b)
		}
	}
	for _, x := range m.transactions {
		shown, missing := 0, 0
		for _, name := range outputTopics {
			offset, wrote := x.offsets[name]
			if shown += visible[name][x.number]; wrote && visible[name][x.number] == 0 && offset >= start[name] && (offset < stable[name] || ended && o.quiet) {
				missing++
			}
			if x.abandoned && wrote && !m.isSecondWriter(s, x) && blocking[name] == x.number && m.steady(m.topicAt(s, name), s) && max(x.beganAt, m.world.troubleAt, m.commandAt, m.rolesChangedAt) < asked-3*quitterTimeout {
				o.world.fail(ruleExactlyOnce+" a transaction does not time out"+m.unusualSince(x.beganAt), "%s is stable only up to offset %d at %s, where transaction %d of %s wrote at %.2fs",
					name, stable[name], s.id, x.number, x.began.id, float64(x.beganAt)/1e9)
			}
		}
		if x.abandoned && x.endedAt == 0 && x.offsets[outputTopics[1]] < stable[outputTopics[1]] && x.beganAt < asked-quitterTimeout {
			m.ends(x)
		}
		if x.exempt || x.exposed.has(s) && x.began != s || x.endedAt >= asked || len(x.offsets) == 0 {
			continue
		}
		// A transaction that began here can have been committed at a second writer.
		if x.exposed.has(s) && x.site != s && m.excuse(splitBrain, m.writesOutput(s) && m.writesOutput(x.site)) {
			x.exempt = true
			continue
		}
		if o.world.cover(coverTransactions); shown > len(outputTopics) || shown > 0 && (missing > 0 || x.outcome == notCommitted) || missing > 0 && x.outcome == committed {
			o.world.fail(ruleExactlyOnce+" a transaction is not whole"+m.movedSince(x), "%s shows %d records of transaction %d (%s), and lacks %d", s.id, shown, x.number, x.outcome, missing)
			x.exempt = true // it is reported once
		}
	}
	return ended
}

// committedRecords drops aborted transactions by each batch's base offset, as franz-go does. Kafka's consumer is more lenient.
func committedRecords(got kmsg.FetchResponseTopicPartition) (list []batch.Record) {
	aborting, pending := map[int64]bool{}, slices.Clone(got.AbortedTransactions)
	for _, b := range parseBatches(got.RecordBatches) {
		pending = slices.DeleteFunc(pending, func(aborted kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
			aborting[aborted.ProducerID] = aborting[aborted.ProducerID] || aborted.FirstOffset <= b.BaseOffset
			return aborted.FirstOffset <= b.BaseOffset
		})
		if marker, ok := b.EndOfTxn(); ok && !marker.Commit {
			delete(aborting, b.ProducerID)
		} else if !aborting[b.ProducerID] {
			list = append(list, records(b)...)
		}
	}
	return list
}

// finishTransactions ends what the applications have left open, and waits for the rest to time out.
func (o *operatorRun) finishTransactions() {
	s := o.model.home()
	if s == nil || !o.model.writesOutput(s) {
		return
	}
	committed := map[*modelTopic]core.Offset{}
	for deadline, limit := o.world.now+5*quitterTimeout, o.world.now+recoveryTime; ; o.sleep(sec) {
		// A switchover that was waiting for its source can still move the writes.
		if home := o.model.home(); home != nil && o.model.writesOutput(home) {
			s = home
		} else if i := slices.IndexFunc(o.world.sites, o.model.writesOutput); i >= 0 {
			s = o.world.sites[i] // it has moved only the output topics
		}
		if o.model.writesOutput(s) && o.checkTransactions(s) {
			return
		}
		for _, id := range []string{copierID, sinkID} {
			_ = newTransactor(&app{host: o.host, model: o.model}, id).restart(o.clients[s.index]) // repeated in the next round
		}
		// The markers queue behind a throttle's backlog, so the time counts from the last record that got through.
		for _, t := range o.model.topics {
			if sum := o.committed(t); t.isOutput() && sum > committed[t] && slices.ContainsFunc(o.world.sites[:2], isThrottled) {
				committed[t], deadline = sum, max(deadline, min(o.world.now+5*quitterTimeout, limit))
			}
		}
		if o.world.now > deadline {
			o.world.fail(ruleExactlyOnce+" a transaction does not time out"+o.model.unusualSince(0), "the output topics do not become stable at %s", s.id)
			return
		}
	}
}

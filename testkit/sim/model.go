package sim

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/batch"
)

// The statements that the model checks. docs/internals/protocol-rules.md defines the codes.
const (
	ruleClaim       = "I35"
	ruleNewTopic    = "I01"
	ruleRetention   = "I71"
	ruleIntent      = "I72"
	ruleAccess      = "I73"
	ruleNoSkip      = "I74"
	ruleAdvice      = "I75"
	ruleTable       = "I78"
	ruleOneCopy     = "I79"
	ruleRecords     = "I80"
	ruleChange      = "I81"
	ruleSurfaces    = "I82"
	ruleExactlyOnce = "I66"
	ruleGroups      = "I67"
)

// model holds what clients and operators were told, and compares it with the disks. It follows docs/guarantees.md,
// and takes from the product only which site is writable, the settings there, and what the volumes hold.
type model struct {
	world   *world
	topics  []*modelTopic
	records []*record
	grants  []*grant
	sites   []siteHistory

	facts        []*fact
	transactions []*txn
	movedAt      []int64 // when an output topic was opened

	exempt         [len(exemptions)]int  // how many commands have started each since protection last returned
	excused        [len(exemptions)]bool // the run has used it
	mishaps        []mishap              // since protection last returned
	mishapAt       int64
	conflicts      map[string]bool // the names of which a failback has said that the sites have different topics
	expiresCopies  bool            // the operator has set a retention for the copies of deleted topics
	staleWitness   bool
	recentWitness  bool // its backup is from just before a site last wrote to it
	choosingWriter bool // --pair --writer is running
	rolesChangedAt int64
	commandAt      int64 // when the operator last did something that can end a protection
}

// siteHistory is what the operator has done to a site. Instants are 0 if it never happened.
type siteHistory struct {
	damagedAt       int64 // restored or wiped as a whole
	logsCheckedAt   int64
	wipedAt         int64
	wipedAsWriterAt int64
	briefRollbackAt int64
	// lastBeatBeforeDamage is when the site last wrote to the witness before damagedAt.
	lastBeatBeforeDamage int64
	switchedTo           *site            // in its last handover, if that was a switchover
	automatic            bool             // its last failover was
	keptSuspension       bool             // of cleanup, which it copied from a writer that was then restored or wiped
	releasedAt           int64            // as a source, it released a mirror
	releaseEndedAt       int64            // a release that waited for the lease took effect
	failoverAskedAt      int64            // by an operator
	takenOverAt          int64            // its partner failed over
	takenPatterns        pattern.Selector // of the mirror that took over
	promisedAt           [3]int64         // since when each other site has gated its new topics
}

type role int8

const (
	roleAbsent role = iota
	roleWriter      // the current writer; after a plain stop or a split brain there are several
	roleFormer      // it was the writer until another site took over, and may not know that
	roleCopy
)

// modelTopic is one topic id. A topic that is created again is another one.
type modelTopic struct {
	id        core.TopicID
	name      string
	origin    int
	createdAt int64
	copies    []topicCopy // by site
	records   []*record
	consumed  bool
	deleted   bool  // at a current writer
	revived   bool  // a writer has deleted it, and a second writer or a backup has brought it back
	deletedAt int64 // when that was acknowledged, by the sites in deletedBy
	deletedBy siteSet
	created   bool  // that was acknowledged
	lossyAt   int64 // when a site last lost records of it, or took over without being SYNC
}

// topicCopy is a topic at one site.
type topicCopy struct {
	role         role
	upstream     *site // what a copy follows, or who took over from a former writer
	since        int64 // when its role last changed
	knewAt       int64 // since when the site has known that it is not the writer; 0 if it does not
	protectedAt  int64 // since when the site has shown it as PROTECTED
	covered      bool  // it was SYNC when it was last a copy
	fencedAt     int64 // since when it has been handing the topic over
	movedAt      int64 // the fencedAt of the newest handover that it has committed as the writer
	switchedTo   *site // in its last handover, if that was a switchover
	tookOver     bool
	tookFrom     *site           // in its last takeover
	tookOverBy   core.MirrorName // likewise
	era          core.Era        // of its last takeover
	dropped      bool            // the operator has deleted the topic here
	onlyInBackup bool            // the site had a standby and lacked the topic just before its last restore
	purged       bool            // the operator has deleted records of an output topic here since the site last began to copy it
	misled       bool            // its source has deleted the topic without knowing that it was a former writer, and it has not been PROTECTED since

	movedTo       *site   // in the handover of movedAt
	takenBackFrom siteSet // it has reopened after its last handover to each of these

	revivedFrom   *site                  // whose topic it has copied again after deleting its own
	gateAtRevival core.RegistrationEpoch // the newest one at revivedFrom then

	behindAt map[int32]int64 // where each compacted partition ended when it was last behind its upstream

	policies []policy // the newest last
	replaced []policy // by a restore; a successor may have copied them
	adopts   bool     // the operator has chosen the settings that the site shows
	altering bool     // the newest change of settings has had no response
	changing bool     // the operator changed them in a switchover, whose final copy may or may not carry that
}

// reopened reports whether the site has taken writes again after a handover, which needs --force.
func (c *topicCopy) reopened() bool {
	return c.role == roleWriter && c.movedAt != 0 && c.movedAt != c.fencedAt
}

// policy is the cleanup that the operator has chosen for a topic.
type policy struct {
	retentionMs int64
	compact     bool
	until       int64 // when no broker can apply it any more; 0 while it is in force
}

type record struct {
	number              int
	topic               *modelTopic
	partition           int32
	key                 string
	tombstone           bool
	timestamp           int64
	site                *site // where it was sent
	sentAt, firstSentAt int64
	acks1               bool // which only a witness protects
	weak                bool // it has not been acknowledged with acks=all

	offset  int64 // -1 until it is acknowledged
	epoch   int32 // of its acknowledged batch, or -1; an earlier try can have the same offset in a former writer's log
	ackedAt int64

	fetchedSince  [3]int64 // by site, when it became the copy that last fetched the record
	deletedAtHome bool     // the operator has deleted its topic at the writer that acknowledged it
	ackForgotten  bool     // its site was restored to a time before it acknowledged the record

	held      siteSet // the sites that have it and may not simply drop it
	expired   bool    // retention, compaction or a deletion at a current writer allows its removal
	staleAt   siteSet // the former writers at which they allow it
	cleanedAt siteSet // those of staleAt that have been seen without it
	accepted  siteSet // the operator has agreed that these sites give it up
	erasing   siteSet // the sites where the operator has deleted its topic, until their disks are seen without it
	lacked    siteSet // the sites that did not hold it just before their last restore
	onlyRead  siteSet // where consumers have read it, if its producer has no acknowledgement
	billed    bool
	indexed   siteSet

	shownByStop bool // it was read only from the uncommitted tail of a copy that --stop had made readable
}

func (r *record) stale() bool { return r.staleAt != 0 }

func (r *record) value() []byte { return binary.BigEndian.AppendUint64(nil, uint64(r.number)) }

func (r *record) String() string {
	return fmt.Sprintf("offset %d of %s-%d (acknowledged by %s at %.2fs)", r.offset, r.topic.name, r.partition, r.site.id, float64(r.ackedAt)/1e9)
}

func newModel(w *world) *model {
	return &model{world: w, sites: make([]siteHistory, len(w.sites)), conflicts: map[string]bool{}}
}

func (m *model) topic(id core.TopicID) *modelTopic {
	if i := slices.IndexFunc(m.topics, func(t *modelTopic) bool { return t.id == id }); i >= 0 {
		return m.topics[i]
	}
	return nil
}

// topicAt is nil if the site has no topic of that name.
func (m *model) topicAt(s *site, name string) *modelTopic { return m.topic(s.proc.newest.Names[name]) }

func (m *model) roleOf(s *site, name string) role {
	if t := m.topicAt(s, name); t != nil {
		return t.copies[s.index].role
	}
	return roleAbsent
}

func (t *modelTopic) isOutput() bool { return slices.Contains(outputTopics, t.name) }

func (c topicCopy) cleansUp() bool {
	return slices.ContainsFunc(c.policies, func(p policy) bool { return p.until == 0 && (p.retentionMs >= 0 || p.compact) })
}

func (c topicCopy) compacts() bool {
	return slices.ContainsFunc(c.policies, func(p policy) bool { return p.until == 0 && p.compact })
}

func (m *model) newRecord(t *modelTopic, partition int32, key string, at *site) *record {
	r := &record{number: len(m.records), topic: t, partition: partition, key: key, timestamp: at.wall(), site: at, sentAt: m.world.now, firstSentAt: m.world.now, offset: -1, epoch: -1}
	m.records, t.records = append(m.records, r), append(t.records, r)
	return r
}

// recordIn is nil for markers, for transactions and for the empty batches that compaction leaves.
func (m *model) recordIn(b batch.Batch) *record {
	if list := values(b); len(list) > 0 && list[0] < uint64(len(m.records)) {
		return m.records[list[0]]
	}
	return nil
}

func (m *model) acknowledged(r *record, offset int64) {
	m.world.oracle.counts.Acked++
	r.offset, r.ackedAt, r.weak, r.onlyRead = offset, m.world.now, r.weak && r.acks1, 0
	r.erasing.remove(r.site) // the site has copied the record since the deletion
	m.world.say("%s", r)
	if c := r.topic.copies[r.site.index]; c.role == roleFormer {
		m.world.cover(coverSplitBrain)
		if h := m.sites[r.site.index]; max(h.releasedAt, h.releaseEndedAt) > c.since {
			r.topic.lossyAt = m.world.now // the new writer never gets the record
		}
	} else if slices.ContainsFunc(m.world.sites, func(s *site) bool { return s != r.site && r.topic.copies[s.index].role == roleWriter }) {
		r.topic.lossyAt = m.world.now // the other writer never gets the record
	}
	log := m.logOf(r.site, core.PartitionID{Topic: r.topic.id, Index: r.partition})
	if i := find(log, core.Offset(offset)); i < len(log) && m.recordIn(log[i]) == r {
		if r.epoch != log[i].LeaderEpoch {
			r.held = 0 // a former writer may have only an earlier try, and the next check finds who has this one
		}
		r.epoch = log[i].LeaderEpoch
	}
	if m.sites[r.site.index].damagedAt < r.sentAt {
		if !r.weak {
			r.held.add(r.site)
			m.checkGated(r)
		}
		m.checkAlone(r)
	}
}

// root is the current writer whose records reach a site, or nil.
func (t *modelTopic) root(s *site) *site {
	for range t.copies {
		if s == nil || t.copies[s.index].role == roleWriter {
			return s
		}
		s = t.copies[s.index].upstream
	}
	return nil
}

func policyOf(config map[string]string) policy {
	p := policy{retentionMs: -1, compact: strings.Contains(config["cleanup.policy"], "compact")}
	if limit, err := strconv.ParseInt(config["retention.ms"], 10, 64); err == nil && !p.compact {
		p.retentionMs = limit
	}
	return p
}

// adopt makes the settings that a site shows its policy. Its brokers may apply the previous one a little longer.
func (m *model) adopt(s *site, c *topicCopy, config map[string]string) {
	next := policyOf(config)
	for i, p := range c.policies {
		if p.until == 0 && p != next {
			c.policies[i].until = max(m.world.now+100*ms, s.stalledUntil)
		}
	}
	if !slices.Contains(c.policies, next) {
		c.policies = append(c.policies, next)
	}
}

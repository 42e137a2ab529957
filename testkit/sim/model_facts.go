package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/admin"
)

// The kinds of fact.
const (
	offsetFact     = "group offset"
	settingFact    = "topic setting"
	partitionsFact = "partition count"
	purgeFact      = "log start"
	passwordFact   = "password"
	aclFact        = "ACL"
	quotaFact      = "quota"
	sessionFact    = "group setting"
)

const duringSwitchover = "that was made during a switchover"

// anyVersion means that a site may show any value.
const anyVersion = -1

// fact is one value that clients change and read. One cluster shows the last acknowledged version, or a later one.
type fact struct {
	kind, name string
	topic      *modelTopic // nil if it belongs to the whole cluster
	read       func(context.Context, *client) (string, error)
	versions   []version
	owed       [3]int    // by site, the oldest version that it may show
	since      [3]string // what made the site owe that version
	verified   [3]bool
	atCopy     [3]version // by site, the last offset that it acknowledged without writing the topic, or setting sent to the former writer that it copied
}

type version struct {
	value   string // empty if it was deleted
	what    string // for the kind of a failure, if that of the fact is too wide
	ackedAt int64  // 0 if the outcome is unknown
	admin   bool   // it is no commit that advances an offset
	synced  siteSet
	owedBy  siteSet // the sites that have owed it
	site    *site   // that it was sent to

	followers siteSet // the sites that copied some topic from it then
	apartFrom siteSet // the sites that were no copies of it then
}

func (f *fact) String() string {
	if f.topic == nil {
		return f.kind + " of " + f.name
	}
	return fmt.Sprintf("%s %s of %s", f.kind, f.name, f.topic.name)
}

func (m *model) fact(kind, name string, t *modelTopic, read func(context.Context, *client) (string, error)) *fact {
	i := slices.IndexFunc(m.facts, func(f *fact) bool { return f.kind == kind && f.name == name && f.topic == t })
	if i < 0 {
		i, m.facts = len(m.facts), append(m.facts, &fact{kind: kind, name: name, topic: t, read: read, owed: [3]int{anyVersion, anyVersion, anyVersion}})
	}
	return m.facts[i]
}

// home is the one site that takes the writes of all topics, or nil.
func (m *model) home() *site {
	writers := slices.DeleteFunc(slices.Clone(m.world.sites), func(s *site) bool {
		return !slices.ContainsFunc(m.topics, func(t *modelTopic) bool { return t.copies[s.index].role == roleWriter })
	})
	if len(writers) != 1 {
		return nil
	}
	return writers[0]
}

// writes reports whether a site takes the writes of some topic, or believes so.
func (m *model) writes(s *site) bool {
	return slices.ContainsFunc(m.topics, func(t *modelTopic) bool {
		return t.copies[s.index].role == roleWriter || t.copies[s.index].role == roleFormer
	})
}

func (m *model) followers(s *site) (followers siteSet) {
	for _, t := range m.topics {
		for i, c := range t.copies {
			if c.role == roleCopy && c.upstream == s {
				followers.add(m.world.sites[i])
			}
		}
	}
	return followers
}

func (m *model) owns(s *site, f *fact) bool {
	if f.topic == nil {
		return m.home() == s
	}
	return f.topic.copies[s.index].role == roleWriter && !f.topic.copies[s.index].dropped
}

func (f *fact) owe(s *site, i int, since string) {
	if f.owed[s.index] != i {
		f.owed[s.index], f.verified[s.index] = i, false
	}
	if f.since[s.index] = since; i != anyVersion {
		f.versions[i].owedBy.add(s)
	}
}

// change sends a new version of a fact to a site.
func (m *model) change(f *fact, at *site, next version, send func() error) error {
	if !m.owns(at, f) {
		m.eachFollower(func(copied *fact, _ *modelTopic, s, upstream *site) {
			if copied == f && upstream == at && f.kind == settingFact {
				f.atCopy[s.index] = version{value: next.value, ackedAt: m.world.now}
			}
		})
		err := send()
		if err == nil && f.kind == offsetFact {
			f.atCopy[at.index] = version{value: next.value, ackedAt: m.world.now}
		}
		f.owe(at, anyVersion, "")
		m.followFacts()
		return err
	}
	i, sentAt := len(f.versions), m.world.now
	next.site, next.followers = at, m.followers(at)
	for _, s := range m.world.sites {
		if s != at && (f.topic == nil && next.followers == 0 || f.topic != nil && f.topic.copies[s.index].role != roleCopy) {
			next.apartFrom.add(s)
		}
	}
	f.versions = append(f.versions, next)
	if err := send(); err != nil {
		return err
	}
	// The response can arrive just after the site has gone back to a backup.
	if m.sites[at.index].damagedAt <= sentAt {
		m.acknowledge(f, i, at)
	}
	return nil
}

// acknowledge notes that a site has acknowledged a version, which may have moved on meanwhile.
func (m *model) acknowledge(f *fact, i int, at *site) {
	if f.versions[i].ackedAt = m.world.now; f.topic == nil && m.staysAtOldSource(at) {
		return
	}
	f.owe(at, i, "at the site that acknowledged it")
	if h := m.sites[at.index]; !m.owns(at, f) && h.switchedTo != nil && m.owns(h.switchedTo, f) && f.owed[h.switchedTo.index] < i {
		f.owe(h.switchedTo, i, duringSwitchover)
	}
}

const finalReadPatience = 30 * sec

// moveFacts is called when a copy of a topic becomes writable.
func (m *model) moveFacts(t *modelTopic, from, to *site, verb mirror.Verb) {
	// A switchover gives up the final read of a source that has died, and then has only what a failover would have.
	// An operator's failover shortens the wait.
	if fenced := t.copies[from.index].fencedAt; verb == mirror.VerbSwitchover && from.serving() == nil && fenced != 0 &&
		(m.world.now-fenced >= finalReadPatience || m.sites[to.index].failoverAskedAt > fenced) {
		verb = mirror.VerbFailover
	}
	for _, f := range m.facts {
		if f.topic != t && (f.topic != nil || m.writes(to)) {
			continue
		}
		owed, since := m.owedAfterMove(f, from, to, verb), "after a "+verb.String()
		if (f.kind == offsetFact || f.kind == settingFact && verb == mirror.VerbSwitchover) && t.copies[from.index].dropped {
			owed = min(owed, f.owed[to.index]) // deleting a topic deletes the offsets and settings that the final read would copy
		}
		if owed > f.owed[to.index] && verb != mirror.VerbSwitchover {
			since = "that was made just before a failover"
		} else if fenced := t.copies[from.index].fencedAt; verb == mirror.VerbSwitchover && owed >= 0 && fenced != 0 && f.versions[owed].ackedAt >= fenced {
			since = duringSwitchover
		}
		f.owe(to, owed, since)
		f.verified[to.index] = false
	}
}

// eachFollower calls see for every fact and every site that copies it.
func (m *model) eachFollower(see func(f *fact, t *modelTopic, s, upstream *site)) {
	for _, f := range m.facts {
		for _, t := range m.topics {
			for i, c := range t.copies {
				if c.role != roleCopy || c.upstream == nil {
					continue
				}
				// A restore can bring a deleted topic back.
				if source := t.copies[c.upstream.index]; f.topic == t || f.topic == nil && (!t.deleted || source.role == roleWriter && !source.dropped) {
					see(f, t, m.world.sites[i], c.upstream)
				}
			}
		}
	}
}

// followFacts lets a follower go back as far as the site that it follows may.
func (m *model) followFacts() {
	m.eachFollower(func(f *fact, _ *modelTopic, s, upstream *site) {
		if owed := f.owed[upstream.index]; owed < f.owed[s.index] {
			f.owe(s, owed, f.since[s.index])
		}
		if later := f.atCopy[upstream.index]; f.kind == settingFact && later.ackedAt > f.atCopy[s.index].ackedAt {
			f.atCopy[s.index] = later
		}
	})
}

// syncFacts makes followers that have been PROTECTED without trouble owe what their writer acknowledged a while ago.
func (m *model) syncFacts() {
	m.followFacts()
	settled := m.world.now - syncTime
	m.eachFollower(func(f *fact, t *modelTopic, s, upstream *site) {
		if !m.owns(upstream, f) || !m.steady(t, s) || f.kind == aclFact && m.filtersACLs(s) || len(f.versions) == 0 || m.keepsOwnPolicy(f, s, upstream) {
			return
		}
		for i := f.owed[upstream.index]; i > f.owed[s.index]; i-- {
			// A version before the one that the writer owes may have been lost with its disks, or be from another writer.
			kept := f.versions[i].owedBy.has(upstream) && f.versions[i].ackedAt > m.sites[upstream.index].damagedAt
			if at := f.versions[i].ackedAt; at != 0 && at < settled && (i == f.owed[upstream.index] || kept) &&
				(f.kind != offsetFact || f.versions[i].value != "" || !m.doubtsDeletion(s)) {
				f.owe(s, i, "at a follower")
			}
		}
	})
}

// steady reports whether a site has shown a topic as PROTECTED for a while, and nothing has happened meanwhile.
func (m *model) steady(t *modelTopic, s *site) bool {
	since := t.copies[s.index].protectedAt
	return since != 0 && max(since, m.world.troubleAt, m.commandAt, m.rolesChangedAt) < m.world.now-syncTime && !m.doubtsSource(s)
}

func (m *model) noteStates(s *site, states map[core.TopicID]admin.Protection) {
	for _, t := range m.topics {
		if c := &t.copies[s.index]; states[t.id] == admin.ProtectionFull {
			c.protectedAt = cmp.Or(c.protectedAt, m.world.now)
			c.misled = c.misled && c.upstream != nil && t.copies[c.upstream.index].dropped
		} else {
			c.protectedAt = 0
		}
	}
}

// checkFacts reads at a site what has changed since the last look, and a sample of the rest. Offsets count only at the writer.
func (o *operatorRun) checkFacts(s *site) {
	m := o.model
	for _, f := range slices.Clone(m.facts) {
		follows := f.kind != offsetFact && f.since[s.index] == "at a follower" && !m.writes(s) && (f.topic == nil || f.topic.copies[s.index].role == roleCopy)
		if f.owed[s.index] == anyVersion || !m.owns(s, f) && !follows || f.verified[s.index] && chance(o.random, 0.9) {
			continue
		}
		// As in Kafka, another broker than the one that acknowledged a change may hear of it a moment later.
		if _, wrong := m.readFact(f, o.clients[s.index], false); errors.Is(wrong, errStale) && o.world.troubleAt < o.world.now-sec {
			o.sleep(300 * ms)
			_, _ = m.readFact(f, o.clients[s.index], true) // it reports the failure
		}
	}
}

var errStale = errors.New("the site shows an older value than was acknowledged")

// readFact asks a site for a fact, and returns errStale with a value that one cluster could not have shown.
func (m *model) readFact(f *fact, c *client, report bool) (string, error) {
	s, asked, owed := c.target, m.world.now, f.owed[c.target.index]
	if f.topic != nil && (f.topic.deleted || m.topicAt(s, f.topic.name) != f.topic) {
		return "", errNoTopic
	}
	ctx, cancel := c.env.WithTimeout(context.Background(), commandTimeout/4)
	defer cancel()
	value, err := f.read(ctx, c)
	if owed = min(owed, f.owed[s.index]); err != nil || owed == anyVersion || m.rolesChangedAt >= asked || f.topic != nil && f.topic.deleted {
		return value, err
	}
	m.world.cover(coverFacts[f.kind])
	// A group that has gone on reading at a copy has committed there later than at the writer. A standby also has the
	// settings that its source accepted before it heard of a third site's takeover.
	later := f.atCopy[s.index].value == value && f.atCopy[s.index].ackedAt > f.versions[owed].ackedAt
	if f.verified[s.index] = true; later || f.allows(owed, value) {
		return value, nil
	}
	if f.verified[s.index] = false; report {
		what, since := cmp.Or(f.versions[owed].what, f.kind), f.since[s.index]
		if f.topic == nil && slices.ContainsFunc(f.versions[:owed], func(v version) bool { return v.site == s && v.value == value }) {
			since = "at a former writer, which keeps its own"
		}
		m.world.fail(fmt.Sprintf("%s lost %s %s", ruleChange, what, since), "%s shows %q as the %s, and %q was acknowledged at %.2fs",
			s.id, value, f, f.versions[owed].value, float64(f.versions[owed].ackedAt)/1e9)
		for _, other := range m.world.sites { // until the next change, so that one loss is reported once
			f.owe(other, anyVersion, "")
		}
	}
	return value, errStale
}

func (f *fact) allows(owed int, value string) bool {
	// Retention raises a log start too, and --pair a partition count.
	if (f.kind == purgeFact || f.kind == partitionsFact) && owed != anyVersion {
		shown, _ := strconv.Atoi(value) // both are numbers
		least, _ := strconv.Atoi(f.versions[owed].value)
		return shown >= least
	}
	return owed == anyVersion || slices.ContainsFunc(f.versions[owed:], func(v version) bool { return v.value == value })
}

// refused reports whether an error is a definite refusal, as opposed to a request that may have taken effect.
func refused(err error) bool {
	_, ok := errors.AsType[*kerr.Error](err)
	return ok && !kerr.IsRetriable(err) && !errors.Is(err, kerr.ConcurrentTransactions)
}

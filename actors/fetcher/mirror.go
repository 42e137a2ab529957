package fetcher

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"lockstep/actors/bus/facts"
	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/internal/throttle"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/properties"
)

// mirrorRun is one mirror: its goroutine knows the source's metadata and says which fetcher reads what.
type mirrorRun struct {
	all     *Fetchers
	env     shell.Env
	name    core.MirrorName
	log     *slog.Logger
	ctx     context.Context
	count   *counters
	inbox   *inbox
	reports *reports

	config    Config
	throttle  throttle.Bucket // of this mirror alone
	raw       map[string]string
	source    facts.Source
	topics    map[core.TopicID]mirror.FetchTopic
	unfetched map[core.TopicID]mirror.FetchTopic // paused or failed, and watched only for their deletion
	changed   map[core.TopicID]int32             // partition counts of the topics that fetchers have not been told about
	watch     mirror.WatchSource
	poller    *patternPoller
	// reliesOnWitness is that of watch, for the poller, which need not register again when it changes.
	reliesOnWitness atomic.Bool
	leaders         map[core.PartitionID]leadership
	brokers         map[core.ReplicaID]string // host:port
	fetchers        map[core.ReplicaID]*fetcher

	admission    admission
	verdict      verdict // of the admission, as the fetchers were last assigned
	lookDeferred bool    // the list of topics waits for a verdict
	heartbeat    *heartbeat
	beat         messages.MirrorHeartbeatRequest // the next request, which belongs to the heartbeat while that runs
	idle         atomic.Bool                     // the opposite of busy, for the heartbeat
	commandAt    time.Time

	added        []core.TopicID // topics whose leaders have not been looked up
	leadersMoved bool           // since the last assignment
	lastAsked    string         // the address that metadata was last read from

	// These are set only in a multi-node site.
	owned     map[core.PartitionID]core.LeaderEpoch // what this node fetches, with the local leader epoch
	ownedIn   *image.Image
	rateShare atomic.Pointer[float64]

	wanted  bool // metadata is wanted before its time
	watched time.Time
	// loopsSince is when a look first left out topics that the source copies from here, or zero if the last one did not.
	loopsSince time.Time
	failedAt   time.Time // when the source was last reported as unreachable
	warnedAt   time.Time // that the source is unreachable
	next       time.Time // when metadata is read anyway
	soonest    time.Time // not before
	pause      backoff
}

// leadership is what the source's metadata says of one partition.
type leadership struct {
	broker core.ReplicaID
	epoch  core.LeaderEpoch
	// lower is since when metadata states a lower epoch than the one kept. One stale broker must not
	// take us back; a source that was really restored from a backup says so for long, and the partition
	// becomes DIVERGED (R3).
	lower time.Time
	// since is when metadata began to state the epoch that is kept, or a lower one.
	since time.Time
}

const (
	// refreshGap is the shortest time between two metadata requests.
	refreshGap = 50 * time.Millisecond
	// refreshGapPerPartition keeps a large mirror from spending most of its time on metadata.
	refreshGapPerPartition = 20 * time.Microsecond
	// lowerAfter is how long a lower source epoch must be stated before it is believed.
	lowerAfter = 30 * time.Second
)

// Messages of the inbox, beside mirror.FetchTopic and mirror.WatchSource.
type (
	configured struct{ config map[string]string }
	refresh    struct{}
)

func newMirrorRun(f *Fetchers, name core.MirrorName) *mirrorRun {
	return &mirrorRun{all: f, env: f.options.Env, changed: map[core.TopicID]int32{}, name: name, log: f.options.Log.With("mirror", name), ctx: f.ctx, count: &f.count, inbox: newInbox(),
		verdict: verdict{admitted: !f.needsAdmission()},
		reports: newReports(f.options.Env, name, f.options.Destination, &f.health), topics: map[core.TopicID]mirror.FetchTopic{}, owned: map[core.PartitionID]core.LeaderEpoch{},
		unfetched: map[core.TopicID]mirror.FetchTopic{}, leaders: map[core.PartitionID]leadership{}, brokers: map[core.ReplicaID]string{}, fetchers: map[core.ReplicaID]*fetcher{}}
}

func (m *mirrorRun) home() Destination { return m.all.options.Destination }
func (m *mirrorRun) links() Links      { return m.all.options.Links }

// refresh asks for metadata soon; callable from any goroutine.
func (m *mirrorRun) refresh() { m.inbox.put(refresh{}) }

func (m *mirrorRun) run() {
	var reporter shell.Group
	reporter.Go(m.env, func() { m.reports.run(m.all.share.reportInterval(), m.ctx.Done()) })
	for nap := time.Duration(0); m.env.WaitFor(nap, m.ctx.Done(), m.inbox.ready) != 0; nap = m.nap(m.env.Now()) {
		changed := false
		for _, msg := range m.inbox.take() {
			changed = m.receive(msg) || changed
		}
		changed = m.followAdmission() || changed
		m.pollPatterns()
		m.locateAdded()
		m.all.share.follow(m)
		if changed || len(m.changed) > 0 {
			m.announceSource()
			m.assignChanged()
			m.reportAdmission()
		}
		if m.wants(m.env.Now()) {
			m.readSource()
		}
	}
	m.stopFetchers()
	m.stopPoller()
	m.keepHeartbeat(false)
	reporter.Wait(m.env)
}

// receive takes one message; changed says that fetchers must hear of it.
func (m *mirrorRun) receive(msg any) (changed bool) {
	switch msg := msg.(type) {
	case configured:
		if maps.Equal(m.raw, msg.config) && m.raw != nil {
			return false
		}
		m.raw = maps.Clone(msg.config)
		if len(msg.config) == 0 {
			m.keepHeartbeat(false)
			m.admission.set(verdict{})
			m.source, m.beat, m.commandAt = facts.Source{}, messages.MirrorHeartbeatRequest{}, time.Time{}
			m.announceSource()
			return false // the mirror was deleted
		}
		c, err := m.all.parseConfig(msg.config)
		if err != nil {
			m.log.Error("invalid mirror configuration", "error", err)
			m.failAll(perr.InvalidConfig, err.Error())
			return false
		}
		if c != m.config {
			m.stopFetchers() // they read settings without a lock
			if c.ThrottledRate != m.config.ThrottledRate {
				m.throttle = throttle.Bucket{}
			}
			m.config, m.lastAsked = c, ""
			m.leaders = map[core.PartitionID]leadership{}
			m.wanted = true
		}
		return true
	case mirror.FetchTopic:
		m.changed[msg.Topic] = max(m.changed[msg.Topic], m.topics[msg.Topic].Partitions, msg.Partitions)
		if msg.Mode != mirror.FetchSync {
			m.links().Forget(m.name, msg.Topic)
		}
		delete(m.unfetched, msg.Topic)
		if msg.Unfetched {
			m.unfetched[msg.Topic] = msg
		}
		if msg.Mode == mirror.FetchOff {
			delete(m.topics, msg.Topic)
			return true
		}
		if old, known := m.topics[msg.Topic]; !known || msg.Partitions > old.Partitions {
			m.added = append(m.added, msg.Topic)
		}
		m.topics[msg.Topic] = msg
		return true
	case mirror.WatchSource:
		if msg.Unconfirmed && !m.watch.Unconfirmed {
			m.stopPoller() // it may be waiting out a refusal
		}
		m.watch = msg
		m.reliesOnWitness.Store(msg.ReliesOnWitness)
		m.watched, m.loopsSince = time.Time{}, time.Time{}
		m.wanted = m.wanted || len(msg.Include) > 0
		return false
	case discover:
		m.watched, m.wanted = time.Time{}, true
		return false
	case commandWaits:
		m.commandAt = m.env.Now()
		return false
	case refresh:
		m.wanted = true
		return false
	default:
		panic("fetcher: unknown message")
	}
}

// busy reports whether there is anything to know of the source.
func (m *mirrorRun) busy() bool {
	return m.config.Bootstrap != "" && (len(m.topics) > 0 || len(m.watch.Include) > 0)
}

func (m *mirrorRun) wants(now time.Time) bool {
	return m.busy() && !now.Before(m.soonest) && (m.wanted || !now.Before(m.next))
}

func (m *mirrorRun) nap(now time.Time) time.Duration {
	if !m.busy() {
		return time.Minute // a message wakes us
	}
	if m.wanted {
		return max(m.soonest.Sub(now), time.Millisecond)
	}
	return min(max(m.next.Sub(now), time.Millisecond), time.Minute)
}

// readSource reads metadata from any broker that answers, and acts on it.
func (m *mirrorRun) readSource() {
	periodic, brokers := !m.wanted, m.brokers
	m.wanted = false
	m.count.metadataRefreshes.Add(1)
	err := m.tryBrokers(m.readMetadata)
	now := m.env.Now()
	if err != nil {
		m.count.metadataFailures.Add(1)
		if m.pause.last == 0 || now.Sub(m.warnedAt) >= loginPace.most {
			m.warnedAt = now
			m.log.Warn("no source broker is reachable", "bootstrap", m.config.Bootstrap, "error", err)
		}
		code, retry := perr.BrokerNotAvailable, m.all.connect
		if errors.As(err, new(*properties.Refused)) {
			code, retry = perr.SaslAuthenticationFailed, loginPace
		}
		if now.Sub(m.failedAt) >= time.Duration(len(m.leaders))*failurePause {
			m.failedAt = now
			m.failAll(code, fmt.Sprintf("source unreachable: %v", err))
		}
		m.soonest = now.Add(max(m.pause.next(retry), time.Duration(len(m.leaders))*refreshGapPerPartition))
		m.wanted = true
		return
	}
	m.pause.reset()
	m.all.health.readMetadata(m.name, now)
	m.soonest = now.Add(max(refreshGap, time.Duration(len(m.leaders))*refreshGapPerPartition))
	m.next = now.Add(m.lookInterval())
	m.retryLeaderless(now)
	if !periodic || m.leadersMoved || !maps.Equal(brokers, m.brokers) {
		m.leadersMoved = false
		m.assign()
	}
}

// dial connects to one broker of the source.
func (m *mirrorRun) dial(ctx context.Context, addr string) (*Conn, error) {
	m.count.dials.Add(1)
	cn, err := Dial(ctx, m.config, addr)
	if err != nil {
		m.count.dialFailures.Add(1)
		return nil, err
	}
	return cn, nil
}

// metadataTimeout is short: another broker may answer at once.
const metadataTimeout = 5 * time.Second

// assignChanged updates the fetchers' share of the changed topics, without visiting the others.
func (m *mirrorRun) assignChanged() {
	per := m.place(maps.Keys(m.changed))
	sameFetchers := len(m.topics) > 0
	for broker := range per {
		sameFetchers = sameFetchers && m.fetchers[broker] != nil && m.fetchers[broker].addr == m.brokers[broker]
	}
	if sameFetchers {
		for broker, f := range shell.Entries(m.env, m.fetchers) {
			f.inbox.put(assign{per[broker], m.changed})
		}
	} else {
		m.assign()
	}
	m.changed = map[core.TopicID]int32{}
}

// place groups the partitions of some topics by their leader at the source.
func (m *mirrorRun) place(topics iter.Seq[core.TopicID]) map[core.ReplicaID]map[core.PartitionID]assignment {
	per := map[core.ReplicaID]map[core.PartitionID]assignment{}
	for topic := range topics {
		t := m.topics[topic]
		if !m.mayFetch(t) {
			continue
		}
		for i := range t.Partitions {
			id := core.PartitionID{Topic: t.Topic, Index: i}
			l, ok := m.leaders[id]
			if !ok || m.brokers[l.broker] == "" || !m.owns(id) {
				continue
			}
			if per[l.broker] == nil {
				per[l.broker] = map[core.PartitionID]assignment{}
			}
			per[l.broker][id] = assignment{ID: id, Topic: t.Name, Session: t.Session, Sync: t.Mode == mirror.FetchSync,
				Epoch: t.Epoch, Incarnation: t.Incarnation, FollowUnclean: t.FollowUnclean, Accept: slices.Contains(t.Accept, i), ListedFrom: t.ListedFrom[i], SourceEpoch: l.epoch, Since: l.since, Rejoin: t.Rejoin(i),
				WantsSync: t.WantsSync, Claimed: t.Claimed, Unarmed: t.Unarmed, Recopy: slices.Contains(t.Recopy, i), LocalEpoch: m.owned[id],
				Diverged: slices.Contains(t.Diverged, i)}
		}
	}
	return per
}

// assign tells every fetcher what to read; fetchers of brokers that lead nothing end.
func (m *mirrorRun) assign() {
	per := m.place(maps.Keys(m.topics))
	for broker, f := range shell.Entries(m.env, m.fetchers) {
		if per[broker] == nil || f.addr != m.brokers[broker] {
			f.close()
			delete(m.fetchers, broker)
		}
	}
	for broker, list := range shell.Entries(m.env, per) {
		f, ok := m.fetchers[broker]
		if !ok {
			f = startFetcher(m, broker, m.brokers[broker])
			m.fetchers[broker] = f
		}
		f.inbox.put(assign{partitions: list})
	}
}

func (m *mirrorRun) stopFetchers() {
	for broker, f := range shell.Entries(m.env, m.fetchers) {
		f.close()
		delete(m.fetchers, broker)
	}
}

// failAll reports every partition of the mirror as failing for a reason that is not its own.
func (m *mirrorRun) failAll(code perr.Code, text string) {
	m.fail(code, text, func(mirror.FetchTopic) bool { return true })
}

func (m *mirrorRun) fail(code perr.Code, text string, affected func(mirror.FetchTopic) bool) {
	now := m.home().Now().Mono
	for _, t := range m.topics {
		if !affected(t) {
			continue
		}
		for i := range t.Partitions {
			if id := (core.PartitionID{Topic: t.Topic, Index: i}); m.owns(id) {
				m.reports.failed(id, t.Session, now, code, text)
			}
		}
	}
}

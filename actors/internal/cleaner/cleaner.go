// Package cleaner runs retention, compaction and producer expiry for the logs of one node. Each of these jobs works in
// rounds, and a round visits only the logs that have changed or whose deadline has come.
package cleaner

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/retention"
	"lockstep/actors/internal/seam"
	"lockstep/actors/shell"
	"lockstep/journal"
)

// A visit returns the time in ms until an unchanged log needs the next one.
const (
	nextRound = int64(0)
	onChange  = retention.Never
	// maxWait bounds the effect of a jump of the wall clock, and how long a timer keeps a deleted log in memory.
	maxWait = int64(time.Hour / time.Millisecond)
)

const (
	firstRetentionMs = 30_000 // as in Kafka
	minBackoffMs     = 10
)

const (
	retentionJob = iota
	compactionJob
	producersJob
	jobs
)

// Broker is the node whose logs are cleaned.
type Broker interface {
	ID() core.ReplicaID
	Image() *image.Image
	Layers(*image.Image, *image.Topic) controller.Layers
	Compacts(*image.Image, *image.Topic) bool
}

// Replica is the owner of a log.
type Replica interface {
	shell.Target[partition.Command]
	Tell(partition.Command)
	ID() core.PartitionID
	View() partition.View
	Gates() highwater.PublishGates
	// Copied returns how far all registered mirrors have the committed log, and how far all assigned replicas, live or
	// not, have it too. One that is behind would never learn of a removed tombstone or marker. It may block.
	Copied() (mirrored, everywhere core.Offset)
}

// Config is what the cleaners of a process have in common.
type Config struct {
	RetentionCheckMs int64
	// Turn has capacity one and is held during compaction, so that the process needs memory for only one pass.
	Turn chan struct{}
}

// Cleaner cleans the logs of one node.
type Cleaner struct {
	system  *shell.System
	broker  Broker
	control seam.Control
	turn    chan struct{}
	ctx     context.Context
	cancel  context.CancelFunc
	jobs    [jobs]job
}

type job struct {
	name       string
	intervalMs func() int64
	visit      func(*Log) (waitMs int64)
	inbox      *shell.Inbox[func()]

	mu    sync.Mutex
	queue []*Log
}

// New returns a cleaner whose rounds begin with Start.
func New(system *shell.System, b Broker, control seam.Control, config Config) *Cleaner {
	c := &Cleaner{system: system, broker: b, control: control, turn: config.Turn}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.jobs = [jobs]job{
		retentionJob:  {name: "retention", visit: c.expireRecords, intervalMs: func() int64 { return config.RetentionCheckMs }},
		compactionJob: {name: "compaction", visit: c.compact, intervalMs: func() int64 { return max(c.setting("log.cleaner.backoff.ms"), minBackoffMs) }},
		producersJob:  {name: "producers", visit: c.expireProducers, intervalMs: func() int64 { return c.setting("producer.id.expiration.check.interval.ms") }},
	}
	for j := range jobs {
		c.jobs[j].inbox = shell.SpawnInbox(system, fmt.Sprintf("%s/broker-%d", c.jobs[j].name, b.ID()), func(done func()) {
			c.round(j)
			done()
		})
	}
	return c
}

// Start schedules the first rounds.
func (c *Cleaner) Start() {
	for j := range jobs {
		wait := c.jobs[j].intervalMs()
		if j == retentionJob {
			wait = min(wait, firstRetentionMs)
		}
		c.schedule(j, wait)
	}
}

// CompactNow runs an extra round of compaction and then calls done.
func (c *Cleaner) CompactNow(done func()) { c.jobs[compactionJob].inbox.Post(done) }

// Close interrupts the running rounds and waits for them.
func (c *Cleaner) Close() {
	c.cancel()
	for j := range jobs {
		c.system.Env.Join(c.jobs[j].inbox.Close)
	}
}

func (c *Cleaner) setting(name string) int64 {
	return c.broker.Layers(c.broker.Image(), nil).Number(name)
}

func (c *Cleaner) schedule(j int, waitMs int64) {
	c.system.After(time.Duration(waitMs)*time.Millisecond, func() {
		c.jobs[j].inbox.Post(func() { c.schedule(j, c.jobs[j].intervalMs()) })
	})
}

func (c *Cleaner) round(j int) {
	job := &c.jobs[j]
	job.mu.Lock()
	queue := job.queue
	job.queue = nil
	job.mu.Unlock()
	for _, l := range queue {
		l.queued[j].Store(false) // first, so that a change during the visit is not missed
		if !l.closed.Load() && c.ctx.Err() == nil {
			l.revisit(j, job.visit(l))
		}
	}
}

// Log is the cleaner's state for one replica.
type Log struct {
	Replica
	cleaner *Cleaner
	store   journal.Volume
	stream  journal.Stream
	passes  atomic.Int64 // compaction passes, which change the sizes of batches
	closed  atomic.Bool
	queued  [jobs]atomic.Bool

	// Each of the rest belongs to the goroutine of one job.
	timer               [jobs]int64 // monotonic time of the earliest timer
	retained, compacted *segments
	producers           *producers
}

// Add returns the log of a replica. It is first visited after Changed.
func (c *Cleaner) Add(r Replica, store journal.Volume, stream journal.Stream) *Log {
	return &Log{Replica: r, cleaner: c, store: store, stream: stream}
}

// Changed must follow every change of the replica's view or settings. Only the first call of a round takes a lock.
func (l *Log) Changed() {
	for j := range jobs {
		l.enqueue(j)
	}
}

// Close ends the visits.
func (l *Log) Close() { l.closed.Store(true) }

func (l *Log) enqueue(j int) {
	if l.queued[j].Load() || l.queued[j].Swap(true) {
		return
	}
	job := &l.cleaner.jobs[j]
	job.mu.Lock()
	defer job.mu.Unlock()
	job.queue = append(job.queue, l)
}

func (l *Log) revisit(j int, waitMs int64) {
	if waitMs <= nextRound {
		l.enqueue(j)
		return
	}
	clock := l.cleaner.system.Clock
	now := clock.Now().Mono
	at := now + min(waitMs, maxWait)*int64(time.Millisecond)
	if waitMs != onChange && (l.timer[j] <= now || at < l.timer[j]) {
		l.timer[j] = at
		clock.Wake(at, func() { l.enqueue(j) })
	}
}

// Package metasync copies what applications need besides records from a mirror's source: group offsets, topic settings,
// ACLs, quotas and SCRAM credentials. One runner per mirror reads the source, through the change feed of a clusterd or by
// polling Kafka's admin APIs, and hands what it read to the group and controller machines, which decide what is stored.
// The package also serves this cluster's own change feed.
package metasync

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/shell"
	"lockstep/clusterd/security"
	"lockstep/protocol/properties"
)

// tick is how often a runner reads a change feed and looks for work.
const tick = 200 * time.Millisecond

const housekeepingInterval = 5 * time.Minute

// Options are what the service needs from its process.
type Options struct {
	Cluster   *broker.Cluster
	Secrets   *properties.Places
	Listeners []security.Policy // tell a preview who can log in here
	Access    access.Settings
	Log       *slog.Logger
	// WitnessedMirror is the failover mirror if the process has a witness.
	WitnessedMirror core.MirrorName
	// Client replaces franz-go in a simulation. Sources must then offer the change feed.
	Client func(seeds []string) kmsg.Requestor
}

// Service is the metadata sync of one cluster. It implements broker.MetadataSync.
type Service struct {
	*changeLog
	Options
	env     shell.Env
	store   checkpoints
	cleanup cleanupGate

	destinations destinations
	held         heldChanges
	commits      heldCommits

	settledAt atomic.Pointer[time.Time] // of the last NoteSettledSource
	readAt    atomic.Pointer[time.Time] // see SinceLastRead
	began     atomic.Pointer[time.Time] // of this controller's term; nil before it
	restored  atomic.Bool               // see NoteRestore
	// restoredSourceMs is the wall clock at the last NoteRestoredSource.
	restoredSourceMs atomic.Int64

	heard      sightings // groups whose members sent a heartbeat here
	atTwoSites sightings // groups that had live members at a source and its destination

	ctx     context.Context
	cancel  context.CancelFunc
	running shell.Group
	started chan struct{} // closed once the checkpoints are loaded

	mu      sync.Mutex
	runners map[core.MirrorName]*runner
}

// New returns a service that can observe a starting cluster. It allows no retention or compaction until Start.
func New(env shell.Env) *Service {
	s := &Service{env: env, changeLog: newChangeLog(env.RandomID(), maxChanges), runners: map[core.MirrorName]*runner{}, started: make(chan struct{})}
	s.readAt.Store(new(env.Now()))
	s.store.env, s.store.feed = env, s.changeLog
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Start loads the checkpoints and begins to follow the cluster's mirrors. It must be called before they resume.
func (s *Service) Start(o Options) error {
	s.Options = o
	return s.start()
}

func (s *Service) start() error {
	if err := s.store.load(s.ctx, s.Cluster); err != nil {
		return fmt.Errorf("load the state of metadata sync: %w", err)
	}
	s.readAt.Store(new(s.env.Now()))
	s.began.Store(new(s.env.Now()))
	s.counted.atStart = s.store.get(changeCountKey).Changes
	close(s.started)
	// Close may already be waiting, because a term starts the service on its own goroutine.
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() == nil {
		s.running.Go(s.env, s.supervise)
	}
	if s.ctx.Err() == nil && s.WitnessedMirror != "" {
		s.running.Go(s.env, s.keepCountingChanges)
	}
	return nil
}

// Close stops all runners and waits for them.
func (s *Service) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.running.Wait(s.env)
}

func (s *Service) supervise() {
	cleaned := s.env.Now()
	for {
		for _, name := range s.Cluster.Mirrors() {
			s.runner(name)
		}
		if s.env.WaitFor(tick, s.ctx.Done()) != shell.TimedOut {
			return
		}
		if s.env.Since(cleaned) >= housekeepingInterval {
			cleaned = s.env.Now()
			s.cleanup.forgetDeleted(s.Cluster.Newest())
			if err := s.store.forgetDeleted(s.ctx); err != nil {
				s.Log.Warn("cannot remove the metadata checkpoints of deleted topics", "err", err)
			}
			if topics := s.SuspendedTopics(); len(topics) > 0 {
				s.Log.Warn(suspendedMessage, "topics", topics)
			}
		}
	}
}

// runner returns the runner of a mirror and starts it if need be.
func (s *Service) runner(name core.MirrorName) *runner {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.runners[name]
	if r == nil {
		r = newRunner(s, name)
		s.runners[name] = r
		if s.ctx.Err() == nil {
			s.running.Go(s.env, func() { r.run(s.ctx) })
		}
	}
	return r
}

// BeforeOpen implements broker.MetadataSync.
func (s *Service) BeforeOpen(id core.PartitionID, proceed func()) {
	if !s.store.loaded() {
		return // the mirror asks again
	}
	m, mirrored := s.Cluster.Newest().Mirrors[id.Topic]
	if !mirrored || !copyBeforeOpening {
		proceed()
		return
	}
	s.runner(m.Mirror).openings.add(id, proceed)
}

// Of returns a cluster's current service, or nil if it has no metadata sync.
func Of(c *broker.Cluster) *Service {
	if n, ok := c.MetadataSync().(*Node); ok {
		return n.Service()
	}
	s, _ := c.MetadataSync().(*Service)
	return s
}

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
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/clusterd/security"
	"lockstep/protocol/properties"
)

// tick is how often a runner reads a change feed and looks for work.
const tick = 200 * time.Millisecond

// Options are what the service needs from its process.
type Options struct {
	Cluster   *broker.Cluster
	Secrets   *properties.Places
	Listeners []security.Policy // tell a preview who can log in here
	Log       *slog.Logger
}

// Service is the metadata sync of one cluster. It implements broker.MetadataSync.
type Service struct {
	*changeLog
	Options
	store   checkpoints
	cleanup cleanupGate

	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	runners map[core.MirrorName]*runner
}

// New returns a service that can observe a starting cluster. It allows no retention or compaction until Start.
func New() *Service {
	s := &Service{changeLog: newChangeLog(maxChanges), runners: map[core.MirrorName]*runner{}}
	s.store.feed = s.changeLog
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Start loads the checkpoints and begins to follow the cluster's mirrors. It must be called before they resume.
func (s *Service) Start(o Options) error {
	s.Options = o
	if err := s.store.load(s.ctx, o.Cluster); err != nil {
		return fmt.Errorf("load the state of metadata sync: %w", err)
	}
	s.running.Go(s.supervise)
	return nil
}

// Close stops all runners and waits for them.
func (s *Service) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.running.Wait()
}

func (s *Service) supervise() {
	discover, housekeeping := time.NewTicker(tick), time.NewTicker(5*time.Minute)
	defer discover.Stop()
	defer housekeeping.Stop()
	for {
		for _, name := range s.Cluster.Mirrors() {
			s.runner(name)
		}
		select {
		case <-s.ctx.Done():
			return
		case <-discover.C:
		case <-housekeeping.C:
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
			s.running.Go(func() { r.run(s.ctx) })
		}
	}
	return r
}

// BeforeOpen implements broker.MetadataSync.
func (s *Service) BeforeOpen(id core.PartitionID, proceed func()) {
	m, mirrored := s.Cluster.Newest().Mirrors[id.Topic]
	if !mirrored || !copyBeforeOpening {
		proceed()
		return
	}
	s.runner(m.Mirror).openings.add(id, proceed)
}

func (s *Service) describeMirror(ctx context.Context, name core.MirrorName) (mirror.Description, error) {
	described, err := ask[mirror.Described](ctx, func(reply func(any)) {
		s.Cluster.Mirror(name, func(ref core.RequestID) mirror.Command { return mirror.Describe{Ref: ref} }, reply)
	})
	return described.Mirror, err
}

// ask sends one request to an actor and waits for its reply.
func ask[R core.Reply](ctx context.Context, send func(reply func(any))) (none R, err error) {
	replies := make(chan any, 1)
	send(func(reply any) { replies <- reply })
	select {
	case <-ctx.Done():
		return none, ctx.Err()
	case reply := <-replies:
		switch r := reply.(type) {
		case R:
			return r, nil
		case shell.Failed:
			return none, fmt.Errorf("%s: %s", r.Code.Name(), r.Text)
		default:
			return none, fmt.Errorf("unexpected reply %T", reply)
		}
	}
}

// Of returns the service that a cluster was started with, or nil.
func Of(c *broker.Cluster) *Service {
	s, _ := c.MetadataSync().(*Service)
	return s
}

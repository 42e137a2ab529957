package metasync

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
)

// startPatience is how long a request waits for a new controller to load its checkpoints.
const startPatience = time.Second

var errNotRunning = errors.New("metadata sync runs on the controller, and this node is not serving as one; retry")

// Node is the metadata sync of one process. It runs a new Service for each term in which the process
// is the controller, because other controllers change what a Service caches. It implements broker.MetadataSync.
type Node struct {
	service atomic.Pointer[Service] // of the current term, or the one that waits for the next
	limits  atomic.Pointer[remoteLimits]
	purges  atomic.Pointer[purgeService]
}

// NewNode returns a node that can observe a starting cluster.
func NewNode(env shell.Env) *Node {
	n := &Node{}
	n.service.Store(New(env))
	return n
}

// Start must be called before the cluster's mirrors resume. On the controller it waits briefly for the checkpoints,
// so that the first requests find them.
func (n *Node) Start(o Options) {
	n.limits.Store(&remoteLimits{Options: o, service: broker.NewService(o.Cluster, "metasync.clean-limit", n.serveLimit)})
	n.purges.Store(newPurgeService(o.Cluster))
	o.Cluster.OnTerm(func(term context.Context) {
		s := n.Service()
		s.Options = o
		s.mu.Lock()
		s.ctx, s.cancel = context.WithCancel(term)
		s.mu.Unlock()
		s.nameTopics(o.Cluster.Newest())
		for err := s.start(); err != nil && s.env.WaitFor(retryInterval, s.ctx.Done()) == shell.TimedOut; err = s.start() {
			o.Log.Warn("metadata sync cannot start and will retry", "err", err)
		}
		s.env.Wait(term.Done())
		n.service.Store(New(s.env))
		s.Close()
	})
	if o.Cluster.IsController() {
		_ = n.Service().awaitStart(context.Background()) // the term retries and logs
	}
}

// Service returns the current service. Off the controller it is one that has not started.
func (n *Node) Service() *Service { return n.service.Load() }

// Close stops the current service.
func (n *Node) Close() { n.Service().Close() }

func (n *Node) GroupEvent(ev group.Event)                      { n.Service().GroupEvent(ev) }
func (n *Node) ControllerEvent(ev controller.Event)            { n.Service().ControllerEvent(ev) }
func (n *Node) Published(facts []image.Fact)                   { n.Service().Published(facts) }
func (n *Node) BeforeOpen(id core.PartitionID, proceed func()) { n.Service().BeforeOpen(id, proceed) }

// CleanLimit implements broker.MetadataSync. It may wait for the controller.
func (n *Node) CleanLimit(img *image.Image, id core.PartitionID, hw core.Offset) core.Offset {
	if limits := n.limits.Load(); limits != nil {
		return limits.ask(img, id, hw)
	}
	return n.Service().CleanLimit(img, id, hw)
}

func (s *Service) awaitStart(ctx context.Context) error {
	if !s.store.loaded() && s.env.WaitFor(startPatience, s.started, ctx.Done()) != 0 || s.ctx.Err() != nil {
		return errNotRunning
	}
	return nil
}

// nameTopics adds the topics that were published before the log was created.
func (l *changeLog) nameTopics(img *image.Image) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, t := range img.Topics {
		if l.topicNames[id] = t.Name; img.IsCopy(id) {
			l.copiedBy[id] = img.Mirrors[id].Mirror
		}
	}
}

// Package control is the control plane of a site: the controller, the registrations, the mirrors, and the group and
// transaction coordinators. It reaches the nodes only through package seam.
package control

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/registration"
	"lockstep/actors/core/transaction"
	"lockstep/actors/internal/seam"
	"lockstep/actors/internal/stats"
	"lockstep/actors/shell"
	"lockstep/journal"
)

const mirrorStreams = "control/mirror/"

// Config is what a control plane is made of. The fields are described in broker.Options, and their defaults are applied.
type Config struct {
	Cluster        core.ClusterID
	Log            seam.ControlLog
	Stats          *stats.Recorder
	Settings       map[string]string
	Groups         group.Settings
	Transactions   transaction.Settings
	Mirrors        mirror.Defaults
	MetadataSync   MetadataSync
	SwitchoverMs   int64
	NoGating       bool
	PromiseRelease bool

	// The rest is set only for a term of a multi-node site.

	Term         int64
	FirstVersion int64           // of the image
	Ended        <-chan struct{} // closed before Log fails because the term is over
	// Changed sees every change of the shared state, in order. It must not block.
	Changed func(now Shared, facts []image.Fact)
}

// Server implements seam.Control and the life cycle of a Plane.
type Server struct{ *Plane }

// Plane is the control plane as request handlers see it.
type Plane struct {
	*View
	nodes *seam.Local // empty on a multi-node site

	controller   *shell.Ref[controller.Command]
	registration *shell.Ref[registration.Command]
	groups       [group.Shards]*shell.Ref[group.Command]
	transactions [transaction.Shards]*shell.Ref[transaction.Command]
	fullWatcher  *shell.Inbox[*image.Image]

	elected chan struct{} // signals the controller's first publication

	epochs  epochBatcher
	steps   runningSteps
	changes changeLog

	deletions      pendingDeletions
	producersNamed atomic.Bool  // see nameProducers
	leadersStarted atomic.Bool  // see leadersStarting
	servingSince   atomic.Int64 // mono ns

	publishing     sync.Mutex
	creatingMirror sync.Mutex
	claimingTopics sync.Mutex

	mu            sync.RWMutex
	closed        bool
	mirrors       map[core.MirrorName]*shell.Ref[mirror.Command]
	watermarks    map[core.TopicID]map[int32]*seam.Watermarks
	deletedCopies map[core.TopicID]bool
	producerIDs   map[int32]int64 // the highest in any replayed log, by prefix
}

// New returns a control plane without actors. Replay, Elect and Serve follow, once nodes is complete.
func New(system *shell.System, nodes *seam.Local, config Config) Server {
	c := &Plane{
		View: NewView(system, nodes, config), nodes: nodes, changes: changeLog{system: system}, elected: make(chan struct{}, 1),
		mirrors: map[core.MirrorName]*shell.Ref[mirror.Command]{}, deletedCopies: map[core.TopicID]bool{},
		watermarks: map[core.TopicID]map[int32]*seam.Watermarks{}, producerIDs: map[int32]int64{},
	}
	return Server{c}
}

// Replay spawns the actors and returns the controller's state, which is not yet published.
func (c Server) Replay() (*image.Image, error) {
	streams, err := c.config.Log.Streams(mirrorStreams)
	if err != nil {
		return nil, fmt.Errorf("list mirrors of cluster %s: %w", c.ID(), err)
	}
	replayed := make(chan []image.Fact, 1)
	c.spawnController(replayed)
	c.spawnRegistration()
	for shard := range c.groups {
		c.spawnGroups(shard)
	}
	for shard := range c.transactions {
		c.spawnTransactions(shard)
	}
	for _, s := range streams {
		c.spawnMirror(core.MirrorName(strings.TrimPrefix(string(s), mirrorStreams)))
	}
	facts, ok := shell.Recv(c.Env(), replayed, c.config.Ended)
	if !ok {
		return nil, errEnded
	}
	return image.ApplyAll(image.Empty(), facts), nil
}

// Elect holds all elections.
func (c Server) Elect(replayed *image.Image, restart controller.RestartCluster) {
	_ = c.publishMirroring(replayed) // an actor that panicked publishes when it restarts, and a lost log ends the process
	c.controller.Tell(restart)
	c.Env().Wait(c.elected)
}

// publishMirroring publishes registrations and mirrors. It precedes elections, so that no leader starts without them.
func (c *Plane) publishMirroring(replayed *image.Image) error {
	c.resumeRegistration(replayed)
	c.tellMirrors(mirror.Republish{Defaults: c.config.Mirrors})
	// An actor responds to Describe only after its earlier publications.
	_, err := shell.Call(context.Background(), c.Env(), c.registration, registration.Describe{})
	for _, name := range c.Mirrors() {
		described, mirrorErr := shell.Call(context.Background(), c.Env(), c.ToMirror(name), mirror.Describe{Former: true, OmitPartitions: true})
		for _, deleted := range orders.MissedDeletions(replayed, described.Mirror) {
			c.mirror(name).Tell(deleted)
		}
		err = errors.Join(err, mirrorErr)
	}
	return err
}

// Serve starts the work that needs leaders.
func (c Server) Serve() {
	c.servingSince.Store(c.system.Clock.Now().Mono)
	for _, g := range c.groups {
		g.Tell(group.Resume{Settings: c.config.Groups})
	}
	for _, t := range c.transactions {
		t.Tell(transaction.Resume{Settings: c.config.Transactions})
	}
	c.fullWatcher = shell.SpawnInbox(c.system, "full-volumes", c.checkFullVolumes)
	c.scheduleFullCheck(nil)
}

type actor interface {
	Snapshot()
	Close(done func())
}

func (c *Plane) actors() []actor {
	if c.controller == nil {
		return nil // the term ended before its replay
	}
	all := []actor{c.controller, c.registration}
	for _, g := range c.groups {
		all = append(all, g)
	}
	for _, t := range c.transactions {
		all = append(all, t)
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, m := range shell.Entries(c.Env(), c.mirrors) {
		all = append(all, m)
	}
	return all
}

// Snapshot asks every actor for a snapshot and does not wait.
func (c Server) Snapshot() {
	for _, a := range c.actors() {
		a.Snapshot()
	}
}

// Close stops watching the nodes, calls closeNodes, and then ends all actors.
func (c Server) Close(closeNodes func()) {
	if c.fullWatcher != nil {
		c.Env().Join(c.fullWatcher.Close)
	}
	closeNodes()
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	var closers []func(done func())
	for _, a := range c.actors() {
		closers = append(closers, a.Close)
	}
	c.Env().Join(closers...)
	c.changes.flush()
}

// ID is the name of the cluster.
func (c *View) ID() core.ClusterID { return c.config.Cluster }

// Env is the environment of the process.
func (c *View) Env() shell.Env { return c.system.Env }

// Now reads the actors' clock. AppendBatch.Deadline refers to its Mono.
func (c *View) Now() core.Now { return c.system.Clock.Now() }

// ControlQuorum is how far each volume has the control log. ok is false if that log is not replicated.
func (c *View) ControlQuorum() (s journal.Standing, ok bool) {
	if q, ok := c.config.Log.(interface{ Standing() journal.Standing }); ok {
		return q.Standing(), true
	}
	return s, false
}

// spawn runs a machine on the control log. Nothing can be decided without that log, so its loss ends the process,
// unless the log has only passed to the next controller.
func spawn[S, C, E, F any](c *Plane, spec shell.Spec[S, C, E, F]) *shell.Ref[C] {
	spec.Journal, spec.Stream = c.config.Log, journal.Stream("control/"+spec.ID)
	spec.Lost = func(err error) {
		switch {
		case c.config.Term == 0:
			c.system.Exit("control quorum lost: " + err.Error() + "; restore a volume so that a majority is available, then restart")
		case !c.ended():
			c.system.Exit("cannot use this node's copy of the control log: " + err.Error() + "; repair or replace its volume")
		}
	}
	return shell.Spawn(c.system, spec)
}

// afterPanic returns a Spec.Started that runs f on every start but the first.
func afterPanic[S any](f func()) func(*S, bool) {
	return func(_ *S, again bool) {
		if again {
			f()
		}
	}
}

// namedAs gives a machine its own name instead of the actor's.
func namedAs[S, C, E, F any](m core.Machine[S, C, E, F], name string) core.Machine[S, C, E, F] {
	init, restore := m.Init, m.Restore
	m.Init = func(string) *S { return init(name) }
	m.Restore = func(_ string, snapshot []byte) (*S, error) { return restore(name, snapshot) }
	return m
}

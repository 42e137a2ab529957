// Package control is the control plane of a site: the controller, the registrations, the mirrors, and the group and
// transaction coordinators. It reaches the nodes only through package seam.
package control

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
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
}

// Server implements seam.Control and the life cycle of a Plane. It is a type of its own because Plane's methods are
// public through broker.Cluster.
type Server struct{ *Plane }

// Plane is the control plane as request handlers see it.
type Plane struct {
	config Config
	system *shell.System
	nodes  *seam.Local

	controller   *shell.Ref[controller.Command]
	registration *shell.Ref[registration.Command]
	groups       [group.Shards]*shell.Ref[group.Command]
	transactions [transaction.Shards]*shell.Ref[transaction.Command]
	fullWatcher  *shell.Inbox[*image.Image]

	image   atomic.Pointer[image.Image]
	ledger  atomic.Pointer[registration.Ledger]
	outside atomic.Pointer[outside]
	full    atomic.Pointer[[]core.ReplicaID]
	prefix  atomic.Int32
	elected chan struct{} // signals the controller's first publication

	epochs epochBatcher
	steps  runningSteps

	publishing     sync.Mutex
	creatingMirror sync.Mutex

	mu          sync.RWMutex
	mirrors     map[core.MirrorName]*shell.Ref[mirror.Command]
	watermarks  map[core.TopicID]map[int32]*seam.Watermarks
	producerIDs map[int32]int64 // the highest in any replayed log, by prefix
}

// New returns a control plane without actors. Replay, Elect and Serve follow, once nodes is complete.
func New(system *shell.System, nodes *seam.Local, config Config) Server {
	c := &Plane{
		config: config, system: system, nodes: nodes, elected: make(chan struct{}, 1),
		mirrors:    map[core.MirrorName]*shell.Ref[mirror.Command]{},
		watermarks: map[core.TopicID]map[int32]*seam.Watermarks{}, producerIDs: map[int32]int64{},
	}
	c.image.Store(image.Empty())
	c.ledger.Store(&registration.Ledger{})
	c.full.Store(new([]core.ReplicaID))
	c.prefix.Store(-1)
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
	facts, _ := shell.Recv(c.Env(), replayed, nil)
	return image.ApplyAll(image.Empty(), facts), nil
}

// Elect publishes registrations and mirrors, so that no leader starts without them, and then holds all elections.
func (c Server) Elect(replayed *image.Image, restart controller.RestartCluster) {
	c.Env().Join(func(done func()) {
		// An actor responds to Describe only after its earlier publications.
		published := shell.Countdown(1+len(c.Mirrors()), done)
		c.resumeRegistration(replayed)
		shell.Ask(c.registration, registration.Describe{}, func(registration.Described, *shell.Failed) { published() })
		c.tellMirrors(mirror.Republish{Defaults: c.config.Mirrors})
		for _, name := range c.Mirrors() {
			shell.Ask(c.ToMirror(name), mirror.Describe{}, func(mirror.Described, *shell.Failed) { published() })
		}
	})
	c.controller.Tell(restart)
	c.Env().Wait(c.elected)
}

// Serve starts the work that needs leaders.
func (c Server) Serve() {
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
	all := []actor{c.controller, c.registration}
	for _, g := range c.groups {
		all = append(all, g)
	}
	for _, t := range c.transactions {
		all = append(all, t)
	}
	for _, name := range c.Mirrors() {
		all = append(all, c.mirror(name))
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
	c.Env().Join(c.fullWatcher.Close)
	closeNodes()
	var closers []func(done func())
	for _, a := range c.actors() {
		closers = append(closers, a.Close)
	}
	c.Env().Join(closers...)
}

// ID is the name of the cluster.
func (c *Plane) ID() core.ClusterID { return c.config.Cluster }

// Env is the environment of the process.
func (c *Plane) Env() shell.Env { return c.system.Env }

// Now reads the actors' clock. AppendBatch.Deadline refers to its Mono.
func (c *Plane) Now() core.Now { return c.system.Clock.Now() }

// ControlQuorum is how far each volume has the control log. ok is false if that log is not replicated.
func (c *Plane) ControlQuorum() (s journal.Standing, ok bool) {
	if q, ok := c.config.Log.(interface{ Standing() journal.Standing }); ok {
		return q.Standing(), true
	}
	return s, false
}

// spawn runs a machine on the control log. Nothing can be decided without that log, so its loss ends the process.
func spawn[S, C, E, F any](c *Plane, spec shell.Spec[S, C, E, F]) *shell.Ref[C] {
	spec.Journal, spec.Stream = c.config.Log, journal.Stream("control/"+spec.ID)
	spec.Lost = func(err error) {
		c.system.Exit("control quorum lost: " + err.Error() + "; restore a volume so that a majority is available, then restart")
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

// Package broker assembles a site from nodes, a control plane and the seams between them. A single-process site has a
// node for each volume. With Options.Site, the process is one node and hosts the control plane while it is elected.
//
// Send requests with shell.Ask or shell.Call to a Replica, or to one of Cluster's targets: ToController,
// ToRegistration, ToMirror, ToGroups and ToTransactions. Reply functions run on an actor's goroutine and must not block.
package broker

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/transaction"
	"lockstep/actors/internal/cleaner"
	"lockstep/actors/internal/control"
	"lockstep/actors/internal/node"
	"lockstep/actors/internal/seam"
	"lockstep/actors/internal/site"
	"lockstep/actors/internal/stats"
	"lockstep/actors/shell"
	"lockstep/journal/quarantine"
	"lockstep/protocol/perr"
)

// cacheBytes is the memory for the newest batches of all replicas. The nodes get equal shares.
const cacheBytes = 256 << 20

// These types are documented in package control.
type (
	Bus      control.Bus
	Evidence control.Evidence
	Fetchers control.Fetchers

	FloorWatcher = control.FloorWatcher
	MetadataSync = control.MetadataSync
)

// Cluster is all brokers of this process. It also has the methods of their control plane.
type Cluster struct {
	plane
	control controlPlane
	hooks   *site.TermHooks
	stats   *stats.Recorder
	system  *shell.System
	brokers []*Broker

	site   *site.Site // multi-node only, as is source
	source nodeSource
	server control.Server // single-process only, as is nodes
	nodes  seam.Local
}

// Start replays the control plane and then all volumes, and holds elections. It returns when every broker acts on their
// result. The caller closes Volumes and Control, after Close.
func Start(o Options) (*Cluster, error) { return Join(context.Background(), o) }

func startSingleProcess(o Options) (*Cluster, error) {
	c := assemble(o)
	replayed, err := c.server.Replay()
	if err != nil {
		return nil, err
	}
	brokers, logs := make([]image.Broker, len(c.brokers)), make([][]controller.ReplicaLog, len(c.brokers))
	c.eachNode(func(i int, n *node.Node) { brokers[i], logs[i] = n.Replay(replayed.Topics) })
	c.server.Elect(replayed, controller.RestartCluster{
		Cluster: o.Cluster, Incarnation: cmp.Or(o.Incarnation, o.Env.RandomID()), Defaults: o.Defaults, Brokers: brokers, Logs: slices.Concat(logs...),
	})
	c.eachNode(func(_ int, n *node.Node) { n.Serve() })
	c.server.Serve()
	c.hooks.Begin()
	c.brokers[0].node().RefillProducerIDs(func(*shell.Failed) {}) // establishes ProducerPrefix
	return c, nil
}

func newCluster(o Options) *Cluster {
	c := &Cluster{system: shell.NewSystem(o.Clock, o.Logger), stats: stats.NewRecorder(o.Clock), hooks: &site.TermHooks{Env: o.Env}}
	c.system.Env = o.Env
	if o.Exit != nil {
		c.system.Exit = o.Exit
	}
	return c
}

func (c *Cluster) controlConfig(o Options) control.Config {
	return control.Config{
		Cluster: o.Cluster, Log: o.Control, Stats: c.stats, Settings: o.Settings, Groups: o.Groups, Mirrors: o.Mirrors,
		MetadataSync: o.MetadataSync, NoGating: o.NoGating, PromiseRelease: o.PromiseRelease,
		Transactions: cmp.Or(o.Transactions, transaction.DefaultSettings()),
		SwitchoverMs: cmp.Or(max(o.SwitchoverMs, 0), DefaultSwitchoverMs),
	}
}

func (c *Cluster) nodeConfigs(o Options) []node.Config {
	if o.Quarantine == nil {
		o.Quarantine = quarantine.Write
	}
	cleaning := cleaner.Config{RetentionCheckMs: cmp.Or(max(o.RetentionCheckMs, 0), DefaultRetentionCheckMs), Turn: make(chan struct{}, 1)}
	return convert(o.Volumes, func(v Volume) node.Config {
		return node.Config{
			Volume: node.Volume(v), Cleaner: cleaning, Stats: c.stats, CacheBytes: cacheBytes / len(o.Volumes), Settings: o.Settings,
			Unsynced: o.Mirrors.Unsynced, Reopen: o.Reopen, VolumeLost: o.VolumeLost, Quarantine: o.Quarantine,
		}
	})
}

func assemble(o Options) *Cluster {
	c := newCluster(o)
	c.server = control.New(c.system, &c.nodes, c.controlConfig(o))
	c.plane, c.control = c.server, c.server
	for _, config := range c.nodeConfigs(o) {
		config.FloorMoved, config.GatesChanged = c.server.FloorMoved, c.server.GatesChanged
		n := node.New(c.system, o.Intercept.control(config.ID, c.server), &c.nodes, config)
		c.brokers, c.nodes.Nodes = append(c.brokers, (*Broker)(n)), append(c.nodes.Nodes, o.Intercept.node(n))
	}
	return c
}

// eachNode runs f for all nodes in parallel and waits.
func (c *Cluster) eachNode(f func(i int, n *node.Node)) {
	var running shell.Group
	for i, b := range c.brokers {
		running.Go(c.Env(), func() { f(i, b.node()) })
	}
	running.Wait(c.Env())
}

// Close ends every actor. Accepted commands are made durable and answered, waiting requests fail, and snapshots are
// queued. Close listeners, fetchers and the bus before it, and journals after it.
func (c *Cluster) Close() {
	if c.site != nil {
		c.source.confirmations.Close()
		c.site.Close()
		return
	}
	c.hooks.End()
	c.server.Close(func() { c.eachNode(func(_ int, n *node.Node) { n.Close() }) })
}

// Attach sets the fetchers and the bus, and resumes the mirrors.
func (c *Cluster) Attach(fetchers Fetchers, bus Bus) {
	if c.site != nil {
		bus = newSiteBus(c, bus)
	}
	c.plane.Attach(fetchers, bus)
}

// Brokers are the brokers of this process by id, stopped ones included.
func (c *Cluster) Brokers() []*Broker { return c.brokers }

// Broker looks one up.
func (c *Cluster) Broker(id core.ReplicaID) (*Broker, bool) {
	for _, b := range c.brokers {
		if b.ID() == id {
			return b, true
		}
	}
	return nil, false
}

// Leader is the replica that leads a partition in the newest image, if it is running in this process.
func (c *Cluster) Leader(id core.PartitionID) (*Replica, bool) {
	if b, ok := c.Broker(c.Newest().Leader(id)); ok {
		return b.Replica(id)
	}
	return nil, false
}

// BlockedByFullVolume returns an error if a partition cannot accept batches until a volume has space again.
func (c *Cluster) BlockedByFullVolume(p image.Partition) error {
	return node.Blocked(p, c.FullVolumes())
}

// Snapshot asks every actor with entries on a broker's volume for a snapshot, so that old segments can be recycled.
// It does not wait.
func (c *Cluster) Snapshot(id core.ReplicaID) {
	if b, ok := c.Broker(id); ok {
		b.node().Snapshot()
	}
	c.control.Snapshot()
}

// StopBroker closes a broker's replicas and fences it. The reply is controller.Done; see shell.Typed. The volume stays
// open as a voter of the control quorum. Close the broker's listener first.
func (c *Cluster) StopBroker(id core.ReplicaID, reply func(any)) {
	c.operate(id, (*node.Node).Stop, reply)
}

// StartBroker undoes StopBroker, and reopens a lost volume. The reply is controller.Done.
func (c *Cluster) StartBroker(id core.ReplicaID, reply func(any)) {
	c.operate(id, (*node.Node).Start, reply)
}

func (c *Cluster) operate(id core.ReplicaID, operation func(*node.Node, func(controller.Done, *shell.Failed)), reply func(any)) {
	if b, ok := c.Broker(id); ok {
		operation(b.node(), shell.Untyped[controller.Done](reply))
	} else {
		reply(controller.Done{Code: perr.BrokerNotAvailable, Text: fmt.Sprintf("no broker %d in this cluster", id)})
	}
}

package daemon

import (
	"context"
	"log/slog"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/broker"
	"lockstep/actors/bus"
	"lockstep/actors/core"
	"lockstep/actors/shell"
	"lockstep/clusterd/config"
	"lockstep/clusterd/front"
	"lockstep/journal"
)

// Hosting is what a site runs on. Run takes it from the operating system; the simulator supplies its own.
type Hosting struct {
	Env   shell.Env
	Clock shell.Clock
	Log   *slog.Logger
	// Listen opens a Kafka or peer listener, whose Addr must be a *net.TCPAddr.
	Listen func(address string) (net.Listener, error)

	// These become the broker.Options of the same names. There is one volume for each configured broker.
	Cluster core.ClusterID
	Volumes []broker.Volume
	Control journal.Journal
	Reopen  func(core.ReplicaID) (volume journal.Volume, lossy bool, err error)
	Exit    func(reason string)

	// A node of a multi-node site has these in place of Control and Reopen.
	Coordinator journal.Coordinator
	VolumeID    core.Incarnation

	// Witness is the etcd of --witness-etcd, if the configuration has one.
	Witness journal.Coordinator

	// Configure and ConfigureBus, if set, adjust the options that were derived from the configuration.
	Configure    func(*broker.Options)
	ConfigureBus func(*bus.Options)
	// Client, if set, replaces the franz-go client of metadata sync. Its Close method is used if it has one.
	Client func(seeds []string) kmsg.Requestor
}

// Host starts a site with the wiring of Run, but without HTTP and files. The caller keeps the clock and the volumes.
// For a node of a multi-node site, it returns when the node has joined.
func Host(c config.Config, h Hosting) (*Daemon, error) {
	d := newDaemon(c, h)
	lines, err := d.listen()
	if err != nil {
		return nil, err
	}
	if err := d.startSite(context.Background()); err != nil {
		closeListeners(lines...)
		d.Close()
		d.runClosers()
		return nil, err
	}
	d.serveAll(lines)
	return d, nil
}

func newDaemon(c config.Config, h Hosting) *Daemon {
	d := &Daemon{config: c, host: h, log: h.Log, memory: front.NewMemory(front.ProcessBytes),
		fronts: map[core.ReplicaID]*front.Front{}, kafka: map[core.ReplicaID][]string{}}
	d.network.daemon, d.mode = d, singleProcess{d}
	if c.MultiNode() {
		d.mode = &siteNode{Daemon: d}
	}
	return d
}

// Cluster returns the site's brokers.
func (d *Daemon) Cluster() *broker.Cluster { return d.cluster }

// Close stops what Host started.
func (d *Daemon) Close() {
	d.witness.Close()
	d.mu.Lock()
	fronts := d.fronts
	d.fronts = map[core.ReplicaID]*front.Front{}
	d.mu.Unlock()
	for _, f := range shell.Entries(d.host.Env, fronts) {
		f.Close()
	}
	if d.metadata != nil {
		d.metadata.Close()
	}
	if d.relay != nil {
		d.relay.Close()
	}
	if d.fetchers != nil {
		d.fetchers.Close()
	}
	if d.bus != nil {
		d.bus.Close()
	}
	if d.cluster != nil {
		d.cluster.Close()
	}
}

package datacenter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	"lockstep/protocol/client"
	"lockstep/testkit/binaries"
	"lockstep/testkit/testenv"
	"lockstep/testkit/wire"
)

// NodeOptions are the parts of a multi-node site that process.Spec does not describe.
type NodeOptions struct {
	// Etcd lists client URLs. If nil, the site gets one member of its own. Its prefix is /lockstep/CLUSTER.
	Etcd []string
	// Proxied puts a wire on every peer, etcd, Kafka and NATS link. It needs Linux.
	Proxied bool
	// ProxiedClients puts wires only on the Kafka and NATS listeners, so that traffic within the site is not slowed down.
	ProxiedClients bool
	Filters        Filters
	// Forked gives each of several callers a lane with its own filters, in place of Filters.
	Forked []Filters
	// Args returns more flags for one node.
	Args func(id int32) []string
}

// Node is one process of a multi-node site. Its Admin is that of the site.
type Node struct {
	*Datacenter
	ID int32

	// Set with NodeOptions.Proxied.
	KafkaWire, NATSWire *wire.Wire
	EtcdWires           []*wire.Wire // by etcd member
}

// site is what the nodes of a Datacenter share.
type site struct {
	NodeOptions
	owner T // of the processes and wires, which outlive a subtest that adds a node
	lanes []*Lane

	mu    sync.Mutex
	links []peerLink
	past  map[string]string
}

// StartEtcd runs an etcd cluster until the end of the test. That makes the test a long one, because Go must compile etcd.
func StartEtcd(t T, members int) *binaries.EtcdCluster {
	t.Helper()
	if test, ok := t.(*testing.T); ok {
		testenv.Long(test)
	}
	etcd, err := binaries.StartEtcd(binaries.EtcdOptions{Dir: t.TempDir(), Members: members})
	Must(t, err)
	t.Cleanup(etcd.Close)
	return etcd
}

// StartNodes runs a multi-node site of s.Brokers processes until the end of the test. If s.KafkaPort is set, the nodes
// take consecutive ports from it. The site's HTTP and NATS addresses are those of node 1.
func StartNodes(t T, s process.Spec, o NodeOptions) *Datacenter {
	t.Helper()
	s = withDefaults(t, s)
	if o.Etcd == nil {
		o.Etcd = StartEtcd(t, 1).Endpoints()
	}
	s.Brokers = cmp.Or(s.Brokers, 3)
	if o.Forked == nil {
		o.Forked = []Filters{o.Filters}
	}
	lanes := newLanes(o.Forked)
	d := &Datacenter{Process: &process.Process{Spec: s}, Lanes: lanes, site: &site{NodeOptions: o, owner: t, lanes: lanes, past: map[string]string{}}}
	var seeds []string
	for range s.Brokers {
		seeds = append(seeds, s.Address(d.launchNode(t).KafkaPort))
	}
	var err error
	if d.Admin, err = admin.New(seeds, kgo.Dialer(d.Dial)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Admin.Close() })
	for _, n := range d.Nodes {
		d.admit(t, n)
	}
	return d
}

// AddNode starts a node with the next id. Brokers, which is the replication factor of CreateTopic, stays as it was.
func (d *Datacenter) AddNode(t T) *Node {
	t.Helper()
	n := d.launchNode(t)
	d.admit(t, n)
	return n
}

func (d *Datacenter) launchNode(t T) *Node {
	t.Helper()
	n := &Node{ID: int32(len(d.Nodes) + 1), Datacenter: &Datacenter{Process: &process.Process{Spec: d.Spec}, site: d.site}}
	n.NodeID, n.Etcd, n.Dir = n.ID, d.site.Etcd, filepath.Join(d.Dir, fmt.Sprint("node-", n.ID))
	base := Ports(t, 4)
	n.KafkaPort, n.NATSPort, n.HTTPPort, n.PeerPort = base, base+1, base+2, base+3
	if d.KafkaPort != 0 {
		n.KafkaPort = d.KafkaPort + len(d.Nodes)
	}
	n.Args = []string{"--segment-bytes", "4194304", "--etcd-prefix", "/lockstep/" + d.Cluster}
	if d.site.Proxied || d.site.ProxiedClients {
		d.site.proxy(t, n, d.Nodes)
	}
	n.Args = append(n.Args, d.Args...)
	if d.site.Args != nil {
		n.Args = append(n.Args, d.site.Args(n.ID)...)
	}
	n.Launch(t)
	d.Nodes = append(d.Nodes, n)
	owner := d.site.owner
	owner.Cleanup(func() {
		if n.Kill(); owner.Failed() {
			owner.Logf("log of node %d of %s ends with:\n%s", n.ID, n.Cluster, n.Log())
		}
	})
	return n
}

// admit waits for a new node and adds its addresses to those of the site.
func (d *Datacenter) admit(t T, n *Node) {
	t.Helper()
	n.awaitJoined(t)
	if n.Admin = d.Admin; n.ID == 1 {
		d.Addresses = n.Addresses
		d.Listeners = slices.Clone(n.Listeners)
		return
	}
	d.Kafka = slices.Concat(d.Kafka, n.Kafka)
	for i, l := range d.Listeners {
		d.Listeners[i].Addresses = slices.Concat(l.Addresses, n.BootstrapOf(l.Name))
	}
}

// Node returns the node with an id.
func (d *Datacenter) Node(id int32) *Node { return d.Nodes[id-1] }

// Launch starts the node's process without waiting for it to join.
func (n *Node) Launch(t T) {
	t.Helper()
	p, err := process.Launch(n.Spec)
	Must(t, err)
	pid := p.PID
	p.Addresses = n.Addresses // the ports stay the same
	p.PID, n.Process = pid, p
	n.pid.Store(int64(pid))
}

// Restart is Launch, and waits until the node has joined.
func (n *Node) Restart(t T) {
	t.Helper()
	n.Launch(t)
	n.awaitJoined(t)
}

func (n *Node) awaitJoined(t T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	if err := n.Process.AwaitReady(ctx); err != nil {
		t.Fatalf("node %d: %v", n.ID, err)
	}
}

// Processes are the nodes of a multi-node site, or else the site itself.
func (d *Datacenter) Processes() (all []*Datacenter) {
	if d.Nodes == nil {
		return []*Datacenter{d}
	}
	for _, n := range d.Nodes {
		all = append(all, n.Datacenter)
	}
	return all
}

// Running reports whether the process of a node or of a single-process site exists, frozen or not.
func (d *Datacenter) Running() bool {
	select {
	case <-d.Done():
		return false
	default:
		return true
	}
}

// AwaitReady waits for /readyz, which means that the node's replicas have caught up.
func (n *Node) AwaitReady(t T) {
	t.Helper()
	n.awaitJoined(t)
	Eventually(t, fmt.Sprintf("node %d of %s is ready", n.ID, n.Cluster), func() (string, bool) {
		code, body := n.Get(t, "/readyz")
		return body, code == http.StatusOK
	})
}

// AwaitReady waits for every running node.
func (d *Datacenter) AwaitReady(t T) {
	t.Helper()
	for _, n := range d.running() {
		n.AwaitReady(t)
	}
}

func (d *Datacenter) running() []*Node {
	return slices.DeleteFunc(slices.Clone(d.Nodes), func(n *Node) bool { return !n.Running() })
}

func (d *Datacenter) startNodes(t T) {
	t.Helper()
	for _, n := range d.Nodes {
		if !n.Running() {
			n.Launch(t)
		}
	}
	for _, n := range d.Nodes {
		n.awaitJoined(t)
	}
}

// RollingRestart stops each running node with SIGTERM, starts it again and waits for /readyz.
func (d *Datacenter) RollingRestart(t T) {
	t.Helper()
	for _, n := range d.running() {
		Must(t, n.Stop(Patience))
		n.Launch(t)
		n.AwaitReady(t)
	}
}

// Controller waits for a node that names itself as the coordinator of groups, which only a serving controller does.
func (d *Datacenter) Controller(t T) (controller *Node) {
	t.Helper()
	Eventually(t, d.Cluster+" has a controller", func() (string, bool) {
		for _, controller = range d.running() {
			if controller.coordinates(t.Context()) {
				return "", true
			}
		}
		return "none", false
	})
	return controller
}

func (n *Node) coordinates(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := client.Dial(ctx, n.Address(n.KafkaPort), client.Options{ClientID: "raw"})
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	found, err := client.Do[*kmsg.FindCoordinatorResponse](ctx, conn, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: "any"})
	return err == nil && found.NodeID == n.ID
}

// eachProcess acts on all processes of the site at once.
func (d *Datacenter) eachProcess(do func(*process.Process) error) error {
	if d.Nodes == nil {
		return do(d.Process)
	}
	errs := make([]error, len(d.Nodes))
	var all sync.WaitGroup
	for i, n := range d.running() {
		all.Go(func() { errs[i] = do(n.Process) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// Kill is kill -9 of the whole site.
func (d *Datacenter) Kill() {
	_ = d.eachProcess(func(p *process.Process) error { p.Kill(); return nil })
}

// Stop is SIGTERM to the whole site.
func (d *Datacenter) Stop(timeout time.Duration) error {
	return d.eachProcess(func(p *process.Process) error { return p.Stop(timeout) })
}

// Pause is SIGSTOP to the whole site.
func (d *Datacenter) Pause() error { return d.eachProcess((*process.Process).Pause) }

// Resume undoes Pause.
func (d *Datacenter) Resume() error { return d.eachProcess((*process.Process).Resume) }

// Log is the end of the log of each process.
func (d *Datacenter) Log() (text string) {
	if d.Nodes == nil {
		return d.Process.Log()
	}
	for _, n := range d.Nodes {
		text += fmt.Sprintf("node %d:\n%s", n.ID, n.Log())
	}
	return text
}

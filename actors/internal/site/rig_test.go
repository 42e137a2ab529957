package site_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/journal/memory"
	"lockstep/protocol/batch"
	"lockstep/testkit/eventually"
	"lockstep/testkit/testenv"
	"lockstep/testkit/wire"
)

// longLease never expires during a test. Tests revoke leases instead, so that a loaded machine causes no election.
const longLease = 5 * time.Minute

var errCut = errors.New("etcd is cut off")

// etcdClient is one node's connection to the shared model of etcd.
type etcdClient struct {
	*memory.Coordinator
	cut   atomic.Bool
	lease atomic.Int64
}

func (c *etcdClient) Txn(ctx context.Context, txn journal.Txn) (journal.TxnResult, error) {
	if c.cut.Load() {
		return journal.TxnResult{}, errCut
	}
	return c.Coordinator.Txn(ctx, txn)
}

func (c *etcdClient) KeepAlive(ctx context.Context, lease journal.LeaseID) error {
	if c.cut.Load() {
		return errCut
	}
	return c.Coordinator.KeepAlive(ctx, lease)
}

func (c *etcdClient) Watch(ctx context.Context, watch journal.Watch, visit func(int64, []journal.KeyValue) error) error {
	return c.Coordinator.Watch(ctx, watch, func(revision int64, changes []journal.KeyValue) error {
		if c.cut.Load() {
			return errCut
		}
		return visit(revision, changes)
	})
}

func (c *etcdClient) Grant(ctx context.Context, ttl time.Duration) (journal.LeaseID, error) {
	lease, err := c.Coordinator.Grant(ctx, ttl)
	c.lease.Store(int64(lease))
	return lease, err
}

type testNode struct {
	*broker.Cluster
	etcd   *etcdClient
	volume *memory.Journal
	// inbound carries the connections from lower ids, so on node 3 it carries all of them.
	inbound *wire.Wire
}

type rig struct {
	t     *testing.T
	etcd  *memory.Coordinator
	lease time.Duration
	nodes map[core.ReplicaID]*testNode
	// configure, if set, adjusts the options of the nodes that start later.
	configure func(*broker.Options)
}

// newRig starts nodes one after another, which makes the first the controller.
func newRig(t *testing.T, lease time.Duration, ids ...core.ReplicaID) *rig {
	t.Parallel()
	r := &rig{t: t, etcd: memory.NewCoordinator(shell.Env{}), lease: lease, nodes: map[core.ReplicaID]*testNode{}}
	for _, id := range ids {
		r.start(id, memory.New(memory.Options{}))
	}
	return r
}

func (r *rig) start(id core.ReplicaID, volume *memory.Journal) {
	r.t.Helper()
	testenv.Must(r.t, r.join(id, volume))
}

func (r *rig) join(id core.ReplicaID, volume *memory.Journal) error {
	r.t.Helper()
	n := &testNode{etcd: &etcdClient{Coordinator: r.etcd}, volume: volume}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(r.t, err)
	n.inbound, err = wire.New(listener.Addr().String())
	testenv.Must(r.t, err)
	r.t.Cleanup(n.inbound.End)
	clock := shell.NewRealClock()
	r.t.Cleanup(clock.Close)
	options := broker.Options{
		Cluster: "east", Clock: clock, Groups: group.DefaultSettings(), Logger: slog.New(slog.NewTextHandler(r.t.Output(), nil)).With("on", id),
		Volumes: []broker.Volume{{ID: id, Store: volume, Dir: r.t.TempDir()}},
		Exit:    func(reason string) { r.t.Errorf("node %d exits: %s", id, reason) },
		Site:    &broker.Site{Coordinator: n.etcd, Listener: listener, Address: n.inbound.Address(), VolumeID: [16]byte{byte(id)}, LeaseTTL: r.lease},
	}
	if r.configure != nil {
		r.configure(&options)
	}
	if n.Cluster, err = broker.Join(r.ctx(), options); err != nil {
		return err
	}
	r.nodes[id] = n
	r.t.Cleanup(func() {
		if r.nodes[id] == n {
			n.etcd.cut.Store(false)
			n.Close()
		}
	})
	return nil
}

// revoke also deletes the node's renewals, for which the others would wait.
func (r *rig) revoke(n *testNode) {
	_, err := r.etcd.Txn(r.ctx(), journal.Txn{Deletes: []journal.KeyRange{journal.KeysUnder(fmt.Sprintf("renewals/%d/", n.Self()))}})
	testenv.Must(r.t, err)
	testenv.Must(r.t, r.etcd.Revoke(r.ctx(), journal.LeaseID(n.etcd.lease.Load())))
}

// depose cuts node 3 off from everything and ends its lease, which it still believes to be valid.
func (r *rig) depose() {
	n := r.nodes[3]
	n.etcd.cut.Store(true)
	n.inbound.Close()
	r.revoke(n)
	for _, other := range []*testNode{r.nodes[1], r.nodes[2]} {
		eventually.True(r.t, "node 3 is fenced", func() bool { return !other.Newest().Brokers[3].Live && other.Connected() })
	}
}

func (r *rig) heal() {
	r.nodes[3].etcd.cut.Store(false)
	testenv.Must(r.t, r.nodes[3].inbound.Heal())
}

func (r *rig) ctx() context.Context {
	ctx, cancel := context.WithTimeout(r.t.Context(), 30*time.Second)
	r.t.Cleanup(cancel)
	return ctx
}

func call[C, R any](r *rig, to shell.Target[C], request shell.Request[C, R]) R {
	r.t.Helper()
	reply, err := shell.Call(r.ctx(), shell.Env{}, to, request)
	testenv.Must(r.t, err)
	return reply
}

// failure sends a request and delivers how it ended.
func failure[C, R any](to shell.Target[C], request shell.Request[C, R]) <-chan *shell.Failed {
	result := make(chan *shell.Failed, 1)
	shell.Ask(to, request, func(_ R, failed *shell.Failed) { result <- failed })
	return result
}

// create makes a topic through node 1 and returns its partitions by leader.
func (r *rig) create(name string, replicas int16) map[core.ReplicaID]core.PartitionID {
	r.t.Helper()
	created := call(r, r.nodes[1].ToController(), controller.CreateTopic{Name: name, Partitions: int32(replicas), Replication: replicas})
	topic, known := r.nodes[1].Newest().TopicNamed(name)
	if !known {
		r.t.Fatalf("the topic is not in the image when the reply arrives: %+v", created)
	}
	byLeader := map[core.ReplicaID]core.PartitionID{}
	for i, p := range topic.Partitions {
		byLeader[p.Leader] = core.PartitionID{Topic: topic.ID, Index: int32(i)}
	}
	return byLeader
}

// produce writes one record with acks=all at the leader that node 1 knows, and checks its offset.
func (r *rig) produce(id core.PartitionID, want core.Offset) {
	r.t.Helper()
	var reply any
	eventually.True(r.t, "a leader accepts the record", func() bool {
		n := r.nodes[r.nodes[1].Newest().Leader(id)]
		if n == nil {
			return false
		}
		leader, ok := n.Leader(id)
		if !ok {
			return false
		}
		result := make(chan any, 1)
		leader.Ask(func(ref core.RequestID) partition.Command {
			// The producer is idempotent, because leaderships may move while a batch is in flight.
			records := batch.Build(batch.Batch{ProducerID: 1, BaseSequence: int32(want)}, []batch.Record{{Value: []byte("v")}})
			return partition.AppendBatch{Ref: ref, Batch: records, Acks: -1, Deadline: n.Now().Mono + int64(30*time.Second)}
		}, func(reply any) { result <- reply })
		reply = <-result
		_, failed := reply.(shell.Failed)
		refusal, refused := reply.(partition.RefuseProduce)
		return !failed && (!refused || !refusal.Code.Retriable())
	})
	if ack, ok := reply.(partition.AckProduce); !ok || ack.Base != want {
		r.t.Fatalf("produce to %s: %+v, want offset %d", id, reply, want)
	}
}

func (r *rig) awaitISR(id core.PartitionID, size int) {
	r.t.Helper()
	eventually.True(r.t, fmt.Sprintf("the ISR has %d members", size), func() bool {
		p, _ := r.nodes[1].Newest().Partition(id)
		return len(p.ISR) == size
	})
}

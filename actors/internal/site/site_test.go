package site_test

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/core/registration"
	"lockstep/journal"
	"lockstep/protocol/perr"
	"lockstep/testkit/eventually"
	"lockstep/testkit/testenv"
	"lockstep/testkit/wire"
)

var west = core.MirrorKey{Cluster: "west", Mirror: "dr"}

func (r *rig) register(topic core.TopicID, name string) {
	r.t.Helper()
	reply := call(r, r.nodes[1].ToRegistration(), registration.RegisterTopic{Key: west, Topic: topic, Name: name, Generation: 1, CanGate: true, MinISR: 1, Path: []core.ClusterID{west.Cluster}})
	if reply.Code != perr.None {
		r.t.Fatalf("register %s: %+v", name, reply)
	}
}

func TestNewControllerContinuesTheImageSequence(t *testing.T) {
	r := newRig(t, longLease, 3, 1, 2)
	orders, gated := r.create("orders", 3), r.create("gated", 3)[1]
	if img := r.nodes[1].Newest(); !img.Supports(image.NewestFeatureLevel) {
		t.Fatalf("a new site is at feature level %d", img.FeatureLevel)
	}
	r.register(gated.Topic, "gated")
	for range 40 { // more facts than the next controller needs for the same state
		call(r, r.nodes[1].ToController(), controller.RaiseEpoch{ID: gated, Bump: true})
	}
	for _, id := range orders {
		r.produce(id, 0)
	}
	for _, n := range []*testNode{r.nodes[1], r.nodes[2]} {
		testenv.Must(r.t, n.Barrier(r.ctx()))
		version := n.Newest().Version
		n.OnImage(func(now *image.Image, _ []image.Fact) {
			if now.Version < version || len(now.Topics) != 2 || len(now.Sync[gated.Topic].Gates) != 1 {
				t.Errorf("after version %d came %d, with %d topics and gates %v", version, now.Version, len(now.Topics), now.Sync)
			}
			version = now.Version
		})
	}
	before, _ := r.nodes[1].Newest().Partition(orders[1])

	r.depose()
	for _, id := range orders {
		r.produce(id, 1)
	}
	if after, _ := r.nodes[1].Newest().Partition(orders[1]); after.LeaderEpoch != before.LeaderEpoch {
		t.Errorf("a healthy leader was re-elected: %+v, then %+v", before, after)
	}
	r.heal()
	for _, id := range orders {
		r.awaitISR(id, 3)
		r.produce(id, 2)
	}
}

func TestDeposedControllerDoesNotRespond(t *testing.T) {
	r := newRig(t, longLease, 3, 1, 2)
	old, serviceEnded := r.nodes[3], make(chan struct{}, 2)
	old.OnTerm(func(ctx context.Context) {
		<-ctx.Done()
		serviceEnded <- struct{}{}
	})
	r.depose()
	if !old.IsController() {
		t.Fatal("the old controller has noticed, so the test shows nothing")
	}
	read := failure(old.ToRegistration(), registration.Describe{})
	write := failure(old.ToController(), controller.CreateTopic{Name: "stale", Partitions: 1, Replication: 1})
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if old.Barrier(ctx) == nil {
		t.Error("the deposed controller passed a barrier")
	}
	r.heal()
	if read, write := <-read, <-write; read == nil || write == nil || write.Code != perr.RequestTimedOut {
		t.Errorf("the read ended with %v and the write with %v; want unknown outcomes", read, write)
	}
	<-serviceEnded
	eventually.True(r.t, "the old controller follows the new one", func() bool { return old.Barrier(r.ctx()) == nil })
	if names := old.Newest().TopicNames(); len(names) > 0 || old.IsController() {
		t.Errorf("the old term survives, with topics %v", names)
	}
}

func TestNodeCatchesUpAfterLosingItsConnection(t *testing.T) {
	r := newRig(t, longLease, 1, 2, 3)
	n, orders, doomed := r.nodes[3], r.create("orders", 3), r.create("doomed", 3)[3]
	r.register(doomed.Topic, "doomed")
	testenv.Must(r.t, n.Barrier(r.ctx()))

	n.inbound.Hold(wire.Up, true) // a node that reads nothing must not stall the controller
	inFlight := failure(n.ToRegistration(), registration.Describe{})
	call(r, r.nodes[1].ToController(), controller.DeleteTopic{ID: doomed.Topic})
	r.register(orders[3].Topic, "orders")
	n.inbound.Close()
	if failed := <-inFlight; failed == nil || failed.Code != perr.RequestTimedOut {
		t.Errorf("the request in flight ended with %v", failed)
	}
	eventually.True(r.t, "the session ends", func() bool { return !n.Connected() })
	if admin, groups := <-failure(n.ToRegistration(), registration.Describe{}), <-failure(n.ToGroups(0), group.ListGroups{}); admin.Code != perr.NotController || groups.Code != perr.NotCoordinator {
		t.Errorf("without a session, requests fail with %v and %v", admin, groups)
	}

	r.heal()
	eventually.True(r.t, "all nodes have the same state", func() bool {
		return !slices.ContainsFunc([]*testNode{r.nodes[2], n}, func(other *testNode) bool {
			return !other.Newest().Equal(r.nodes[1].Newest()) || !reflect.DeepEqual(other.Registrations().Entries, r.nodes[1].Registrations().Entries)
		})
	})
	eventually.True(r.t, "node 3 acts on it and reports to the controller", func() bool {
		_, kept := n.Brokers()[0].Replica(doomed)
		status, ok := r.nodes[1].LeaderStatus(orders[3])
		return !kept && ok && len(status.Gates.Gates) == 1
	})
}

func TestLostReportsAreRepeated(t *testing.T) {
	r := newRig(t, longLease, 1, 2, 3)
	n, id := r.nodes[3], r.create("orders", 3)[3]
	r.produce(id, 0)
	n.inbound.Hold(wire.Down, true)
	r.register(id.Topic, "orders")
	eventually.True(r.t, "the leader applies the gate", func() bool {
		status, ok := n.LeaderStatus(id)
		return ok && len(status.Gates.Gates) == 1
	})
	r.disconnect()
	r.heal()
	eventually.True(r.t, "the controller has heard from all leaders", func() bool {
		return len(call(r, r.nodes[1].ToRegistration(), registration.Describe{}).Ledger.Registrations[0].Gates) == 3
	})
}

func TestControllerLearnsTheEndsOfOfflineReplicas(t *testing.T) {
	r := newRig(t, longLease, 1, 2, 3)
	id := r.create("orders", 3)[3]
	r.produce(id, 0)
	testenv.Must(r.t, r.nodes[1].RefreshStatuses(r.ctx()))
	if _, cached := r.nodes[1].ReplicaStatus(2, id); cached {
		t.Error("a follower reports its status")
	}
	testenv.Must(r.t, r.nodes[2].Leave(r.ctx()))
	r.nodes[1].StopBroker(1, func(any) {})
	r.awaitISR(id, 1)
	r.depose()
	eventually.True(r.t, "the controller has the end of the remaining log", func() bool {
		status, ok := r.nodes[1].ReplicaStatus(2, id)
		return ok && status.View.LEO == 1
	})
	if done := call(r, r.nodes[2].ToController(), controller.AcceptLoss{ID: id}); done.Code != perr.EligibleLeadersNotAvailable {
		t.Errorf("accepting a loss while node 3 may have everything: %+v", done)
	}
}

func TestFullEtcdRefusesChangesAndKeepsAcks(t *testing.T) {
	r := newRig(t, longLease, 1, 2, 3)
	id := r.create("orders", 3)[2]
	r.etcd.SetFull(true)
	stuck := failure(r.nodes[2].ToController(), controller.CreateTopic{Name: "first", Partitions: 1, Replication: 1})
	eventually.True(r.t, "the controller notices", func() bool { return r.nodes[1].CoordinatorErr() != nil })
	refused := <-failure(r.nodes[2].ToController(), controller.CreateTopic{Name: "second", Partitions: 1, Replication: 1})
	if refused == nil || refused.Code != perr.NotController || !strings.Contains(refused.Text, "etcd is full") {
		t.Errorf("the request ended with %v", refused)
	}
	r.produce(id, 0)
	r.etcd.SetFull(false)
	// A write of a node's own can meet the full etcd earlier. The first request is then refused like the second.
	failed := <-stuck
	if _, created := r.nodes[1].Newest().TopicNamed("first"); created != (failed == nil) || failed != nil && refused != nil && *failed != *refused {
		t.Errorf("the request in flight ended with %v; topic created: %t", failed, created)
	}
}

func TestRollingRestartHandsEverythingOver(t *testing.T) {
	r := newRig(t, longLease, 1, 2, 3)
	orders, producers := r.create("orders", 3), map[int64]bool{}
	for round := range core.Offset(3) {
		id := core.ReplicaID(round + 1)
		n := r.nodes[id]
		testenv.Must(r.t, n.Leave(r.ctx()))
		for _, p := range orders {
			if leader := n.Newest().Leader(p); leader == id || leader == core.NoReplica || n.IsController() {
				t.Fatalf("node %d has left; leader %d, still controller: %t", id, leader, n.IsController())
			}
		}
		r.restart(id)
		for _, p := range orders {
			r.awaitISR(p, 3)
			r.produce(p, round)
		}
		drawn := make(chan int64, 1)
		r.nodes[id].Brokers()[0].ProducerID(func(id int64, _ string) { drawn <- id })
		producer := <-drawn
		if producers[producer] || producer < 0 || producer>>32 == 0 {
			t.Errorf("producer id %d after %v, with prefix %d", producer, producers, n.ProducerPrefix())
		}
		producers[producer] = true
	}
}

func TestOneNodeHostsSeveralTerms(t *testing.T) {
	r := newRig(t, longLease, 1)
	n, id := r.nodes[1], r.create("orders", 1)[1]
	var terms atomic.Int64
	n.BeforeTerm(func(context.Context) { terms.Add(1) })
	for round := range int64(3) {
		eventually.True(r.t, "the next term begins", func() bool { return terms.Load() == round+1 && n.LeaseValid() })
		r.produce(id, core.Offset(round))
		r.revoke(n)
	}
}

func TestFullVolumeLeavesTheISR(t *testing.T) {
	r := newRig(t, longLease, 1, 2, 3)
	id := r.create("orders", 3)[3]
	r.produce(id, 0)
	r.nodes[3].volume.SetFull(true)
	r.awaitISR(id, 2)
	r.produce(id, 1)
	testenv.Must(r.t, r.nodes[2].Barrier(r.ctx()))
	if full := r.nodes[2].FullVolumes(); !slices.Equal(full, []core.ReplicaID{3}) {
		t.Errorf("node 2 sees the full volumes %v", full)
	}
	r.nodes[3].volume.SetFull(false)
	r.awaitISR(id, 3)
}

func TestStatusesAndServicesCrossNodes(t *testing.T) {
	r := newRig(t, longLease, 1, 2, 3)
	id := r.create("orders", 3)[3]
	r.produce(id, 0)
	for _, n := range r.nodes {
		eventually.True(r.t, "the leader's status arrives", func() bool {
			testenv.Must(r.t, n.RefreshStatuses(r.ctx()))
			status, ok := n.LeaderStatus(id)
			return ok && status.View.LEO == 1
		})
	}
	call(r, r.nodes[1].ToController(), controller.DeleteTopic{ID: id.Topic})
	eventually.True(r.t, "the controller forgets the replica", func() bool { _, ok := r.nodes[1].ReplicaStatus(3, id); return !ok })

	add := func(from core.ReplicaID, n int, reply func(int, error)) { reply(n+int(from), nil) }
	broker.NewService(r.nodes[1].Cluster, "add", add)
	service := broker.NewService(r.nodes[2].Cluster, "add", add)
	for to, want := range map[core.ReplicaID]error{1: nil, 2: nil, 3: broker.ErrNotSent, 4: broker.ErrNotSent} {
		if sum, err := service.Call(r.ctx(), to, 40); !errors.Is(err, want) || err == nil && sum != 42 {
			t.Errorf("node %d responds %d, %v; want error %v", to, sum, err, want)
		}
	}
}

func TestIsolatedNodeGivesUpItsLease(t *testing.T) {
	testenv.Waits(t)
	t.Parallel()
	for name, order := range map[string][]core.ReplicaID{"controller": {3, 1, 2}, "other": {1, 2, 3}} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, time.Second, order...)
			live := func(want ...core.ReplicaID) func() bool {
				return func() bool { return slices.Equal(r.nodes[1].Newest().Live(), want) }
			}
			eventually.True(r.t, "all nodes are live", live(1, 2, 3))
			r.nodes[3].inbound.Close()
			eventually.True(r.t, "node 3 is fenced", live(1, 2))
			// The new processes have never seen node 3 with a lease.
			r.restart(1)
			r.restart(2)
			r.heal()
			eventually.True(r.t, "node 3 returns", live(1, 2, 3))
		})
	}
}

func TestNodeWithAHungDiskGivesUpItsLease(t *testing.T) {
	testenv.Waits(t)
	t.Parallel()
	for name, order := range map[string][]core.ReplicaID{"controller": {3, 1, 2}, "other": {1, 2, 3}} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, time.Second, order...)
			id := r.createOnNode3(1, 2)
			r.produce(id, 0)
			hung, repair := context.WithCancel(t.Context())
			defer repair()
			r.nodes[3].volume.Append("node/boots", nil, func(journal.Seq, error) { <-hung.Done() }) // blocks the volume's writer
			eventually.True(r.t, "another node leads", func() bool { return slices.Contains([]core.ReplicaID{1, 2}, r.nodes[1].Newest().Leader(id)) })
			r.produce(id, 1)
			repair()
			r.awaitISR(id, 3)
			r.produce(id, 2)
		})
	}
}

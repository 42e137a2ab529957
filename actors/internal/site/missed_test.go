package site_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/transaction"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/journal/memory"
	"lockstep/protocol/perr"
	"lockstep/testkit/eventually"
	"lockstep/testkit/testenv"
)

func newConfiguredRig(t *testing.T, configure func(*broker.Options)) *rig {
	r := newRig(t, longLease)
	r.configure = configure
	for id := range core.ReplicaID(3) {
		r.start(id+1, memory.New(memory.Options{}))
	}
	return r
}

// stopClock keeps the actors from retrying anything on a timer.
func stopClock(o *broker.Options) { o.Clock = shell.NewManualClock(o.Clock.Now()) }

// disconnect cuts node 3 off from its peers and leaves it its lease.
func (r *rig) disconnect() {
	r.nodes[3].inbound.Close()
	eventually.True(r.t, "the session ends", func() bool { return !r.nodes[3].Connected() })
}

func (r *rig) restart(id core.ReplicaID) {
	n := r.nodes[id]
	delete(r.nodes, id)
	n.Close()
	r.start(id, n.volume.Crash())
}

// createOnNode3 always uses the same topic id, as a mirror does.
func (r *rig) createOnNode3(followers ...core.ReplicaID) core.PartitionID {
	r.t.Helper()
	create := controller.CreateTopic{ID: core.TopicID{9}, Name: "orders", Partitions: -1, Replication: -1, Assignment: map[int32][]core.ReplicaID{0: append([]core.ReplicaID{3}, followers...)}}
	if created := call(r, r.nodes[1].ToController(), create); created.Code != perr.None {
		r.t.Fatalf("%+v", created)
	}
	return core.PartitionID{Topic: create.ID}
}

// leader waits until node 3 leads in the epoch that node 1 knows.
func (r *rig) leader(id core.PartitionID) (leader *broker.Replica) {
	r.t.Helper()
	eventually.True(r.t, "node 3 leads", func() (running bool) {
		p, _ := r.nodes[1].Newest().Partition(id)
		leader, running = r.nodes[3].Leader(id)
		return running && leader.View().IsLeader && leader.View().Epoch == p.LeaderEpoch
	})
	return leader
}

func TestRecreatedTopicStartsEmptyOnANodeThatMissedTheDeletion(t *testing.T) {
	r := newRig(t, longLease, 1, 3)
	id := r.createOnNode3()
	r.produce(id, 0)
	for round, comeBack := range []func(){r.heal, func() { r.restart(3) }} {
		r.disconnect()
		call(r, r.nodes[1].ToController(), controller.DeleteTopic{ID: id.Topic})
		r.createOnNode3()
		comeBack()
		if end := r.leader(id).View().LEO; end != 0 {
			t.Fatalf("round %d: the new topic has %d records of the deleted one", round, end)
		}
		r.produce(id, 0)
		r.restart(3)
		if end := r.leader(id).View().LEO; end != 1 {
			t.Fatalf("round %d: after a restart the log ends at %d, want 1", round, end)
		}
	}
}

func TestRemovedNodeWithOldLogsIsRefusedAndForgotten(t *testing.T) {
	r := newRig(t, longLease, 1, 3)
	id, removed := r.createOnNode3(), r.nodes[3]
	r.produce(id, 0)
	delete(r.nodes, 3)
	removed.Close()
	call(r, r.nodes[1].ToController(), controller.DeleteTopic{ID: id.Topic})
	eventually.True(r.t, "node 3 is removed", func() bool {
		return call(r, r.nodes[1].ToController(), controller.PlanNode{Broker: 3, Action: controller.RemoveNode}).Code == perr.None
	})
	forgotten := func() bool {
		found, err := r.etcd.Txn(r.ctx(), journal.Txn{Gets: []journal.Get{{Range: journal.SingleKey("log/nodes")}}})
		return err == nil && string(found.Gets[0][0].Value) == "[1]"
	}
	eventually.True(r.t, "a rebuild would not wait for it", forgotten)
	if err := r.join(3, removed.volume.Crash()); err == nil || !strings.Contains(err.Error(), "empty --data-dir") {
		t.Fatalf("join with the log of a deleted topic: %v", err)
	}
	eventually.True(r.t, "a rebuild would still not wait for it", forgotten)
}

func TestLostISRProposalGoesToTheNextController(t *testing.T) {
	r := newConfiguredRig(t, stopClock)
	id, old, follower := r.createOnNode3(), r.nodes[1], r.nodes[2].Brokers()[0]
	r.leader(id)
	eventually.True(r.t, "the replicas are connected", func() bool { return r.nodes[2].ReachesPeers() })
	follower.HoldImage(true)
	call(r, old.ToController(), controller.AlterReassignments{Entries: []controller.ReassignmentAlteration{{ID: id, Target: []core.ReplicaID{3, 2}}}})
	testenv.Must(r.t, r.nodes[3].Barrier(r.ctx()))
	r.etcd.SetFull(true)
	follower.HoldImage(false)
	eventually.True(r.t, "the proposal is stuck at the controller", func() bool { return old.CoordinatorErr() != nil })
	old.etcd.cut.Store(true)
	r.revoke(old)
	r.etcd.SetFull(false)
	eventually.True(r.t, "the follower joins the ISR", func() bool {
		p, _ := r.nodes[3].Newest().Partition(id)
		return len(p.ISR) == 2
	})
}

// The blocked hook stands for a pause that keeps the controller from discarding its actors.
func TestCoordinatorWithoutALeaseDoesNotRespond(t *testing.T) {
	r := newRig(t, time.Second, 1)
	n := r.nodes[1]
	var armed, paused atomic.Bool
	n.BeforeTerm(func(context.Context) {
		if armed.Load() {
			paused.Store(true)
			<-t.Context().Done()
		}
	})
	armed.Store(true)
	_ = r.etcd.Revoke(r.ctx(), journal.LeaseID(n.etcd.lease.Load())) // it may have expired by itself
	eventually.True(r.t, "the next term begins", paused.Load)
	n.etcd.cut.Store(true)
	refused := func(f *shell.Failed) bool { return f != nil && f.Code == perr.NotCoordinator }
	eventually.True(r.t, "groups and transactions are refused", func() bool {
		return refused(<-failure(n.ToGroups(0), group.ListGroups{})) && refused(<-failure(n.ToTransactions(0), transaction.ListTransactions{}))
	})
}

package node_test

import (
	"sync/atomic"
	"testing"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
)

// cuttable starts a site in which one link at a time can lose its messages. Its clock stands still, so that no timeout
// can stand in for the reconnect.
func cuttable(t *testing.T) (r *rig, cut *atomic.Pointer[broker.Link], lost, delivered *atomic.Int64) {
	cut, lost, delivered = new(atomic.Pointer[broker.Link]), new(atomic.Int64), new(atomic.Int64)
	r = &rig{t: t, manual: true, intercept: func(link broker.Link, deliver func()) {
		if down := cut.Load(); down != nil && *down == link {
			lost.Add(1)
		} else {
			delivered.Add(1)
			deliver()
		}
	}}
	return r.inMemory(2), cut, lost, delivered
}

func TestReconnectRecoversLostPushesAndReports(t *testing.T) {
	for _, loss := range []string{"push", "report"} {
		t.Run(loss, func(t *testing.T) {
			r, cut, lost, delivered := cuttable(t)
			leader := r.leader(r.create("orders"))
			r.mustAck(leader, "before")
			link := broker.Link{Seam: broker.SeamPeers, From: leader.Broker(), To: 3 - leader.Broker()}
			if loss == "report" {
				link.From, link.To = link.To, link.From
			}
			cut.Store(&link)
			reply := r.send(leader, -1, "during")
			r.eventually("the message is lost", func() bool { return leader.View().LEO == 2 && lost.Load() > 0 })
			cut.Store(nil)
			before := delivered.Load()
			r.Reconnect(link)
			follower, _ := r.replica(3-leader.Broker(), leader.ID())
			if _, err := shell.Call(t.Context(), r.Env(), follower, partition.DescribeProducers{}); err != nil || delivered.Load() == before {
				t.Fatalf("the follower sent nothing after the reconnect (%v)", err)
			}
			r.eventually("a response", func() bool { return len(reply) == 1 })
			if ack, ok := (<-reply).(partition.AckProduce); !ok || len(r.isr(leader.ID())) != 2 {
				t.Fatalf("got %+v with ISR %v, want an ack by both replicas", ack, r.isr(leader.ID()))
			}
		})
	}
}

func TestReconnectRecoversLostImageUpdates(t *testing.T) {
	r, cut, _, _ := cuttable(t)
	leader := r.leader(r.create("orders"))
	link := broker.Link{Seam: broker.SeamImageFeed, From: core.NoReplica, To: leader.Broker()}
	cut.Store(&link)
	if _, err := shell.Call(t.Context(), r.Env(), r.ToController(), controller.RaiseEpoch{ID: leader.ID(), Min: 7}); err != nil {
		t.Fatal(err)
	}
	cut.Store(nil)
	r.Reconnect(link)
	r.settled()
	// The response follows the view of every earlier command.
	if _, err := shell.Call(t.Context(), r.Env(), leader, partition.DescribeProducers{}); err != nil || leader.View().Epoch < 7 {
		t.Fatalf("the leader is in epoch %d (%v), want at least 7", leader.View().Epoch, err)
	}
	r.mustAck(leader, "after")
}

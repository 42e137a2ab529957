package node_test

import (
	"testing"

	"lockstep/actors/broker"
)

func TestAnAckIsTimedFromItsAppendToEachThingItWaitsFor(t *testing.T) {
	r := memoryRig(t, 3)
	id := r.create("orders")
	re := r.register(id, 1)
	leader := r.leader(id)
	r.eventually("the leader gates", func() bool { return r.vouched(id) })
	waiting := r.send(leader, -1, "gated")
	r.eventually("it waits for nothing but the mirror", func() bool {
		return r.AckStage(broker.StageLeader).Count == 1 && r.AckStage(broker.StageISR).Count == 1 && leader.View().LEO == 1
	})
	if n := r.AckStage(broker.StageMirrors).Count + r.AckStage(broker.StageTotal).Count; n != 0 {
		t.Fatalf("%d counted before the floor", n)
	}
	r.floor(id, re, leader.View().LEO, 1)
	<-waiting
	r.eventually("the ack is counted", func() bool { return r.AckStage(broker.StageTotal).Count == 1 })
	waits := r.AckWaits()
	if len(waits) != 1 || waits[0].Topic != id.Topic || waits[0].Count != 1 || r.AckStage(broker.StageMirrors).Count != 1 {
		t.Fatalf("%+v, mirrors %+v", waits, r.AckStage(broker.StageMirrors))
	}
	if waits[0].Sum > r.AckStage(broker.StageTotal).Sum {
		t.Errorf("waited %s for the mirror, %s in all", waits[0].Sum, r.AckStage(broker.StageTotal).Sum)
	}
}

func TestISRChangesAndElectionsAreCounted(t *testing.T) {
	r, id, leader := ordersRig(t, 3)
	before := r.Elections()
	r.command(r.StopBroker, leader.Broker())
	r.eventually("a shrink and a new leader", func() bool {
		e := r.Elections()
		return e.ISRShrinks > before.ISRShrinks && e.NewLeaders == before.NewLeaders+1
	})
	r.command(r.StartBroker, leader.Broker())
	r.eventually("an expansion", func() bool { return r.Elections().ISRExpands > before.ISRExpands && len(r.isr(id)) == 3 })
	if e := r.Elections(); e.Unclean != 0 {
		t.Errorf("%+v", e)
	}
}

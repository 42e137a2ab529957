package node_test

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/partition"
	"lockstep/actors/internal/node"
	"lockstep/protocol/batch"
)

// Each broker forgets producers that were idle for producer.id.expiration.ms, which may change while it runs.
func TestBrokersForgetIdleProducers(t *testing.T) { // T05
	r := &rig{t: t, settings: map[string]string{"producer.id.expiration.check.interval.ms": "5"}}
	r.inMemory(2)
	id := r.create("orders")
	leader := r.leader(id)
	known := func(of *node.Replica) int {
		described := ask(of, func(ref core.RequestID) partition.Command { return partition.DescribeProducers{Ref: ref} })
		return len(described.(partition.ProducersDescribed).Producers)
	}
	write := func(producer int64) {
		if _, ok := r.appendRecord(leader, batch.Batch{ProducerID: producer}, "k=v", false); !ok {
			t.Fatalf("producer %d got no ack", producer)
		}
	}
	for producer := range int64(5) {
		write(producer + 1)
	}
	if n := known(leader); n != 5 {
		t.Fatalf("%d producers are known, want 5", n)
	}
	mustDo(t, r.AlterBroker, controller.AlterBroker{Broker: leader.Broker(), Set: map[string]string{"producer.id.expiration.ms": "20"}})
	r.eventually("all are forgotten but the one with the highest id", func() bool { return known(leader) == 1 })
	other, _ := r.replica(3-leader.Broker(), id)
	r.eventually("so are they at the follower", func() bool { return known(other) == 1 })
}

package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/internal/node"
	"lockstep/testkit/testenv"
)

// A follower that lacks much reads it no faster than the throttle of either side, and at once when that is taken away;
// what is in sync is not throttled.
func TestFollowersCatchUpWithinTheThrottle(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("waits for real timeouts")
	}
	for _, c := range []struct {
		name           string
		rate, replicas string
		of             func(leader core.ReplicaID) core.ReplicaID
	}{
		{"the leader's", "leader.replication.throttled.rate", "leader.replication.throttled.replicas", func(leader core.ReplicaID) core.ReplicaID { return leader }},
		{"the follower's", "follower.replication.throttled.rate", "follower.replication.throttled.replicas", func(leader core.ReplicaID) core.ReplicaID { return 3 - leader }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r, id, leader := ordersRig(t, 2)
			other := 3 - leader.Broker()
			r.command(r.StopBroker, other)
			const each, many = 10_000, 60
			for i := range many {
				if i%20 == 19 { // a tail that is cached is read as well as a log
					r.mustAck(leader, fmt.Sprint(i, strings.Repeat("x", each)))
				} else {
					r.produce(leader, 1, fmt.Sprint(i, strings.Repeat("x", each)))
				}
			}
			const rate = 100_000
			mustDo(t, r.AlterBroker, controller.AlterBroker{Broker: c.of(leader.Broker()), Set: map[string]string{c.rate: fmt.Sprint(rate)}})
			mustDo(t, r.AlterTopic, controller.AlterTopic{ID: id.Topic, Set: map[string]string{c.replicas: fmt.Sprintf("7:1,0:%d", c.of(leader.Broker()))}})
			begun := time.Now()
			r.command(r.StartBroker, other)
			var back *node.Replica
			r.eventually("the follower reads", func() bool {
				var there bool
				back, there = r.replica(other, id)
				return there && back.View().LEO >= 20
			})
			// A second's worth at once, and a batch more than there is room for.
			read := func() float64 { return float64(back.View().LEO) * each }
			if took := time.Since(begun).Seconds(); read() > (took+1)*rate+2*each {
				t.Errorf("%.0f bytes in %.2f s under a throttle of %d", read(), took, rate)
			}
			if slices.Contains(r.isr(id), other) {
				t.Error("a throttled follower is in sync at once")
			}
			mustDo(t, r.AlterBroker, controller.AlterBroker{Broker: c.of(leader.Broker()), Delete: []string{c.rate}})
			r.eventually("the follower has everything", func() bool { return back.View().LEO == many })
			r.eventually("and is in sync", func() bool { return slices.Contains(r.isr(id), other) })
			mustDo(t, r.AlterBroker, controller.AlterBroker{Broker: c.of(leader.Broker()), Set: map[string]string{c.rate: "0"}})
			r.mustAck(leader, "in sync")
		})
	}
}

// Bytes are charged when the response arrives, so concurrent reads could each spend the whole budget.
func TestThrottledPartitionsShareOneBudget(t *testing.T) {
	testenv.Waits(t)
	t.Parallel()
	const partitions, size = 6, 10_000
	for _, side := range []string{"leader", "follower"} {
		t.Run(side, func(t *testing.T) {
			r := memoryRig(t, 2)
			var ids []core.PartitionID
			for i := range partitions {
				ids = append(ids, r.create(fmt.Sprint("orders-", i)))
			}
			r.command(r.StopBroker, 2)
			for _, id := range ids {
				r.mustAck(r.leader(id), strings.Repeat("x", size))
				mustDo(t, r.AlterTopic, controller.AlterTopic{ID: id.Topic, Set: map[string]string{side + ".replication.throttled.replicas": "*"}})
			}
			const rate = 3 * size
			mustDo(t, r.AlterBroker, controller.AlterBroker{Broker: core.NoReplica, Set: map[string]string{side + ".replication.throttled.rate": fmt.Sprint(rate)}})
			r.settled()
			start := time.Now()
			r.command(r.StartBroker, 2)
			for _, id := range ids {
				r.eventually("the follower catches up", func() bool { return len(r.isr(id)) == 2 })
			}
			// The bucket starts with a second's worth, and the last batch may overdraw it.
			if took := time.Since(start).Seconds(); partitions*size > (took+1)*rate+size {
				t.Errorf("%d bytes in %.2f s at %d bytes/s", partitions*size, took, rate)
			}
		})
	}
}

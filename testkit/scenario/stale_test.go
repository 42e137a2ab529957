package scenario

import (
	"fmt"
	"testing"

	"lockstep/actors/core"
	"lockstep/protocol/admin"
	dc "lockstep/testkit/datacenter"
	"lockstep/testkit/inside"
)

// within is a source of three brokers in this process, which can be held back one by one, and its destination.
func within(t *testing.T) (source *inside.Site, destination *dc.Datacenter) {
	t.Helper()
	source = inside.Start(t, "dc1", 3, nil)
	destination = inside.Start(t, "dc2", 1, nil).Datacenter
	source.CreateTopic(t, "orders", 3)
	destination.CreateMirror(t, "dr", source.Datacenter)
	return source, destination
}

// holdLeader keeps metadata from the leader of partition 0 until it is called with false.
func holdLeader(t *testing.T, source *inside.Site) (hold func(bool)) {
	t.Helper()
	b, known := source.Inner.Broker(core.ReplicaID(source.Partition(t, "orders", 0).Leader))
	if !known {
		t.Fatal("the leader of partition 0 is not known")
	}
	return b.HoldImage
}

func failures(t *testing.T, destination *dc.Datacenter, partition int, reason string) float64 {
	t.Helper()
	return destination.Metric(t, "kafka_server_mirror_sync_partition_fetch_failures_total", "partition", fmt.Sprint(partition), "reason", reason)
}

// Registration Propagation Race: the leader of one partition hears of the registration late. Its answer is 953, for
// that partition alone; it gates the others meanwhile; and once it knows, it gates.
//
// The draft calls the topic SYNC meanwhile. Here it is ARMING: a claim before every leader gates would be wrong for the
// records that leader acknowledges (C1).
func TestRegistrationPropagationRace(t *testing.T) {
	t.Parallel()
	source, destination := within(t)
	hold := holdLeader(t, source)
	hold(true)
	destination.StartSync(t, "dr", "orders")
	now := destination.AwaitTopic(t, "dr", "orders", "armed but for one partition", func(now dc.Described) bool { return now.ArmedPartitions == 2 })
	if now.EffectiveMirrorType == admin.Sync || now.Partitions[0].Armed {
		t.Errorf("SYNC although a leader does not gate: %s", dc.Sight(now))
	}
	dc.Eventually(t, "the failing partition is counted", func() (string, bool) {
		n := failures(t, destination, 0, "PROPAGATING")
		return fmt.Sprint(n), n > 0
	})
	for _, other := range []int{1, 2} {
		if n := failures(t, destination, other, "PROPAGATING"); n != 0 {
			t.Errorf("partition %d failed %v times", other, n)
		}
	}
	last := source.MustProduce(t, "orders", 0, "acknowledged by a leader that does not gate yet")
	destination.AwaitTopic(t, "dr", "orders", "mirrored on", func(now dc.Described) bool { return now.Partitions[0].DestinationOffset > last })
	source.MustProduce(t, "orders", 1, "gated")
	hold(false)
	after := destination.AwaitSync(t, "dr", "orders")
	if after.RegistrationEpoch != now.RegistrationEpoch || after.RetryAttempt != 0 {
		t.Errorf("another registration was needed: %s", dc.Sight(after))
	}
	source.MustProduce(t, "orders", 0, "gated")
	source.SameLogAs(t, destination, "orders", 3)
}

// Single-Partition Stale Leader Doesn't Demote Topic: a release and the return from it pass by one leader that stays
// badly behind. Its partition fails and is counted, the others gate, and nothing is demoted or registered again: the
// partition resumes when its leader has caught up.
//
// The draft lets that leader answer 952. Here the ledger of the cluster is asked before a registration is called
// unknown, so that it answers 953 (C1).
func TestSinglePartitionStaleLeaderDoesNotDemoteTopic(t *testing.T) {
	t.Parallel()
	source, destination := within(t)
	destination.StartSync(t, "dr", "orders")
	destination.AwaitSync(t, "dr", "orders")
	hold := holdLeader(t, source)
	hold(true)
	released := source.Release(t, "dr")
	back := destination.AwaitTopic(t, "dr", "orders", "registered again and armed but for one partition", func(now dc.Described) bool {
		return now.ReleaseNumber == released.Number && now.Phase == "ARMING" && now.ArmedPartitions == 2
	})
	failed := failures(t, destination, 0, "PROPAGATING")
	dc.Eventually(t, "the stale partition goes on failing", func() (string, bool) {
		n := failures(t, destination, 0, "PROPAGATING")
		return fmt.Sprint(n), n > failed+2
	})
	source.MustProduce(t, "orders", 1, "the others gate")
	source.MustProduce(t, "orders", 2, "the others gate")
	now := destination.AwaitTopic(t, "dr", "orders", "described", func(dc.Described) bool { return true })
	if now.Phase != "ARMING" || now.RegistrationEpoch != back.RegistrationEpoch || now.RetryAttempt != back.RetryAttempt {
		t.Errorf("one stale leader demoted the topic: %s, it was %s", dc.Sight(now), dc.Sight(back))
	}
	hold(false)
	after := destination.AwaitSync(t, "dr", "orders")
	if after.RegistrationEpoch != back.RegistrationEpoch {
		t.Errorf("it took another registration: %s", dc.Sight(after))
	}
	source.MustProduce(t, "orders", 0, "gated")
	source.SameLogAs(t, destination, "orders", 3)
}

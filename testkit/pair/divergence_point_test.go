package pair

import (
	"testing"

	"lockstep/clusterd/process"
)

var eagerCompaction = []string{"--set", "log.cleaner.backoff.ms=100", "--set", "segment.bytes=14", "--set", "min.cleanable.dirty.ratio=0"}

func TestAcceptSourceCutsAtTheDivergencePoint(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	east.writeOrders(t, -1, "1", "2", "3", "4", "5")
	backup := east.backUp(t)
	east.writeOrders(t, -1, "lost 1", "lost 2", "lost 3")
	west.Kill()
	east.restore(t, backup)
	east.writeOrders(t, 1, "6", "7", "8", "9")
	west.restart(t)
	west.awaitTopic(t, "dr", "orders", "DIVERGED", func(d described) bool { return d.Phase == "DIVERGED" })
	west.runMirrors(t, 0, "--recover --accept-source --mirror dr --topics orders")
	west.awaitSync(t, "dr", "orders")
	east.sameLogAs(t, west, "orders", 1)
	west.expectQuarantine(t, "5-7")
}

// uncleanPair mirrors a topic with two replicas at each site that allows and follows unclean elections.
func uncleanPair(t *testing.T, policy string) (east, west *datacenter) {
	t.Helper()
	east = start(t, process.Spec{Cluster: "east", Brokers: 2, Args: eagerCompaction})
	west = start(t, process.Spec{Cluster: "west", Brokers: 2, Args: append([]string{"--set", "min.insync.replicas=1"}, eagerCompaction...)})
	east.create(t, "orders", 1, 2, map[string]string{
		"cleanup.policy": policy, "min.insync.replicas": "1", "unclean.leader.election.enable": "true", "mirror.support.unclean.leader.election": "true",
	})
	west.createMirror(t, "dr", east, "mirror.support.unclean.leader.election", "true")
	west.runMirrors(t, 0, "--start --mirror dr --topics orders --wait")
	return east, west
}

// loseInUncleanElection runs write while broker 2 is down, and then makes broker 2 the leader.
func (d *datacenter) loseInUncleanElection(t *testing.T, write func()) {
	t.Helper()
	d.stopBroker(t, 2)
	write()
	d.stopBroker(t, 1)
	d.startBroker(t, 2)
	d.startBroker(t, 1)
}

func TestUncleanElectionOnACompactedTopicQuarantinesOnlyTheTail(t *testing.T) {
	t.Parallel()
	east, west := uncleanPair(t, "compact")
	east.put(t, "orders", "a=1", "b=1", "c=1")
	east.loseInUncleanElection(t, func() {
		west.becomes(t, "orders", east.put(t, "orders", "a=lost", "d=lost"), "1:b 2:c 3:a 4:d")
	})
	west.becomes(t, "orders", east.put(t, "orders", "e=1", "f=1", "g=1"), "0:a 1:b 2:c 3:e 4:f 5:g")
	west.expectQuarantine(t, "3-4")
}

func TestFailbackAfterUncleanElectionsAtBothSites(t *testing.T) {
	t.Parallel()
	east, west := uncleanPair(t, "delete")
	east.writeOrders(t, -1, "1", "2")
	east.loseInUncleanElection(t, func() {
		east.writeOrders(t, -1, "lost by east, kept by west")
		east.sameLogAs(t, west, "orders", 1)
		west.runMirrors(t, 0, "--failover --mirror dr --wait")
	})
	east.writeOrders(t, -1, "tail 1", "tail 2")
	west.alterSetting(t, "orders", "unclean.leader.election.enable", "true", nil)
	west.loseInUncleanElection(t, func() { west.writeOrders(t, -1, "lost by west") })
	west.writeOrders(t, -1, "3")
	west.runMirrors(t, 0, "--failback --mirror dr --accept-source")
	east.sameLogAs(t, west, "orders", 1)
	east.expectQuarantine(t, "2-3")
}

func TestFailbackDoesNotResurrectDeletedKeys(t *testing.T) {
	t.Parallel()
	east, west := start(t, singleBroker("east")), start(t, process.Spec{Cluster: "west", Brokers: 1, Args: eagerCompaction})
	east.create(t, "orders", 1, 1, map[string]string{"cleanup.policy": "compact", "delete.retention.ms": "200", "segment.bytes": "14", "min.cleanable.dirty.ratio": "0"})
	west.protect(t, "dr", east, "orders")
	east.put(t, "orders", "deleted=1", "kept=1")
	east.Kill()
	west.runMirrors(t, 0, "--failover --mirror dr --wait")
	west.runMirrors(t, 0, "--confirm-settings --mirror dr") // resumes compaction
	last := west.put(t, "orders", "deleted", "end=1")
	west.becomes(t, "orders", last, "1:kept 4:end")
	east.restart(t)
	west.runMirrors(t, 0, "--failback --mirror dr")
	if got := offsets(east.table(t, "orders", last)); got != "1:kept 4:end" {
		t.Errorf("east has %s", got)
	}
}

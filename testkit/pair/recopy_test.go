package pair

import (
	"strings"
	"testing"

	"lockstep/clusterd/process"
	site "lockstep/testkit/datacenter"
)

var eagerCleanup = strings.Fields("--set log.retention.check.interval.ms=100 --set log.cleaner.backoff.ms=100 --set segment.bytes=14 --set min.cleanable.dirty.ratio=0")

// inBothModes runs a test with a site that is one process, and with one of three nodes.
func inBothModes(t *testing.T, s process.Spec, test func(*testing.T, *datacenter)) {
	t.Run("single process", func(t *testing.T) {
		t.Parallel()
		test(t, start(t, s))
	})
	t.Run("multi-node", func(t *testing.T) {
		t.Parallel()
		s := s
		s.Brokers = 3
		test(t, startNodes(t, s, site.NodeOptions{}))
	})
}

func TestFailbackCopiesAgainWhatTheOldSourceRemoved(t *testing.T) {
	t.Parallel()
	inBothModes(t, process.Spec{Cluster: "east", Args: eagerCleanup}, func(t *testing.T, east *datacenter) {
		west := start(t, process.Spec{Cluster: "west", Brokers: 1, Args: eagerCleanup})
		topics := []string{"expired", "deleted", "compacted"}
		for _, topic := range topics {
			east.createTopic(t, topic, 1)
		}
		west.protect(t, "dr", east, ".*ed")
		for _, topic := range topics {
			east.put(t, topic, "a=1", "a=2", "b=1", "end=1")
		}
		failOverWithTail(t, east, west, func() {
			east.alterSetting(t, "expired", "retention.ms", "1", nil)
			east.alterSetting(t, "compacted", "cleanup.policy", "compact", nil)
			east.awaitFirstOffset(t, "expired", 4)
			east.becomes(t, "compacted", 3, "1:a 2:b 3:end")
			east.mustDeleteRecords(t, "deleted", 2)
		})
		west.alterSetting(t, "expired", "retention.ms", "-1", nil)
		want := map[string]string{}
		for _, topic := range topics {
			want[topic] = west.table(t, topic, west.put(t, topic, "at=west"))
		}
		east.restart(t)

		west.runMirrors(t, 0, "--failback --mirror dr", "Failback complete")
		east.Kill()
		east.restart(t)
		east.awaitRetentionPass(t)
		for _, topic := range topics {
			for _, d := range []*datacenter{east, west} {
				if got := d.table(t, topic, 5); got != want[topic] {
					t.Errorf("%s at %s has %s\nwant %s", topic, d.Cluster, got, want[topic])
				}
			}
		}
	})
}

func TestFailbackKeepsALogThatBothSitesCompact(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, process.Spec{Cluster: "east", Brokers: 1, Args: eagerCleanup}, singleBroker("west"), 1)
	east.alterSetting(t, "orders", "cleanup.policy", "compact", nil)
	east.becomes(t, "orders", east.put(t, "orders", "a=1", "a=2", "end=1"), "1:a 2:end")
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")
	west.runMirrors(t, 0, "--failback --mirror dr --json", `"copiedFrom": 3`)
}

func TestThirdSiteCopiesAgainWhatTheOldSourceRemoved(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	north := start(t, singleBroker("north"))
	north.createMirror(t, "from-east", east)
	north.runMirrors(t, 0, "--start --mirror from-east --topics orders --wait")
	east.writeOrders(t, -1, "1", "2", "3")
	north.sameLogAs(t, east, "orders", 1)
	east.Kill()
	west.runMirrors(t, 0, "--failover --mirror dr --wait")
	west.Kill() // east does not learn of the failover
	east.restart(t)
	east.mustDeleteRecords(t, "orders", 2)
	north.awaitFirstOffset(t, "orders", 2)
	west.restart(t)

	north.runMirrors(t, 0, "--stop --mirror from-east --topics orders --wait")
	north.protect(t, "from-west", west, "orders")
	north.awaitFirstOffset(t, "orders", 0)
	north.sameLogAs(t, west, "orders", 1)
}

func TestMirrorOfARestoredSourceCopiesItsHeadAgain(t *testing.T) {
	t.Parallel()
	east, west := start(t, singleBroker("east")), start(t, process.Spec{Cluster: "west", Brokers: 2})
	east.createTopic(t, "orders", 1)
	east.createTopic(t, "idle", 1)
	west.protect(t, "dr", east, ".*")
	east.put(t, "orders", "a=1", "a=2", "a=3")
	east.put(t, "idle", "a=1", "a=2", "a=3")
	backup := east.backUp(t)
	east.put(t, "orders", "lost=1")
	for _, topic := range []string{"orders", "idle"} {
		eventually(t, "records are deleted", func() (string, bool) {
			_, code := east.deleteRecords(t, topic, 2)
			return code.String(), code == 0
		})
		west.awaitFirstOffset(t, topic, 2)
	}
	east.restore(t, backup)
	west.awaitTopic(t, "dr", "orders", "DIVERGED", func(d described) bool { return d.Phase == "DIVERGED" })
	compare := []string{"audit", "compare", "--data-dir", east.Dir, "--data-dir", west.Dir}
	wantExit(t, 2, compare, "DIVERGED", "MISSING", "2 removed at west only")

	west.runMirrors(t, 0, "--recover --accept-source --mirror dr --topics orders")
	west.runMirrors(t, 0, "--stop --mirror dr --topics idle --wait")
	west.runMirrors(t, 0, "--start --mirror dr --topics idle --sync --wait")
	for _, topic := range []string{"orders", "idle"} {
		west.awaitSync(t, "dr", topic)
		west.awaitFirstOffset(t, topic, 0)
		west.sameLogAs(t, east, topic, 1)
	}
	wantExit(t, 0, compare, "OK")
}

func TestSitesThatCopyEachOtherKeepTheirLogsAndEpochs(t *testing.T) { // C11
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	east.writeOrders(t, -1, "at east")
	backup := west.backUp(t)
	west.awaitSync(t, "dr", "orders")
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")
	west.runMirrors(t, 0, "--pair", "west takes the writes")
	west.restore(t, backup)

	west.awaitMirrors(t, "--describe", "each site copies this topic from the other")
	west.awaitStatus(t, `"code": "copied-both-ways"`)
	for _, s := range []*datacenter{east, west} {
		if epoch := s.Partition(t, "orders", 0).Epoch; epoch > 1200 {
			t.Errorf("%s has raised its leader epoch to %d after one takeover", s.Cluster, epoch)
		}
	}
	west.pairAgain(t, east, 0, "--writer east", "east takes the writes")
	east.writeOrders(t, -1, "at east again")
	west.sameLogAs(t, east, "orders", 1)
}

func TestDivergedTopicDoesNotFollowItsOwnCopy(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	east.writeOrders(t, -1, "at east")
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")
	west.runMirrors(t, 0, "--pair", "west takes the writes")
	asCopy := east.backUp(t)
	east.awaitSync(t, "dr", "orders")
	east.runMirrors(t, 0, "--switchover --mirror dr --wait")
	east.runMirrors(t, 0, "--pair", "east takes the writes")
	asWriter := east.backUp(t)
	east.writeOrders(t, -1, "only at west")
	east.restore(t, asWriter)
	west.awaitTopic(t, "dr", "orders", "DIVERGED", func(d described) bool { return d.Phase == "DIVERGED" })

	east.restore(t, asCopy)
	west.runMirrors(t, 1, "--recover --accept-source --mirror dr --topics orders", "neither takes its writes")
}

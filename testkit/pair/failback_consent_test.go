package pair

import (
	"context"
	"errors"
	"strings"
	"testing"

	"lockstep/protocol/admin"
)

// failBack runs --failback for mirror dr, checks its exit code, and returns its output unwrapped.
func (d *datacenter) failBack(t *testing.T, exit int, args ...string) string {
	t.Helper()
	return wantExit(t, exit, d.mirrors(append([]string{"--failback", "--mirror", "dr"}, args...)...))
}

// failOverInStep2 leaves east writable after a failover of dr-failback, and west back with acknowledged records
// that east lacks. West has offsets 0 to 6: one record from east, the marker of its failover, and five of its own.
func failOverInStep2(t *testing.T, east, west *datacenter) {
	t.Helper()
	east.createTopic(t, "orders", 1)
	west.protect(t, "dr", east, "orders")
	east.writeOrders(t, -1, "shared")
	east.Kill()
	west.runMirrors(t, 0, "--failover --mirror dr --wait")
	west.writeOrders(t, -1, "west 1", "west 2", "west 3", "west 4", "west 5")
	east.restart(t)
	killWestInStep2(t, east, west)
	east.writeOrders(t, -1, "east again")
	west.restart(t)
}

// killWestInStep2 starts a failback that cannot catch up, kills west, and fails over to east.
func killWestInStep2(t *testing.T, east, west *datacenter) {
	t.Helper()
	ctx, interrupt := context.WithTimeout(t.Context(), patience)
	defer interrupt()
	_, err := admin.Failback{
		Source: east.admin, Destination: west.admin, Mirror: "dr",
		ReverseConfig: map[string]string{"bootstrap.servers": strings.Join(west.Bootstrap(), ","), "replication.throttled.rate": "1", "fetch.max.bytes": "1"},
		Progress: func(step admin.FailbackStep, _ string) {
			if step == admin.FailbackCatchUp {
				interrupt()
			}
		},
	}.Run(ctx)
	if !errors.Is(err, context.Canceled) {
		t.Fatalf("the failback ended with %v before step 2", err)
	}
	west.Kill()
	east.runMirrors(t, 0, "--failover --mirror dr-failback --wait")
}

func TestResumedFailbackAsksAboutRecordsThatOnlyTheOldSourceRemoved(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	for value := range strings.FieldsSeq("0 1 2 3 4 5") {
		east.writeOrders(t, -1, value)
	}
	failOverWithTail(t, east, west, func() { east.mustDeleteRecords(t, "orders", 4) })
	east.restart(t)
	killWestInStep2(t, east, west)
	west.restart(t)
	wantText(t, west.failBack(t, 1), "only cluster west has its last acknowledged records")
	west.wantRecords(t, "orders", "0")
}

func TestResumedFailbackAsksBeforeCuttingTheDestination(t *testing.T) {
	t.Parallel()
	inBothModes(t, singleBroker("west"), func(t *testing.T, west *datacenter) {
		east := start(t, singleBroker("east"))
		failOverInStep2(t, east, west)
		west.appendRecords(t, "orders", 1) // it is still the writer for clients that have not moved

		wantText(t, west.failBack(t, 1), "only cluster west has its last acknowledged records", "to 7)", "--accept-source")
		west.onMirror(t, 1, "they include records that were acknowledged", "--start", "--topics", "orders") // as an older clusterctl would
		west.wantRecords(t, "orders", "west 5")
		out := west.failBack(t, 0, "--accept-source")
		wantText(t, out, "Quarantining at west: topic orders", "they include acknowledged records", "QUARANTINED AT west", "-7 ", "data directories of west")
		west.sameLogAs(t, east, "orders", 1)
	})
}

func TestResumedFailbackCanKeepTheRecordsOfTheDestination(t *testing.T) {
	t.Parallel()
	east, west := start(t, singleBroker("east")), start(t, singleBroker("west"))
	failOverInStep2(t, east, west)
	const remedy = "--start --mirror dr-failback --topics orders --accept-source"
	wantText(t, west.failBack(t, 1), remedy)
	east.runMirrors(t, 0, "--alter --mirror dr-failback --delete-config replication.throttled.rate")
	east.runMirrors(t, 0, remedy, "they include records that were acknowledged")
	wantText(t, west.failBack(t, 0), "Failback complete")
	west.expectQuarantine(t)
	east.wantRecords(t, "orders", "west 5")
}

func TestFailbackDoesNotTrustARestoredDestination(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	east.writeOrders(t, -1, "in the backup")
	backup := west.backUp(t)
	east.writeOrders(t, -1, "after the backup")
	mustStop(t, east)
	west.restore(t, backup)
	west.runMirrors(t, 0, "--failover --mirror dr --wait")
	east.restart(t)

	wantText(t, west.failBack(t, 1), "only cluster east has its last acknowledged records (1 offset(s): partition 0 offsets 1 to 1)")
	east.runMirrors(t, 1, "--start --mirror dr-failback --topics orders", "were acknowledged")
	east.expectQuarantine(t)
}

func TestThirdSiteAsksBeforeCuttingWhatTheWinnerLacks(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	north := start(t, singleBroker("north"))
	north.protect(t, "from-east", east, "orders")
	failOverWithTail(t, east, west, func() {
		east.release(t, "dr") // west never hears of it
		east.writeOrders(t, -1, "1", "2")
		north.awaitTopic(t, "from-east", "orders", "told of the acknowledgements", func(d described) bool { return d.Partitions[0].SourceOffset == 2 })
	})
	north.runMirrors(t, 0, "--stop --mirror from-east --topics orders --wait")
	north.createMirror(t, "from-west", west)
	north.runMirrors(t, 1, "--start --mirror from-west --topics orders", "offsets 0 to 1", "were acknowledged", "--accept-source")
	north.expectQuarantine(t)
}

func TestFailbackAsksWhenTheDestinationHasLostItsWrites(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	backup := west.backUp(t)
	west.awaitSync(t, "dr", "orders")
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")
	west.writeOrders(t, -1, "lost with west")
	west.restore(t, backup)

	wantText(t, west.failBack(t, 2), "no longer has what was written", "--accept-source")
	if standing := east.asSource(t, "orders").Standing; standing != "SUPERSEDED" {
		t.Fatalf("east is %s without consent", standing)
	}
	wantText(t, west.failBack(t, 0, "--accept-source"), "reuses those offsets", "Failback complete")
	east.writeOrders(t, -1, "at east")
	west.sameLogAs(t, east, "orders", 1)
}

func TestFailbackAsksWhenTwoSitesTookOver(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	north := start(t, singleBroker("north"))
	north.protect(t, "dr2", east, "orders")
	north.runMirrors(t, 0, "--switchover --mirror dr2 --wait")
	north.writeOrders(t, -1, "only at north")
	west.runMirrors(t, 0, "--failover --mirror dr --wait")

	wantText(t, west.failBack(t, 2), "cluster north has also taken it over")
	if successor := east.asSource(t, "orders").SuccessorCluster; successor != "north" {
		t.Fatalf("east names %q as its successor", successor)
	}
	wantText(t, west.failBack(t, 0, "--topics", "orders"), "mirror dr2: cluster east stops waiting for it", "Failback complete")
}

func TestFailbackAsksAboutASecondWriterAfterARestart(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	north := start(t, singleBroker("north"))
	north.protect(t, "dr2", east, "orders")
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")
	north.runMirrors(t, 0, "--failover --mirror dr2 --force --wait")
	north.writeOrders(t, -1, "only at north")
	eventually(t, "east hears of the second failover", func() (string, bool) {
		topic := east.asSource(t, "orders")
		return topic.Standing, topic.IgnoredClaims > 0
	})
	north.Kill()
	east.Kill()
	east.restart(t)

	wantText(t, west.failBack(t, 2), "has also taken it over")
	wantText(t, west.failBack(t, 0, "--topics", "orders"), "Failback complete")
}

func TestThirdSiteReturnsAfterAFailback(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	north := start(t, singleBroker("north"))
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")
	north.protect(t, "from-west", west, "orders")
	west.failBack(t, 0)
	east.writeOrders(t, -1, "through west")
	north.sameLogAs(t, east, "orders", 1)

	north.runMirrors(t, 0, "--stop --mirror from-west --topics orders --wait")
	north.createMirror(t, "from-east", east)
	north.runMirrors(t, 1, "--start --mirror from-east --topics orders --sync", "came from cluster west", "--accept-source")
	north.runMirrors(t, 0, "--start --mirror from-east --topics orders --sync --wait --accept-source")
	north.sameLogAs(t, east, "orders", 1)
}

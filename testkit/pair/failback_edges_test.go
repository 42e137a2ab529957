package pair

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFailbackAsksBeforeRemovingAcknowledgedRecords(t *testing.T) {
	t.Parallel()
	east, west := patternPair(t, "orders.*", "orders", "orders-clash", "orders-deleted")
	west.onMirror(t, 0, "", "--pause", "--topics", "orders", "--wait")
	east.mustProduce(t, "orders", 0, "only at east")
	east.Kill()
	west.onMirror(t, 0, "", "--failover", "--wait")
	west.deleteTopic(t, "orders-deleted")
	west.deleteTopic(t, "orders-clash")
	west.createTopic(t, "orders-clash", 1)
	east.restart(t)

	west.onMirror(t, 1, "only cluster dc1 has its last acknowledged records (1 ", "--failback")
	east.expectQuarantine(t)
	west.runMirrors(t, 2, "--failback --mirror dr --accept-source", "Skipped topic orders-clash", "orders-deleted")
	if standing := west.asSource(t, "orders").Standing; standing != "MIRROR" {
		t.Errorf("the read-only site shows %s", standing)
	}
	west.Kill()
	east.createTopic(t, "orders-new", 1)
	east.wantClosed(t, "orders-new")

	out, code := clusterctl(t, "journal", "quarantine", "--data-dir", east.Dir, "--records")
	if code != 0 || strings.Count(out, `"value":"only at east"`) != 1 || !strings.Contains(out, `"topic":"orders"`) {
		t.Errorf("quarantined records: exit %d:\n%s", code, out)
	}
}

func TestFailbackLiftsThePartialStopOfAPattern(t *testing.T) {
	t.Parallel()
	east, west := patternPair(t, ".*", "orders")
	west.onMirror(t, 0, "", "--switchover", "--topics", "orders.*", "--wait")
	west.onMirror(t, 0, "Failback complete", "--failback")
	west.Kill()
	east.createTopic(t, "orders-new", 1)
	east.wantClosed(t, "orders-new")
}

func TestFailbackRefillsASourceThatLostItsDisks(t *testing.T) {
	t.Parallel()
	east, west := patternPair(t, "orders.*", "orders")
	east.mustProduce(t, "orders", 0, "before the loss")
	east.Kill()
	west.onMirror(t, 0, "", "--failover", "--wait")
	west.mustProduce(t, "orders", 0, "after the loss")
	noError(t, os.RemoveAll(filepath.Join(east.Dir, "broker-1")))
	east.restart(t)
	west.onMirror(t, 0, "Failback complete", "--failback")
	east.mustProduce(t, "orders", 0, "home")
	east.wantRecords(t, "orders", "before the loss", "after the loss")
	west.sameLogAs(t, east, "orders", 1)
}

func TestFailbackNamesEveryTopicThatWouldLoseRecords(t *testing.T) {
	t.Parallel()
	east, west := patternPair(t, ".*", "paused", "released")
	west.onMirror(t, 0, "", "--pause", "--topics", "paused", "--wait")
	west.Kill()
	east.release(t, "dr")
	east.mustProduce(t, "paused", 0, "only at east")
	east.mustProduce(t, "released", 0, "only at east")
	east.Kill()
	west.restart(t)
	west.onMirror(t, 0, "", "--failover", "--wait")
	east.restart(t)
	west.runMirrors(t, 1, "--failback --mirror dr", `"paused" was not SYNC`, `"released" was not SYNC`)
}

func TestFailbackDoesNotWaitForAHighWatermarkThatCannotMove(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	north := start(t, singleBroker("north"))
	north.createMirror(t, "async", east)
	north.runMirrors(t, 0, "--start --mirror async --topics orders --wait")
	west.Kill() // its gate holds the high watermark of east from now on
	east.writeOrders(t, 1, "only at east")
	east.Kill()
	north.runMirrors(t, 0, "--failover --mirror async --wait")
	east.restart(t)
	north.runMirrors(t, 1, "--failback --mirror async --timeout 30s", "may have been acknowledged (1 offset(s)", "--accept-source")
}

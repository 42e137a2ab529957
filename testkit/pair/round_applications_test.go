package pair

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	site "lockstep/testkit/datacenter"
)

// Incident: https://github.com/EnterpriseDB/repmgr/issues/520
func TestRoundThirdSiteFollowsThroughTwoMoves(t *testing.T) {
	east, west := roundPair(t, true)
	north := roundThirdSite(t)
	north.createMirror(t, "far", east.datacenter)
	north.runMirrors(t, 0, "--start --mirror far --topics orders.* --wait")
	north.awaitCommitted(t, "orders", "first")
	roundLose(t, true, east, west)
	west.writeOrders(t, -1, "at west")
	west.createTopic(t, "orders-new", 1)
	west.roundWrite(t, "orders-new", "new")
	east.restart(t)
	roundHealed(t, west, east)
	roundSwitch(t, true, west, east)
	east.writeOrders(t, -1, "at east again")
	roundWait(t, "north has caught up", func() (string, bool) {
		return "", north.consume(t, "orders", 0).has("at east again") && slices.Contains(north.topicNames(t), "orders-new")
	}, loginSite{datacenter: north})
	north.sameLogAs(t, east.datacenter, "orders", 1)
	north.sameLogAs(t, east.datacenter, "orders-new", 1)
}

// Incident: https://github.com/red-hat-storage/cephci/pull/2452
func TestRoundNewSiteReplacesALostOne(t *testing.T) {
	const suspended = "etention and compaction are suspended"
	east, west := roundPair(t, false)
	east.allowWriters(t, "User:revoked", "User:shop")
	east.alterQuota(t, false)
	east.commitOffset(t, "billing", "orders", 1)
	west.roundAwaitAccess(t, "User:revoked User:shop producer_byte_rate=4321")
	west.awaitGroupOffset(t, "billing", "orders", 1)
	roundLose(t, false, east, west)
	west.writeOrders(t, -1, "at west")
	north := startLoginSite(t, "north", slices.Concat(exportsUsers, withServiceListener(site.Ports(t, 1)))...)
	out, code := north.cli(t, "--pair", "--source-server", west.Bootstrap()[0], "--topics", "orders.*", "--timeout", "30s")
	if t.Log(code, out); code != 0 {
		wantText(t, unwrapped(out), "delete")
		west.awaitStatus(t, suspended)
		t.Log(west.mustCLI(t, "--delete", "--mirror", "dr"))
		north.pairWith(t, west.datacenter, 0, "--timeout", "30s")
	}
	atWest, _ := clusterctl(t, "status", "--http", west.HTTP)
	north.roundAwaitAccess(t, "User:revoked User:shop producer_byte_rate=4321")
	north.runMirrors(t, 0, "--switchover --mirror dr --wait")
	north.pairAgain(t, west.datacenter, 0, "")
	if atNorth, _ := clusterctl(t, "status", "--http", north.HTTP); strings.Contains(atNorth, suspended) {
		if !strings.Contains(atWest, suspended) {
			t.Errorf("north inherited suspended cleanup, of which west had said nothing:\n%s", atWest)
		}
		north.runMirrors(t, 0, "--confirm-settings --mirror dr")
	}
	roundHealed(t, north, west)
	north.revokeWriters(t, "User:revoked")
	north.alterQuota(t, true)
	west.roundAwaitAccess(t, "User:shop")
	north.roundHas(t, "orders", "first", "at west")
	north.wantGroupOffset(t, "billing", "orders", 1)
}

// Incident: https://github.com/openark/orchestrator/issues/854
func TestRoundRestoredFormerWriterServesNoApplication(t *testing.T) {
	roundBothKinds(t, func(t *testing.T, witness bool) {
		east, west := roundPair(t, witness)
		backup := east.backUp(t)
		roundHealed(t, east, west)
		app := newApplication(t, east.datacenter, west.datacenter)
		app.send(t)()
		roundSwitch(t, witness, east, west)
		app.send(t)()
		before := strings.Count(east.Log(), "service listener opened")
		east.restore(t, backup)
		wait := app.send(t)
		roundRejoin(t, witness, west, east)
		wait()
		if strings.Count(east.Log(), "service listener opened") > before {
			t.Errorf("the restored site opened its service listener:\n%s", east.Log())
		}
		roundSwitch(t, witness, west, east)
		app.send(t)()
		east.roundHas(t, "orders", "first", "record 1", "record 2", "record 3", "record 4")
	})
}

// Incident: https://github.com/apache/kafka/pull/23204
// The backup has the transaction open, and its timeout passes at the restored site.
func TestRoundCommittedTransactionIsNotAbortedByARestore(t *testing.T) {
	east, west := roundPair(t, true)
	east.createTopic(t, "orders-b", 1)
	client := east.eagerClient(t, kgo.TransactionalID("shop"), kgo.TransactionTimeout(6*time.Second))
	want := write(t, client, "committed", "orders", "orders-b")
	began := time.Now()
	backup := east.backUp(t)
	end(t, client, true)
	for time.Since(began) < 6*time.Second {
		roundAge(t, west)
	}
	east.restore(t, backup)
	roundServes(t, west, east)
	roundHealed(t, west, east)
	roundSwitch(t, true, west, east)
	next := east.transactional(t, "shop")
	want = append(want, write(t, next, "later", "orders", "orders-b")...)
	end(t, next, true)
	want = slices.Sorted(slices.Values(append(want, "first")))
	if got := east.stable(t, "orders", "orders-b"); !slices.Equal(got, want) {
		t.Errorf("east has %q, want %q", got, want)
	}
}

// Incident: https://github.com/databricks/iceberg-kafka-connect/issues/200
func TestRoundCopierIsExactOverTwoFailoversAndARestore(t *testing.T) {
	east, west := roundPair(t, true)
	east.deleteTopic(t, "orders")
	east.createTopic(t, "orders", 3)
	east.createTopic(t, "copies", 3)
	west.pairAgain(t, east.datacenter, 0, "--topics copies")
	east.copyOrders(t, numbered("a", 6)).Close()
	backup := east.backUp(t)
	roundHealed(t, east, west)
	east.copyOrders(t, numbered("b", 6))
	roundLose(t, true, east, west)
	app := west.copyOrders(t, numbered("c", 6))
	east.restore(t, backup)
	roundHealed(t, west, east)
	spread(t, west.manualClient(t), "orders", numbered("d", 6))
	app.copyUntil(t, numbered("d", 6))
	roundLose(t, true, west, east)
	last := east.startCopier(t, "")
	last.copyUntil(t, numbered("d", 6))
	noError(t, last.commit(soon(t)))
	east.wantCommitted(t, "copies", slices.Concat(numbered("a", 6), numbered("b", 6), numbered("c", 6), numbered("d", 6)))
}

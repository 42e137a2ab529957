package pair

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// Incident: https://github.com/patroni/patroni/issues/2320
func TestRoundStandbyRestoredFromBeforeAPattern(t *testing.T) {
	restored := func(t *testing.T, witness bool) (east, west loginSite) {
		east, west = roundPair(t, witness)
		backup := west.backUp(t)
		east.createTopic(t, "payments", 1)
		west.pairAgain(t, east.datacenter, 0, "--topics payments.*")
		east.roundWrite(t, "payments", "paid")
		roundAge(t, west)
		west.restore(t, backup)
		west.awaitSync(t, "dr", "orders")
		return east, west
	}
	t.Run("no command", func(t *testing.T) {
		east, west := restored(t, true)
		for range 3 {
			roundAge(t, west)
		}
		roundShow(t, east, west)
		a, err := west.admin.AutomaticFailover(t.Context())
		noError(t, err)
		if a.Ready && !slices.Contains(west.topicNames(t), "payments") {
			t.Error("west is ready, but lacks payments")
			t.Log("a write to payments at east:", east.produce(t, "payments", 0, acksAll(9*time.Second, "blocked")))
		}
		if a.Ready {
			roundLose(t, true, east, west)
			if !slices.Contains(west.topicNames(t), "payments") {
				t.Fatal("west took over by itself without payments, which had an acknowledged record")
			}
			west.roundHas(t, "payments", "paid")
		}
	})
	roundBothKinds(t, func(t *testing.T, witness bool) {
		east, west := restored(t, witness)
		roundAge(t, west)
		roundShow(t, east, west)
		t.Log(west.mustCLI(t, "--pair", "--timeout", "30s"))
		roundHealed(t, east, west)
		east.createTopic(t, "payments-late", 1)
		east.roundWrite(t, "payments-late", "paid later")
		roundAge(t, west)
		roundShow(t, east, west)
		roundLose(t, witness, east, west)
		west.roundHas(t, "payments", "paid")
		west.roundHas(t, "payments-late", "paid later")
	})
}

// Incident: https://github.com/CrunchyData/crunchy-containers/pull/1152
func TestRoundStandbyRestoredFromAPause(t *testing.T) {
	roundBothKinds(t, func(t *testing.T, witness bool) {
		east, west := roundPair(t, witness)
		west.runMirrors(t, 0, "--pause --mirror dr --wait")
		backup := west.backUp(t)
		west.runMirrors(t, 0, "--resume --mirror dr --wait")
		east.writeOrders(t, -1, "second")
		roundAge(t, west)
		west.restore(t, backup)
		if witness {
			east.writeOrders(t, -1, "third")
		}
		west.runMirrors(t, 0, "--resume --mirror dr --wait --timeout 30s")
		if !witness {
			east.writeOrders(t, -1, "third")
		}
		roundHealed(t, east, west)
		roundLose(t, witness, east, west)
		west.roundHas(t, "orders", "first", "second", "third")
	})
}

// Incident: https://github.com/patroni/patroni/issues/1949
func TestRoundEndedSuspensionDoesNotReturnWithABackup(t *testing.T) {
	east, west := roundPair(t, true)
	west.runMirrors(t, 0, "--suspend-failover 1h")
	backup := east.backUp(t)
	west.runMirrors(t, 0, "--resume-failover")
	roundHealed(t, east, west)
	east.writeOrders(t, -1, "second")
	roundAge(t, west)
	east.restore(t, backup)
	roundServes(t, west, east)
	roundHealed(t, west, east)
	roundLose(t, true, west, east)
	east.roundHas(t, "orders", "first", "second")
}

// Incident: https://github.com/canonical/mongodb-operator/issues/444
func TestRoundRestoredStandbyIsReadyOnlyWithNewAccess(t *testing.T) {
	east, west := roundPair(t, true)
	east.setPassword(t, "shop", "old-password")
	east.allowWriters(t, "User:revoked", "User:shop")
	east.alterQuota(t, false)
	east.commitOffset(t, "gone", "orders", 1)
	west.awaitGroupOffset(t, "gone", "orders", 1)
	backup := west.backUp(t)
	roundHealed(t, east, west)
	east.setPassword(t, "shop", "new-password")
	east.revokeWriters(t, "User:revoked")
	east.alterQuota(t, true)
	_, err := east.kadm().DeleteGroup(t.Context(), "gone")
	noError(t, err)
	roundAge(t, west)
	west.restore(t, backup)
	roundHealed(t, east, west)
	roundLose(t, true, east, west)
	west.roundAwaitAccess(t, "User:shop")
	west.awaitPassword(t, "new-password")
	west.wantGroupOffset(t, "gone", "orders", -1)
}

// Incident: https://github.com/streamnative/kop/issues/530
func TestRoundWriterRestoredFromBeforeARecreation(t *testing.T) {
	east, west := roundPair(t, true)
	east.createTopic(t, "orders-x", 1)
	east.roundWrite(t, "orders-x", numbered("old", 4)...)
	east.commitOffset(t, "billing", "orders-x", 4)
	backup := east.backUp(t)
	roundHealed(t, east, west)
	east.recreate(t, "orders-x")
	east.roundWrite(t, "orders-x", numbered("new", 6)...)
	roundAge(t, west)
	east.restore(t, backup)
	roundServes(t, west, east)
	roundHealed(t, west, east)
	west.wantGroupOffset(t, "billing", "orders-x", -1)
	roundSwitch(t, true, west, east)
	east.roundHas(t, "orders-x", numbered("new", 6)...)
	east.wantGroupOffset(t, "billing", "orders-x", -1)
}

// Incident: https://github.com/devpi/devpi/issues/1073
// Only metadata has changed since the backup, so the logs cannot show the restore.
func TestRoundRestoredWriterUndoesNoAdminChange(t *testing.T) {
	east, west := roundPair(t, true)
	east.allowWriters(t, "User:revoked")
	east.alterSetting(t, "orders", "retention.ms", "3600000", nil)
	backup := east.backUp(t)
	roundHealed(t, east, west)
	east.revokeWriters(t, "User:revoked")
	east.allowWriters(t, "User:new")
	east.alterQuota(t, false)
	east.alterSetting(t, "orders", "retention.ms", "-1", nil)
	east.commitOffset(t, "billing", "orders", 1)
	roundAge(t, west)
	east.restore(t, backup)
	var writer, standby loginSite
	roundWait(t, "the pair is ready again", func() (string, bool) {
		a, err := east.admin.AutomaticFailover(t.Context())
		if writer, standby = east, west; a.Source == "west" {
			writer, standby = west, east
		}
		return a.Reason, err == nil && a.Ready
	}, east, west)
	roundHealed(t, writer, standby)
	writer.writeOrders(t, -1, "second")
	t.Logf("%s takes the writes", writer.Cluster)
	if got := writer.roundAccess(t); got != "User:new producer_byte_rate=4321" {
		t.Errorf("the writer has the ACLs and quotas %q", got)
	}
	if got := roundSetting(t, writer, "retention.ms"); got != "-1" {
		t.Errorf("retention.ms is %s again", got)
	}
	roundAge(t, standby)
	if got := standby.roundAccess(t); got != "User:new producer_byte_rate=4321" {
		t.Errorf("the standby has the ACLs and quotas %q", got)
	}
	if got := roundSetting(t, standby, "retention.ms"); got != "-1" {
		t.Errorf("retention.ms is %s again at the standby", got)
	}
	standby.wantGroupOffset(t, "billing", "orders", 1)
	writer.wantGroupOffset(t, "billing", "orders", 1)
}

// Incident: https://github.com/patroni/patroni/issues/354
func TestRoundBothSitesRestoredFromDifferentReigns(t *testing.T) {
	roundBothKinds(t, func(t *testing.T, witness bool) {
		east, west := roundPair(t, witness)
		eastBackup := east.backUp(t)
		roundHealed(t, east, west)
		roundSwitch(t, witness, east, west)
		west.writeOrders(t, -1, "in the backup of west")
		westBackup := west.backUp(t)
		roundHealed(t, west, east)
		west.writeOrders(t, -1, "in no backup")
		roundAge(t, east)
		west.Kill()
		east.restore(t, eastBackup)
		west.restore(t, westBackup)
		out, code := west.cli(t, "--pair", "--timeout", "25s")
		t.Log(code, out)
		if code != 0 && strings.Contains(out, "--writer") {
			west.pairAgain(t, east.datacenter, 0, "--writer west --timeout 25s")
		} else if code != 0 {
			t.Error("--pair neither healed the pair nor asked for the writer")
		}
		roundHealed(t, west, east)
		west.writeOrders(t, -1, "after")
		roundLose(t, witness, west, east)
		east.roundHas(t, "orders", "first", "in the backup of west", "after")
	})
}

// Incident: https://github.com/apache/pulsar/pull/24136
func TestRoundStandbyRestoredFromBeforeTopicChanges(t *testing.T) {
	east, west := roundPair(t, true)
	east.createTopic(t, "orders-gone", 1)
	east.createTopic(t, "orders-again", 1)
	east.roundWrite(t, "orders-gone", "old")
	east.roundWrite(t, "orders-again", "old")
	backup := west.backUp(t)
	roundHealed(t, east, west)
	roundSwitch(t, true, east, west)
	west.deleteTopic(t, "orders-gone")
	west.recreate(t, "orders-again")
	west.roundWrite(t, "orders-again", "new")
	west.growTo(t, "orders", 3)
	west.createTopic(t, "orders-new", 1)
	west.roundWrite(t, "orders-new", "new")
	roundHealed(t, west, east)
	roundSwitch(t, true, west, east)
	east.mustProduce(t, "orders", 2, "added partition")
	west.restore(t, backup)
	roundHealed(t, east, west)
	roundLose(t, true, east, west)
	west.roundHas(t, "orders", "first", "added partition")
	west.roundHas(t, "orders-again", "new")
	west.roundHas(t, "orders-new", "new")
	if names := west.topicNames(t); slices.Contains(names, "orders-gone") {
		t.Errorf("a deleted topic is back: %q", names)
	}
}

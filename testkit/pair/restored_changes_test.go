package pair

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"lockstep/protocol/perr"
	site "lockstep/testkit/datacenter"
)

func TestRestoredStandbyGetsItsPatternsAndSyncTopicsBack(t *testing.T) { // C18
	plainAndWitnessed(t, func(t *testing.T, witness bool) {
		east, west := pairedSites(t, witness)
		west.runMirrors(t, 0, "--pause --mirror dr --wait")
		west.runMirrors(t, 0, "--alter --mirror dr --topics orders.* --async")
		backup := west.backUp(t)
		west.runMirrors(t, 0, "--resume --mirror dr --wait")
		west.runMirrors(t, 0, "--alter --mirror dr --topics orders.* --sync --wait")
		east.createTopic(t, "payments", 1)
		west.pairAgain(t, east.datacenter, 0, "--topics payments.*")
		east.writeEach(t, "payments", "paid")
		west.restore(t, backup)
		awaitAt(t, "west has payments again", func() (string, bool) { return "", slices.Contains(west.topicNames(t), "payments") }, east, west)
		west.awaitSync(t, "dr", "payments")
		awaitHealed(t, east, west)
		east.createTopic(t, "payments-late", 1)
		east.writeEach(t, "payments-late", "paid later")
		loseWriter(t, witness, east, west)
		west.wantStable(t, "payments", "paid")
		west.wantStable(t, "payments-late", "paid later")
	})
}

// Only metadata has changed since the backup, so the logs cannot show the restore.
func TestRestoredWriterUndoesNoAdminChange(t *testing.T) { // V21
	east, west := pairedSites(t, true)
	east.allowWriters(t, "User:revoked")
	east.alterSetting(t, "orders", "retention.ms", "3600000", nil)
	backup := east.backUp(t)
	awaitHealed(t, east, west)
	east.revokeWriters(t, "User:revoked")
	east.allowWriters(t, "User:new")
	east.alterQuota(t, false)
	east.alterSetting(t, "orders", "retention.ms", "-1", nil)
	east.commitOffset(t, "billing", "orders", 1)
	awaitNewerClaim(t, west)
	east.restore(t, backup)
	awaitHealed(t, west, east)
	for _, s := range []loginSite{west, east} {
		s.awaitAccessRules(t, "User:new producer_byte_rate=4321")
		if got := ordersSetting(t, s, "retention.ms"); got != "-1" {
			t.Errorf("retention.ms is %s again at %s", got, s.Cluster)
		}
		s.awaitGroupOffset(t, "billing", "orders", 1)
	}
}

// The writer dies before a beat has counted the change, so only the standby can tell the restore.
func TestWriterRestoredJustAfterAChangeDoesNotUndoIt(t *testing.T) { // V21
	east, west := pairedSites(t, true)
	east.alterSetting(t, "orders", "retention.ms", "3600000", nil)
	awaitNewerClaim(t, west)
	backup := east.backUp(t)
	awaitHealed(t, east, west)
	east.alterSetting(t, "orders", "retention.ms", "-1", nil)
	east.restore(t, backup)
	awaitHealed(t, west, east)
	for _, s := range []loginSite{west, east} {
		if got := ordersSetting(t, s, "retention.ms"); got != "-1" {
			t.Errorf("retention.ms is %s again at %s", got, s.Cluster)
		}
	}
}

func TestGroupFilterOutlivesARestoreAndAMove(t *testing.T) { // C18
	east, west := pairedSites(t, true)
	exclude := func(groups string) {
		file := filepath.Join(t.TempDir(), "change.properties")
		noError(t, os.WriteFile(file, []byte("groups.exclude="+groups+"\n"), 0o600))
		west.runMirrors(t, 0, "--alter --mirror dr --mirror-config "+file)
		eventually(t, "east has the filter", func() (string, bool) {
			differing, err := east.admin.DifferingPolicy(t.Context(), "dr", map[string]string{"groups.exclude": groups})
			return fmt.Sprint(differing, err), err == nil && !slices.Contains(differing, "groups.exclude")
		})
	}
	exclude("billing")
	backup := west.backUp(t)
	exclude("scratch")
	west.restore(t, backup)
	east.commitOffset(t, "billing", "orders", 0)
	west.awaitGroupOffset(t, "billing", "orders", 0)
	awaitHealed(t, east, west)
	switchWriter(t, true, east, west)
	west.commitOffset(t, "billing", "orders", 1)
	east.awaitGroupOffset(t, "billing", "orders", 1)
}

func TestRestoredWriterBringsNoDeletedRecordsBack(t *testing.T) { // V21
	east, west := pairedSites(t, true)
	east.writeEach(t, "orders", "second")
	backup := east.backUp(t)
	awaitHealed(t, east, west)
	east.mustDeleteRecords(t, "orders", 1)
	east.restore(t, backup)
	awaitServing(t, west, east)
	west.wantStable(t, "orders", "second")
}

func TestWriterRestoredToWhenATopicWasExcludedAcknowledgesNothingOfIt(t *testing.T) { // V21
	east, west := pairedSites(t, true, "--exclude", "orders-x.*")
	east.createTopic(t, "orders-x", 1)
	east.writeEach(t, "orders-x", "excluded")
	backup := east.backUp(t)
	site.AwaitPairReady(t, east.Datacenter, west.Datacenter)
	west.runMirrors(t, 0, "--alter --mirror dr --drop-patterns orders-x.*")
	west.awaitSync(t, "dr", "orders-x")
	awaitHealed(t, east, west)
	awaitNewerClaim(t, west)
	loseWriter(t, true, east, west)
	west.writeEach(t, "orders-x", "at west")
	east.restore(t, backup)
	if a := east.produce(t, "orders-x", 0, acksAll(time.Second, "at the restored site")); a.err == nil && a.code == perr.None {
		t.Errorf("the restored site acknowledges a record of a topic that west has taken over: %s", a)
	}
	awaitHealed(t, west, east)
	east.wantStable(t, "orders-x", "excluded", "at west")
}

// The writer dies before a beat has recorded the deletion, so only the standby can tell the restore.
func TestProduceAtARestoredWriterDoesNotPreventItsRejoin(t *testing.T) { // V21
	east, west := pairedSites(t, true)
	backup := east.backUp(t)
	awaitHealed(t, east, west)
	east.writeEach(t, "orders", "second")
	awaitNewerClaim(t, west)
	east.restore(t, backup)
	if a := east.produce(t, "orders", 0, acksAll(time.Second, "at the restored site")); a.err == nil && a.code == perr.None {
		t.Errorf("the restored site acknowledges a record: %s", a)
	}
	awaitHealed(t, west, east)
	east.wantStable(t, "orders", "first", "second")
}

func TestWriterRestoredToBeforeThePairingAcknowledgesNothing(t *testing.T) { // V21
	east, west := sitesToPair(t, true)
	backup := east.backUp(t)
	pairSites(t, east, west)
	site.AwaitPairReady(t, east.Datacenter, west.Datacenter)
	loseWriter(t, true, east, west)
	west.writeEach(t, "orders", "at west")
	east.restore(t, backup)
	for range 2 { // before and after it has read the witness
		if a := east.produce(t, "orders", 0, acksAll(time.Second, "at the restored site")); a.err == nil && a.code == perr.None {
			t.Fatalf("the restored site acknowledges a record of a topic that west has taken over: %s", a)
		}
		east.awaitStatus(t, "before the pairing")
	}
	west.onMirror(t, 0, "", "--pair", "--writer", "west")
	awaitHealed(t, west, east)
	east.wantStable(t, "orders", "first", "at west")
}

func TestWriterRestoredJustAfterItsLastTopicWasDeletedIsReplaced(t *testing.T) { // V46
	east, west := pairedSites(t, true)
	backup := east.backUp(t)
	awaitHealed(t, east, west)
	east.deleteTopic(t, "orders")
	east.allowWriters(t, "User:new")
	east.restore(t, backup)
	site.AwaitPairReady(t, west.Datacenter, east.Datacenter)
	for _, s := range []loginSite{west, east} {
		s.awaitAccessRules(t, "User:new")
	}
}

func TestWipedWriterAcknowledgesNothing(t *testing.T) { // V21
	east, west := pairedSites(t, true)
	east.wipe(t)
	east.createTopic(t, "orders", 1) // as a deployment job does wherever it is missing
	if a := east.produce(t, "orders", 0, acksAll(time.Second, "at the empty site")); a.err == nil && a.code == perr.None {
		t.Fatalf("the empty site acknowledges a record: %s", a)
	}
	awaitServing(t, west, east)
	east.deleteTopic(t, "orders")
	west.onMirror(t, 0, "", "--pair", "--writer", "west")
	awaitHealed(t, west, east)
	east.wantStable(t, "orders", "first")
}

func TestTakeoverFromARestoredWriterKeepsTheOffsetsOfTransactions(t *testing.T) { // X16
	east, west := sitesToPair(t, true)
	east.growTo(t, "orders", 3)
	east.createTopic(t, "copies", 3)
	pairSites(t, east, west, "--topics", "copies")
	backup := east.backUp(t)
	site.AwaitPairReady(t, east.Datacenter, west.Datacenter)
	east.copyOrders(t, numbered("a", 3)).Close()
	committed := east.groupOffset(t, "copier", "orders")
	east.restore(t, backup)
	awaitHealed(t, west, east)
	west.wantGroupOffset(t, "copier", "orders", committed)
}

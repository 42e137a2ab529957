package pair

import (
	"slices"
	"testing"
)

func TestRestoredStandbyGetsItsPatternsBack(t *testing.T) { // C18
	plainAndWitnessed(t, func(t *testing.T, witness bool) {
		east, west := pairedSites(t, witness)
		backup := west.backUp(t)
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

package pair

import (
	"fmt"
	"testing"
	"time"

	"lockstep/protocol/perr"
)

// twoDestinations starts a source whose topic orders has a record that the SYNC mirrors near and far both hold.
func twoDestinations(t *testing.T) (source, near, far *datacenter) {
	t.Helper()
	source, near, far = start(t, singleBroker("dc1")), start(t, singleBroker("dc2")), start(t, singleBroker("dc3"))
	source.createTopic(t, "orders", 1)
	near.Protect(t, "near", source.Datacenter, "orders")
	far.Protect(t, "far", source.Datacenter, "orders")
	source.mustProduce(t, "orders", 0, "both")
	return source, near, far
}

// Each registered destination has its own vote, and releasing one takes only that one's away.
func TestTwoDestinationsGateAndReleasingOneLeavesTheOther(t *testing.T) {
	t.Parallel()
	source, near, far := twoDestinations(t)

	held := func(by string) {
		t.Helper()
		source.wantAnswer(t, "orders", 0, acksAll(time.Second, "held by "+by), perr.MirrorSyncReplicationTimeout, by)
	}
	near.pause(t)
	held("near")
	near.resume(t)
	source.mustProduce(t, "orders", 0, "near is back")
	far.pause(t)
	held("far")

	// Meanwhile the other one holds records that the source has not committed: it shows none of them.
	a := source.produce(t, "orders", 0, send{14, 1, time.Second, "acks=1 is not committed"})
	if a.code != perr.None {
		t.Fatalf("acks=1: %s", a)
	}
	near.awaitTopic(t, "near", "orders", "in possession of the uncommitted record", func(now described) bool {
		return now.Partitions[0].DestinationOffset > a.base
	})
	committed := source.consume(t, "orders", 0)
	if seen := near.consume(t, "orders", 0); seen.hw > committed.hw || seen.has("acks=1") || seen.has("held by far") {
		t.Errorf("the source has committed up to %d, consumers of the destination see up to %d", committed.hw, seen.hw)
	}
	far.resume(t)
	source.mustProduce(t, "orders", 0, "far is back")
	eventually(t, "what is committed shows at the destination", func() (string, bool) {
		seen := near.consume(t, "orders", 0)
		return fmt.Sprint(seen.hw), seen.has("acks=1") && seen.has("far is back")
	})

	near.Kill()
	released := source.release(t, "near")
	if released.Cluster != "dc2" || len(released.Topics) != 1 {
		t.Errorf("released %v of %q", released.Topics, released.Cluster)
	}
	source.mustProduce(t, "orders", 0, "near is released")
	far.pause(t)
	held("far")
	far.resume(t)
	source.mustProduce(t, "orders", 0, "far is back again")

	near.restart(t)
	near.awaitTopic(t, "near", "orders", "SYNC again", func(now described) bool { return inSync(now) && now.ReleaseNumber == released.Number })
	source.mustProduce(t, "orders", 0, "both again")
	near.pause(t)
	held("near")
}

package pair

import (
	"testing"

	site "lockstep/testkit/datacenter"
	"lockstep/testkit/testenv"
)

func TestTopicWhoseCreationTimedOutDoesNotOutliveTheRejoin(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	witness := site.StartEtcd(t, 1)
	east, west := startPairSite(t, "east", witness.Endpoints()), startPairSite(t, "west", witness.Endpoints())
	east.createTopic(t, "orders", 1)
	west.pairWith(t, east, 0, "--mirror-config", shortTimeout(t))
	// Without the witness, east cannot release the mirror.
	witness.Kill(0)
	west.Kill()
	east.wantUnconfirmed(t, "orders-late", "a failover may undo it")
	east.Kill()
	west.restart(t)
	west.runMirrors(t, 0, "--failover --mirror dr --wait --force")
	noError(t, witness.Restart(0))
	east.restart(t)
	east.awaitDeletedCopies(t, 1)
	east.awaitStatus(t, `"verdict": "PROTECTED"`, `"ready": true`)

	east.runMirrors(t, 0, "--switchover --mirror dr --wait")
	east.createTopic(t, "orders-late", 1)
	east.produceOnceOpen(t, "orders-late", "first")
	awaitReadyPair(t, east, west)
	west.sameLogAs(t, east, "orders-late", 1)
}

func TestEmptyTopicOfTheStandbyGivesWayToTheWriters(t *testing.T) { // C17
	t.Parallel()
	witness := site.StartEtcd(t, 1).Endpoints()
	east, west := startPairSite(t, "east", witness), startPairSite(t, "west", witness)
	east.createTopic(t, "orders", 1)
	west.createTopic(t, "payments", 2)
	west.pairWith(t, east, 0, "--mirror-config", shortTimeout(t))
	west.runMirrors(t, 0, "--alter --mirror dr --include payments --sync --wait")

	east.createTopic(t, "payments", 1)
	east.produceOnceOpen(t, "payments", "first")
	west.awaitDeletedCopies(t, 1)
	awaitReadyPair(t, east, west)
	west.sameLogAs(t, east, "payments", 1)
}

func TestPairSaysHowToFreeATopicOfAnotherMirror(t *testing.T) {
	t.Parallel()
	witness := site.StartEtcd(t, 1).Endpoints()
	east, west := startPairSite(t, "east", witness), startPairSite(t, "west", witness)
	east.createTopic(t, "orders", 1)
	east.writeOrders(t, -1, "first")
	west.CreateMirror(t, "old", east.Datacenter)
	west.runMirrors(t, 0, "--start --mirror old --topics orders --sync --wait")
	const remedy = "--stop --wait --mirror old --topics orders"
	wantText(t, west.pairWith(t, east, 1, "--mirror-config", shortTimeout(t)), "cluster west, run "+remedy+" there")
	west.runMirrors(t, 0, remedy)
	wantText(t, west.pairWith(t, east, 0), "east takes the writes")
	west.sameLogAs(t, east, "orders", 1)
}

func TestWriterAdvisesWhatEndsTheAlarmAboutAnExcludedTopic(t *testing.T) {
	east, west := pairedSites(t, true)
	east.createTopic(t, "orders-x", 1)
	east.writeEach(t, "orders-x", "shared")
	west.runMirrors(t, 0, "--alter --mirror dr --exclude orders-x --wait")
	east.awaitStatus(t, "--topics orders-x", "save any records that were written to their former copies at west")
	west.deleteTopic(t, "orders-x")
	east.awaitStatus(t, `"verdict": "PARTIAL"`)
	west.awaitStatus(t, `"verdict": "PARTIAL"`)
}

package pair

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	site "lockstep/testkit/datacenter"
	"lockstep/testkit/testenv"
)

func TestAcknowledgedAdminChangesSurviveAFailover(t *testing.T) { // V40
	t.Parallel()
	east, west := readyPair(t, site.StartEtcd(t, 1).Endpoints())
	east.appendRecords(t, "orders", 1)
	east.commitOffset(t, "billing", "orders", 1)
	west.awaitGroupOffset(t, "billing", "orders", 1)
	east.createTopic(t, "orders-old", 1)

	east.deleteTopic(t, "orders-old")
	east.createTopic(t, "orders-new", 1)
	grown, err := east.kadm().UpdatePartitions(t.Context(), 2, "orders-new")
	noError(t, errors.Join(err, grown.Error()))
	east.alterSetting(t, "orders", "retention.ms", "86400001", nil)
	_, err = east.kadm().DeleteGroup(t.Context(), "billing")
	noError(t, err)
	east.Kill()

	west.awaitStopped(t, "dr", "orders")
	west.awaitStopped(t, "dr", "orders-new")
	west.mustProduce(t, "orders-new", 1, "first")
	west.awaitSetting(t, "orders", "retention.ms", "86400001")
	west.wantGroupOffset(t, "billing", "orders", -1)
	west.awaitDeletedCopies(t, 1)
}

func TestAdminChangesWaitForTheStandbyOrARelease(t *testing.T) { // V40
	testenv.Long(t)
	t.Parallel()
	witness := site.StartEtcd(t, 1)
	east, west := readyPair(t, witness.Endpoints())
	witness.Kill(0)
	west.Kill()
	// The source must remember that its standby confirms changes.
	east.Kill()
	east.restart(t)
	east.createTopic(t, "local", 1) // the mirror does not select it
	east.deleteTopic(t, "local")
	for range 2 { // a retry must not be told that the topic exists
		east.wantUnconfirmed(t, "orders-late", "standby west has not confirmed it")
	}

	noError(t, witness.Restart(0))
	west.restart(t)
	awaitReadyPair(t, east, west)
	west.Kill()
	east.alterSetting(t, "orders", "retention.ms", "86400001", nil)
	east.awaitNotReady(t, "acknowledges records alone")
}

// wantUnconfirmed creates a topic with a short timeout, and expects that to pass.
func (d *datacenter) wantUnconfirmed(t *testing.T, topic, reason string) {
	t.Helper()
	client := kadm.NewClient(d.Client(t))
	client.SetTimeoutMillis(1500)
	created, err := client.CreateTopic(t.Context(), 1, 1, nil, topic)
	if !errors.Is(err, kerr.RequestTimedOut) {
		t.Fatalf("the creation of %s gives %v, want REQUEST_TIMED_OUT", topic, err)
	}
	wantText(t, created.ErrMessage, reason)
}

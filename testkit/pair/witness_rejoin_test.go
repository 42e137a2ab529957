package pair

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	site "lockstep/testkit/datacenter"
	"lockstep/testkit/testenv"
)

func (d *datacenter) growTo(t *testing.T, topic string, partitions int) {
	t.Helper()
	grown, err := d.kadm().UpdatePartitions(t.Context(), partitions, topic)
	noError(t, err)
	noError(t, grown.Error())
}

func TestFormerWriterWithMorePartitionsRejoins(t *testing.T) {
	withWitness(t, 0, func(p *witnessedPair) {
		p.links(t, site.LinkSilent, site.LinkSilent, site.LinkUp)
		hasty := p.source.kadm()
		hasty.SetTimeoutMillis(500)
		if grown, err := hasty.UpdatePartitions(t.Context(), 4, "orders-weak"); err != nil || grown.Error() == nil {
			t.Fatalf("the isolated source responded %v, %v, want a timeout", grown, err)
		}
		p.standby.awaitAck(t)
		p.swap()
		p.heal(t)
		topics, err := p.source.kadm().ListTopics(t.Context(), "orders-weak")
		if got := len(topics["orders-weak"].Partitions); err != nil || got != 4 {
			t.Errorf("the new writer has %d partitions (%v), want 4", got, err)
		}
	})
}

func TestPairGrowsTheWriterToMatch(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	east.writeOrders(t, -1, "first")
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")
	east.growTo(t, "orders", 3)
	west.pairAgain(t, east, 0, "--mirror dr", "Grew topic orders to 3 partitions at cluster west")
	west.writeOrders(t, -1, "at west")
	east.sameLogAs(t, west, "orders", 3)
}

func TestRejoinDoesNotAcknowledgeAHeldDeletion(t *testing.T) {
	withWitness(t, 0, func(p *witnessedPair) {
		p.source.createTopic(t, "orders-kept", 1)
		p.awaitReady(t)
		p.links(t, site.LinkResets, site.LinkResets, site.LinkUp)
		patient, deleted := p.source.kadm(), make(chan error, 1)
		patient.SetTimeoutMillis(60000)
		go func() {
			_, err := patient.DeleteTopic(t.Context(), "orders-kept")
			deleted <- err
		}()
		p.standby.awaitAck(t)
		p.swap()
		p.heal(t)
		if err := <-deleted; !errors.Is(err, kerr.RequestTimedOut) {
			t.Errorf("the deletion that the new writer never saw gave %v, want a timeout", err)
		}
	})
}

func TestHoldOfAFormerWriterDoesNotPreventTheNextRejoin(t *testing.T) {
	east, west := pairedSites(t, true)
	awaitHealed(t, east, west)
	east.runMirrors(t, 0, "--release-sync --hold --mirror dr")
	west.runMirrors(t, 0, "--failover --force --mirror dr --wait")
	west.pairAgain(t, east.datacenter, 0, "--writer west --timeout 35s")
	awaitHealed(t, west, east)
	loseWriter(t, true, west, east)
	west.restart(t)
	awaitHealed(t, east, west)
}

// The standby still trusts the entry from before the wipe, so it could take over while the writer is released.
func TestWipedWriterWithoutItsWitnessReleasesOnlyByForce(t *testing.T) { // V11
	testenv.Long(t)
	t.Parallel()
	east, west := readyPair(t, site.StartEtcd(t, 1).Endpoints())
	east.Kill()
	west.awaitStopped(t, "dr", "orders")
	east.Args = withoutWitness(east.Args)
	east.wipe(t)
	west.failBack(t, 0)
	east.writeOrders(t, -1, "back at east")
	east.runMirrors(t, 1, "--release-sync --mirror dr", "runs without it")
	east.runMirrors(t, 0, "--release-sync --mirror dr --force")
}

func TestFailbackThatBeganWithoutTheWitnessHealsThePair(t *testing.T) {
	east, west := pairedSites(t, true)
	loseWriter(t, true, east, west)
	flags := east.Args
	east.Args = withoutWitness(flags)
	east.restart(t)
	west.failBack(t, 0, "--prepare")
	east.Kill()
	east.Args = flags
	east.restart(t)
	west.failBack(t, 0)
	awaitHealed(t, east, west)
}

// The witness still has the standby's entry from before the wipe, and would not show a failover of dr-failback.
func TestWriterClosesItsListenerWhileTheFailbackMirrorIsSilent(t *testing.T) { // V15
	east, west := pairedSites(t, true)
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")
	awaitHealed(t, west, east)
	east.Kill()
	east.Args = withoutWitness(east.Args)
	east.wipe(t)
	west.failBack(t, 0, "--prepare")
	east.Kill()
	west.awaitService(t, false, "isolated")
	east.restart(t)
	west.awaitService(t, true, "takes the writes")
}

func TestPreparedFailbackWhoseTopicsAreDeletedReturnsThePatterns(t *testing.T) {
	east, west := pairedSites(t, true)
	loseWriter(t, true, east, west)
	east.Args = withoutWitness(east.Args)
	east.restart(t)
	west.failBack(t, 0, "--prepare")
	west.deleteTopic(t, "orders")
	eventually(t, "east has followed the deletion", func() (string, bool) {
		mirrors, err := east.admin.Describe(t.Context(), "dr-failback")
		return "", err == nil && len(mirrors[0].Topics) == 0
	})
	west.failBack(t, 0)
	east.createTopic(t, "orders-new", 1)
	west.awaitSync(t, "dr", "orders-new")
}

func TestWipedSiteCreatesNoTopicForAMetadataRequest(t *testing.T) { // V21
	east, west := pairedSites(t, true)
	loseWriter(t, true, east, west)
	east.wipe(t)
	request := kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}}
	ask := func() {
		response, err := request.RequestWith(soon(t), east.eagerClient(t).SeedBrokers()[0])
		noError(t, err)
		if err := kerr.ErrorForCode(response.Topics[0].ErrorCode); !errors.Is(err, kerr.UnknownTopicOrPartition) {
			t.Fatalf("a Metadata request for the writer's topic gets %v", err)
		}
	}
	ask()
	east.awaitStatus(t, "has lost its data")
	ask()
	east.pairAgain(t, west.datacenter, 0, "--timeout 35s")
	awaitHealed(t, west, east)
}

package pair

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (d *datacenter) wantFenced(t *testing.T, p kmsg.EndTxnRequest) {
	t.Helper()
	request := &kmsg.InitProducerIDRequest{TransactionalID: &p.TransactionalID, TransactionTimeoutMillis: 60_000, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch}
	if err := d.askCoordinator(t, request); !errors.Is(err, kerr.ProducerFenced) {
		t.Errorf("%s responds to the replaced producer of %q with %v", d.Cluster, p.TransactionalID, err)
	}
}

func TestFencedProducerStaysFencedAfterMoves(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 3)
	first := east.openTransaction(t, "app", "orders")
	second := east.openTransaction(t, "app", "orders")
	east.Kill()
	west.runMirrors(t, 0, "--failover --mirror dr --wait")
	west.wantFenced(t, first)
	noError(t, west.askCoordinator(t, &second))

	third := west.openTransaction(t, "app", "orders")
	east.restart(t)
	west.runMirrors(t, 0, "--failback --mirror dr")
	east.wantFenced(t, first)
	east.wantFenced(t, second)
	noError(t, east.askCoordinator(t, &third))
}

func TestFenceSurvivesAPurgeDuringTheOutage(t *testing.T) { // X30
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 3)
	first := east.openTransaction(t, "app", "orders")
	noError(t, east.askCoordinator(t, &first))
	east.Kill()
	west.runMirrors(t, 0, "--failover --mirror dr --wait")
	second := west.openTransaction(t, "app", "orders")
	noError(t, west.askCoordinator(t, &second))
	ends, err := west.kadm().ListEndOffsets(t.Context(), "orders")
	noError(t, err)
	purged, err := west.kadm().DeleteRecords(t.Context(), ends.Offsets())
	noError(t, errors.Join(err, purged.Error()))

	east.restart(t)
	west.runMirrors(t, 0, "--failback --mirror dr")
	east.wantFenced(t, first)
	noError(t, east.askCoordinator(t, &second))
}

// startIdle starts a producer that writes nothing.
func (d *datacenter) startIdle(t *testing.T, id string) kmsg.EndTxnRequest {
	t.Helper()
	producerID, epoch, err := d.manualClient(t, kgo.TransactionalID(id)).ProducerID(soon(t))
	noError(t, err)
	return kmsg.EndTxnRequest{TransactionalID: id, ProducerID: producerID, ProducerEpoch: epoch}
}

func TestProducerWithAnIdleSuccessorStaysFencedAfterMoves(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 3)
	first := east.openTransaction(t, "app", "orders")
	noError(t, east.askCoordinator(t, &first))
	second := east.startIdle(t, "app")
	east.Kill()
	west.runMirrors(t, 0, "--failover --mirror dr --wait")
	west.wantFenced(t, first)

	third := west.startIdle(t, "app")
	east.restart(t)
	west.runMirrors(t, 0, "--failback --mirror dr")
	east.wantFenced(t, first)
	east.wantFenced(t, second)
	noError(t, east.askCoordinator(t, &kmsg.InitProducerIDRequest{TransactionalID: &third.TransactionalID, TransactionTimeoutMillis: 60_000,
		ProducerID: third.ProducerID, ProducerEpoch: third.ProducerEpoch}))
}

func TestNewEpochWaitsForTheStandbyOnlyIfTheIDWritesSyncTopics(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 3)
	east.createTopic(t, "local", 3)
	for _, topic := range []string{"orders", "local"} {
		noError(t, east.askCoordinator(t, new(east.openTransaction(t, topic, topic))))
	}
	west.Kill()
	east.startIdle(t, "local")
	request := &kmsg.InitProducerIDRequest{TransactionalID: new("orders"), TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1}
	patient := east.manualClient(t, kgo.RequestTimeoutOverhead(time.Minute))
	response, err := request.RequestWith(t.Context(), patient.Broker(1))
	noError(t, err)
	if err := kerr.ErrorForCode(response.ErrorCode); !errors.Is(err, kerr.CoordinatorLoadInProgress) {
		t.Errorf("while the standby is down, a new producer gets %v", err)
	}
	east.runMirrors(t, 0, "--release-sync --mirror dr")
	east.startIdle(t, "orders")
}

func TestProducerThatIsReplacedDuringAReleaseStaysFenced(t *testing.T) {
	east, west := pairedSites(t, true)
	east.createTopic(t, "orders-out", 3)
	first := east.openTransaction(t, "app", "orders-out")
	noError(t, east.askCoordinator(t, &first))
	west.Kill()
	east.writeEach(t, "orders", "alone")
	east.startIdle(t, "app")
	west.restart(t)
	awaitHealed(t, east, west)
	loseWriter(t, true, east, west)
	west.wantFenced(t, first)
}

func TestFenceOutlivesTheDeletionOfATopic(t *testing.T) {
	east, west := pairedSites(t, true)
	east.createTopic(t, "orders-temp", 3)
	east.createTopic(t, "orders-out", 3)
	first := east.openTransaction(t, "app", "orders-temp", "orders-out")
	noError(t, east.askCoordinator(t, &first))
	east.startIdle(t, "app")
	east.deleteTopic(t, "orders-temp")
	awaitHealed(t, east, west)
	switchWriter(t, true, east, west)
	west.wantFenced(t, first)
}

func TestFenceOutlivesTheDeletionOfEveryTopic(t *testing.T) { // X31
	east, west := pairedSites(t, true)
	east.createTopic(t, "orders-out", 3)
	first := east.openTransaction(t, "app", "orders-out")
	noError(t, east.askCoordinator(t, &first))
	loseWriter(t, true, east, west)
	second := west.openTransaction(t, "app", "orders-out")
	noError(t, west.askCoordinator(t, &second))
	west.deleteTopic(t, "orders-out")

	east.restart(t)
	awaitHealed(t, west, east)
	switchWriter(t, true, west, east)
	east.wantFenced(t, first)
	noError(t, east.askCoordinator(t, &kmsg.InitProducerIDRequest{TransactionalID: &second.TransactionalID, TransactionTimeoutMillis: 60_000,
		ProducerID: second.ProducerID, ProducerEpoch: second.ProducerEpoch}))
}

func TestProducerOfOffsetsAloneStaysFenced(t *testing.T) { // X31
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	first := east.startIdle(t, "filter")
	noError(t, east.askCoordinator(t, &kmsg.AddOffsetsToTxnRequest{TransactionalID: "filter", ProducerID: first.ProducerID, ProducerEpoch: first.ProducerEpoch, Group: "filter"}))
	noError(t, east.askCoordinator(t, &kmsg.TxnOffsetCommitRequest{TransactionalID: "filter", ProducerID: first.ProducerID, ProducerEpoch: first.ProducerEpoch, Group: "filter",
		Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "orders", TopicID: east.partition(t, "orders", 0).topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{}}}}}))
	first.Commit = true
	noError(t, east.askCoordinator(t, &first))
	east.startIdle(t, "filter")
	east.Kill()
	west.runMirrors(t, 0, "--failover --mirror dr --wait")
	west.wantFenced(t, first)
}

func TestRunningProducerGoesOnAfterAMoveAndAnAbort(t *testing.T) { // X13
	east, west := pairedSites(t, true)
	client := east.Client(t, kgo.SeedBrokers(slices.Concat(east.ServiceAddresses(), west.ServiceAddresses())...), kgo.TransactionalID("app"))
	commit := func(value string) error {
		noError(t, client.BeginTransaction())
		err := client.ProduceSync(soon(t), &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr()
		noError(t, client.EndTransaction(soon(t), err == nil))
		return err
	}
	noError(t, commit("before"))
	switchWriter(t, true, east, west)
	if commit("after") != nil {
		noError(t, commit("after"))
	}
	west.wantStable(t, "orders", "first", "before", "after")
}

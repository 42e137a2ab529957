package pair

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// openWithOffset begins a transaction that has only an offset of the group copier, and returns its commit.
func (d *datacenter) openWithOffset(t *testing.T, offset int64) *kmsg.EndTxnRequest {
	t.Helper()
	topics, err := d.kadm().ListTopics(soon(t), "orders")
	noError(t, err)
	// The requests are sent one by one, because a group session aborts if one of its heartbeats falls into the outage.
	id, epoch, err := d.manualClient(t, kgo.TransactionalID("filter")).ProducerID(soon(t))
	noError(t, err)
	noError(t, d.askCoordinator(t, &kmsg.AddOffsetsToTxnRequest{TransactionalID: "filter", ProducerID: id, ProducerEpoch: epoch, Group: "copier"}))
	noError(t, d.askCoordinator(t, &kmsg.TxnOffsetCommitRequest{TransactionalID: "filter", ProducerID: id, ProducerEpoch: epoch, Group: "copier", Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "orders", TopicID: topics["orders"].ID,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}}))
	return &kmsg.EndTxnRequest{TransactionalID: "filter", ProducerID: id, ProducerEpoch: epoch, Commit: true}
}

func TestCommitWithoutRecordsSurvivesRightAfterARestartOfTheSource(t *testing.T) {
	t.Parallel()
	east, west := copierPair(t, "orders,copies")
	east.copyOrders(t, numbered("copied", 1)).Close()
	spread(t, east.manualClient(t), "orders", numbered("filtered", 1))
	commit := east.openWithOffset(t, 2)
	east.Kill()
	east.restart(t)
	noError(t, east.askCoordinator(t, commit))
	east.Kill()
	west.runMirrors(t, 0, "--failover --mirror dr --wait")
	west.wantGroupOffset(t, "copier", "orders", 2)
}

func TestCommitWithoutRecordsFailsAfterItsGroupHasMovedAndReturned(t *testing.T) { // X20
	t.Parallel()
	east, west := copierPair(t, "orders,copies")
	east.copyOrders(t, numbered("copied", 1)).Close()
	spread(t, east.manualClient(t), "orders", numbered("filtered", 1))
	commit := east.openWithOffset(t, 2)
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")
	west.runMirrors(t, 0, "--failback --mirror dr")
	if err := east.askCoordinator(t, commit); !errors.Is(err, kerr.ProducerFenced) {
		t.Errorf("the commit got %v", err)
	}
	east.wantGroupOffset(t, "copier", "orders", 1)
}

func TestStandbyAsksAnOlderClientForOneNewEpoch(t *testing.T) { // X32
	east, west := pairedSites(t, false)
	older := east.manualClient(t, kgo.TransactionalID("app"), kgo.MaxVersions(kversion.V3_6_0()))
	noError(t, older.BeginTransaction())
	spread(t, older, "orders", numbered("mirrored", 1))
	noError(t, older.EndTransaction(soon(t), kgo.TryCommit))
	id, epoch, err := older.ProducerID(soon(t))
	noError(t, err)
	switchWriter(t, false, east, west)

	// West would take this transaction's commit for a repeat of the one before.
	begin := kmsg.AddOffsetsToTxnRequest{TransactionalID: "app", ProducerID: id, ProducerEpoch: epoch, Group: "copier"}
	if err := east.askCoordinator(t, &begin); !errors.Is(err, kerr.InvalidProducerIDMapping) {
		t.Fatalf("east responds with %v", err)
	}
	noError(t, east.askCoordinator(t, &kmsg.InitProducerIDRequest{TransactionalID: &begin.TransactionalID, TransactionTimeoutMillis: 60_000, ProducerID: id, ProducerEpoch: epoch}))
	begin.ProducerEpoch++
	noError(t, east.askCoordinator(t, &begin))
	abort := kmsg.EndTxnRequest{TransactionalID: "app", ProducerID: id, ProducerEpoch: begin.ProducerEpoch}
	aborted, err := abort.RequestWith(soon(t), older.Broker(1))
	noError(t, err)
	noError(t, kerr.ErrorForCode(aborted.ErrorCode))
	east.Kill()
	east.restart(t)
	noError(t, east.askCoordinator(t, &begin))
}

func TestOldSiteBeginsNoUnloggedTransactionWhileItHandsOver(t *testing.T) { // X32
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	older := east.manualClient(t, kgo.TransactionalID("app"), kgo.MaxVersions(kversion.V3_6_0()))
	noError(t, older.BeginTransaction())
	spread(t, older, "orders", numbered("mirrored", 1))
	noError(t, older.EndTransaction(soon(t), kgo.TryCommit))
	id, epoch, err := older.ProducerID(soon(t))
	noError(t, err)
	noError(t, east.askCoordinator(t, &kmsg.AddOffsetsToTxnRequest{TransactionalID: "app", ProducerID: id, ProducerEpoch: epoch, Group: "copier"}))
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")
	request := kmsg.TxnOffsetCommitRequest{TransactionalID: "app", ProducerID: id, ProducerEpoch: epoch, Group: "copier", Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "orders", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1}}}}}
	response, err := request.RequestWith(soon(t), older.Broker(1))
	noError(t, err)
	if err := kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode); !kerr.IsRetriable(err) {
		t.Errorf("east responds with %v", err)
	}
}

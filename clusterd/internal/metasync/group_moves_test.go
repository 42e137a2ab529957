package metasync

import (
	"math"
	"testing"

	"lockstep/actors/core/group"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/transaction"
	"lockstep/protocol/perr"
	"lockstep/testkit/testenv"
)

func TestPendingOffsetsAreAbortedBeforeTheLogsAreCompared(t *testing.T) { // X20
	f := newFeedSource(t)
	r, ctx, orders := newRunner(f.Service, west.Mirror), t.Context(), f.Cluster.Newest().Names["orders"]
	r.config, _ = ParseConfig(nil) // the defaults are valid
	coordinator := f.Cluster.ToTransactions(transaction.Shard("copier"))
	producer, err := call(ctx, r.env, coordinator, transaction.InitProducerID{ID: "copier", TimeoutMs: 60_000, ExpectedID: -1, ExpectedEpoch: -1, Fresh: 7})
	testenv.Must(t, err)
	add := transaction.AddPartitions{ID: "copier", ProducerID: producer.ProducerID, Epoch: producer.Epoch, Groups: []string{"copier"}}
	if added, err := call(ctx, r.env, coordinator, add); err != nil || added.Code != perr.None {
		t.Fatalf("the transaction did not begin: %+v, %v", added, err)
	}
	_, err = call(ctx, r.env, f.Cluster.ToGroups(group.Shard("copier")), group.TxnOffsetCommit{Group: "copier", ProducerID: producer.ProducerID, Generation: -1,
		Offsets: []group.OffsetToCommit{{Topic: "orders", TopicID: orders, Offset: 1}}})
	testenv.Must(t, err)

	rejoined := mirror.TopicDescription{Topic: orders, Name: "orders", Phase: mirror.Async, Session: math.MaxInt32}
	r.topics = map[string]*mirroredTopic{"orders": {TopicDescription: rejoined}}
	testenv.Must(t, r.handOverGroups(ctx))
	if added, err := call(ctx, r.env, coordinator, add); err != nil || added.Code != perr.ProducerFenced {
		t.Errorf("the transaction goes on: %+v, %v", added, err)
	}
}

package pair

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"lockstep/clusterd/process"
	"lockstep/protocol/perr"
)

func (d *datacenter) transactional(t *testing.T, id string) *kgo.Client {
	t.Helper()
	return d.Client(t, kgo.TransactionalID(id), kgo.TransactionTimeout(2*time.Minute))
}

func soon(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 40*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// write begins a transaction with one record for each partition of each topic.
func write(t *testing.T, cl *kgo.Client, value string, topics ...string) []string {
	t.Helper()
	if err := cl.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	var wrote []string
	for _, topic := range topics {
		for i := range 6 {
			v := fmt.Sprintf("%s-%s-%d", value, topic, i)
			if err := cl.ProduceSync(soon(t), &kgo.Record{Topic: topic, Key: fmt.Append(nil, i), Value: []byte(v)}).FirstErr(); err != nil {
				t.Fatalf("%s: %v", v, err)
			}
			wrote = append(wrote, v)
		}
	}
	return wrote
}

func end(t *testing.T, cl *kgo.Client, commit bool) {
	t.Helper()
	if err := cl.EndTransaction(soon(t), kgo.TransactionEndTry(commit)); err != nil {
		t.Fatalf("end with commit %v: %v", commit, err)
	}
}

// stable reads what is committed of topics, once no transaction is open in them.
func (d *datacenter) stable(t *testing.T, topics ...string) []string {
	t.Helper()
	found := map[string]int{}
	for _, r := range d.ReadAll(t, kgo.ReadCommitted(), topics...) {
		found[string(r.Value)]++
	}
	for v, n := range found {
		if n != 1 {
			t.Errorf("%s was read %d times", v, n)
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// C9, C12, C13: whatever transaction the source answered is at the destination as it was answered, and a successor
// there aborts what was open when it died.
func TestTransactionsSurviveTheirSource(t *testing.T) {
	t.Parallel()
	source := start(t, process.Spec{Cluster: "dc1"})
	destination := start(t, process.Spec{Cluster: "dc2"})
	source.createTopic(t, "orders", 3)
	source.createTopic(t, "payments", 2)
	destination.createMirror(t, "dr", source)
	for _, topic := range []string{"orders", "payments"} {
		destination.startSync(t, "dr", topic)
		destination.awaitSync(t, "dr", topic)
	}
	cl := source.transactional(t, "app")
	var want []string
	for i := range 12 {
		wrote := write(t, cl, fmt.Sprint(i), "orders", "payments")
		end(t, cl, i%3 != 1)
		if i%3 != 1 {
			want = append(want, wrote...)
		}
	}
	write(t, cl, "open", "orders", "payments")
	pid, epoch, err := cl.ProducerID(soon(t))
	if err != nil {
		t.Fatal(err)
	}
	source.Kill()
	for _, topic := range []string{"orders", "payments"} {
		destination.stopTopic(t, "dr", topic)
	}
	for _, topic := range []string{"orders", "payments"} {
		destination.awaitStopped(t, "dr", topic)
	}

	next := destination.transactional(t, "app")
	want = append(want, write(t, next, "next", "orders")...)
	end(t, next, true)
	slices.Sort(want)
	if got := destination.stable(t, "orders", "payments"); !slices.Equal(got, want) {
		t.Errorf("%d records are committed after the successor, want %d", len(got), len(want))
	}
	// F49: the old producer, should it move without beginning anew.
	r := kmsg.NewPtrAddPartitionsToTxnRequest()
	r.TransactionalID, r.ProducerID, r.ProducerEpoch = "app", pid, epoch
	r.Topics = append(r.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: "orders", Partitions: []int32{0}})
	old := destination.Client(t, kgo.MaxVersions(kversion.V3_3_0()))
	defer old.Close()
	resp, err := r.RequestWith(soon(t), old)
	if err != nil {
		t.Fatal(err)
	}
	if code := perr.Code(resp.Topics[0].Partitions[0].ErrorCode); code != perr.ProducerFenced {
		t.Errorf("the old producer id is answered with %s", code)
	}
}

// I47, C12: a planned move loses no commit, and a successor aborts what it left open.
func TestASwitchoverKeepsTransactionsWhole(t *testing.T) {
	t.Parallel()
	source, destination := mirroredPair(t, process.Spec{Cluster: "dc1"}, process.Spec{Cluster: "dc2"}, 3)
	var want []string
	done, open := source.transactional(t, "done"), source.transactional(t, "open")
	for i := range 5 {
		want = append(want, write(t, done, fmt.Sprint(i), "orders")...)
		end(t, done, true)
	}
	write(t, open, "open", "orders")
	destination.switchOver(t, "dr", "orders")
	destination.awaitStopped(t, "dr", "orders")
	successor := destination.transactional(t, "open")
	want = append(want, write(t, successor, "successor", "orders")...)
	end(t, successor, true)
	slices.Sort(want)
	if got := destination.stable(t, "orders"); !slices.Equal(got, want) {
		t.Errorf("%d records are committed at the destination, want %d", len(got), len(want))
	}
	source.awaitStanding(t, "orders", "SUPERSEDED")
}

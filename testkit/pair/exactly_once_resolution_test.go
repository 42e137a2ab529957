package pair

import (
	"errors"
	"fmt"
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/clusterd/process"
)

// X9: the only COMMIT marker at the destination is in a topic that has no leader when the failover begins.
func TestTopicWaitsForMarkerInLateTopic(t *testing.T) {
	t.Parallel()
	east, holdMarkers := startWithHeldMarkers(t)
	west := start(t, process.Spec{Cluster: "west", Args: []string{"--set", "min.insync.replicas=1"}})
	west.createMirror(t, "dr", east)
	for _, topic := range []string{"early", "late", "orders"} {
		east.createTopic(t, topic, 1)
		west.startSync(t, "dr", topic)
		west.awaitSync(t, "dr", topic)
	}
	const lateBroker = 2
	for _, d := range []*datacenter{east, west} {
		d.moveReplicas(t, "early", 1)
		d.moveReplicas(t, "late", lateBroker)
	}
	east.mustProduce(t, "orders", 0, "order")
	app := east.startCopier(t, "")
	noError(t, app.PollFetches(soon(t)).Err())
	noError(t, app.Begin())
	noError(t, app.ProduceSync(soon(t), &kgo.Record{Topic: "early", Value: []byte("first")}).FirstErr())
	noError(t, app.commit(soon(t))) // from here on, announcing offsets needs no round trip

	east.mustProduce(t, "orders", 0, "order")
	noError(t, app.PollFetches(soon(t)).Err())
	noError(t, app.Begin())
	noError(t, app.ProduceSync(soon(t), &kgo.Record{Topic: "early", Value: []byte("second")}, &kgo.Record{Topic: "late", Value: []byte("second")}).FirstErr())
	holdMarkers("early", 0)
	go func() { _ = app.commit(t.Context()) }() // cannot succeed without the held marker
	eventually(t, "the commit is readable in topic late", func() (string, bool) { return "", east.stablePartitions(t, "late") == 1 })
	east.Kill()

	west.stopBroker(t, lateBroker)
	west.runMirrors(t, 2, "--failover --mirror dr --wait --timeout 2s")
	west.startBroker(t, lateBroker)
	for _, topic := range []string{"early", "late", "orders"} {
		west.awaitStopped(t, "dr", topic)
	}
	west.wantCommitted(t, "late", []string{"second"})
	west.wantCommitted(t, "early", []string{"first", "second"})
	west.wantGroupOffset(t, "copier", "orders", 2)
}

// moveReplicas leaves partition 0 of a topic with one replica, on the broker.
func (d *datacenter) moveReplicas(t *testing.T, topic string, broker int32) {
	t.Helper()
	moved, err := d.kadm().AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{topic: {0: {broker}}})
	noError(t, errors.Join(err, moved.Error()))
	eventually(t, topic+" has moved", func() (string, bool) {
		now := d.partition(t, topic, 0)
		return fmt.Sprint(now.isr), now.leader == broker && len(now.isr) == 1
	})
}

func TestPreviewAndFailoverNameTransactions(t *testing.T) {
	t.Parallel()
	east, holdMarkers := startWithHeldMarkers(t)
	west := start(t, singleBroker("west"))
	for _, topic := range []string{"orders", "copies", "local"} {
		east.createTopic(t, topic, 3)
	}
	west.protect(t, "dr", east, "orders,copies")
	begin := func(id string, topics ...string) *kgo.Client {
		client := east.manualClient(t, kgo.TransactionalID(id))
		noError(t, client.BeginTransaction())
		for _, topic := range topics {
			spread(t, client, topic, numbered(id, 3))
		}
		return client
	}
	end(t, begin("uncovered", "local", "orders"), true)
	begin("prepared", "orders")
	committing := begin("committing", "copies")
	holdMarkers("copies", 0)
	go func() { _ = committing.EndTransaction(t.Context(), kgo.TryCommit) }() // cannot succeed without the held marker
	eventually(t, "two markers are mirrored", func() (string, bool) { return "", east.stablePartitions(t, "copies") == 2 })
	east.Kill()

	for _, flag := range []string{"--preview", "--wait"} {
		out := west.mustCLI(t, "--failover", "--mirror", "dr", flag)
		for _, want := range []string{
			`prepared \d+ stays open for its producer orders`,
			`committing \d+ commits copies`,
			`may lose or repeat records.* uncovered \d+ it also writes to topic "local", which has no SYNC mirror; make that topic SYNC`,
		} {
			if !regexp.MustCompile(want).MatchString(unwrapped(out)) {
				t.Errorf("the output of %s does not match %q:\n%s", flag, want, out)
			}
		}
	}
	west.wantCommitted(t, "copies", numbered("committing", 3))
}

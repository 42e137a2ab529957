package pair

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"lockstep/clusterd/process"
	site "lockstep/testkit/datacenter"
	link "lockstep/testkit/wire"
)

// eachMove calls before at the site that writes topic orders, moves the topic, and continues at the new writer.
func eachMove(t *testing.T, before func(t *testing.T, writer *datacenter) (after func(writer *datacenter))) {
	t.Parallel()
	for _, by := range []string{"failover", "switchover", "failback"} {
		t.Run(by, func(t *testing.T) {
			t.Parallel()
			east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 3)
			if by == "failback" {
				east.Kill()
				west.runMirrors(t, 0, "--failover --mirror dr --wait")
				after := before(t, west)
				east.restart(t)
				west.runMirrors(t, 0, "--failback --mirror dr")
				after(east)
				return
			}
			after := before(t, east)
			if by == "failover" {
				west.awaitGroupOffset(t, "registry", "orders", east.groupOffset(t, "registry", "orders")) // plain commits are copied later
				east.Kill()
			}
			west.runMirrors(t, 0, "--"+by+" --mirror dr --wait")
			after(west)
		})
	}
}

func numbered(prefix string, n int) (values []string) {
	for i := range n {
		values = append(values, fmt.Sprintf("%s-%03d", prefix, i))
	}
	return values
}

// spread writes the values to three partitions in turn. The client needs the manual partitioner.
func spread(t *testing.T, client *kgo.Client, topic string, values []string) {
	t.Helper()
	var records []*kgo.Record
	for i, value := range values {
		records = append(records, &kgo.Record{Topic: topic, Partition: int32(i % 3), Value: []byte(value)})
	}
	noError(t, client.ProduceSync(soon(t), records...).FirstErr())
}

func (d *datacenter) manualClient(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	return d.eagerClient(t, append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.Dialer(d.Dial))...)
}

func (d *datacenter) wantCommitted(t *testing.T, topic string, want []string) {
	t.Helper()
	if got := d.stable(t, topic); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Fatalf("%s has %d committed records in %s, want %d", d.Cluster, len(got), topic, len(want))
	}
}

// A two-phase sink such as Flink's keeps the id, producer id and epoch in its checkpoint, and commits from there.
// It cannot know whether its first attempt succeeded.
func TestTwoPhaseCommitFinishesAfterMove(t *testing.T) {
	t.Parallel()
	protocols := map[string]*kversion.Versions{"old": kversion.V3_3_0(), "new": kversion.Stable()}
	for _, state := range []string{"prepared", "committed"} {
		t.Run(state, func(t *testing.T) {
			eachMove(t, func(t *testing.T, writer *datacenter) func(*datacenter) {
				var want []string
				checkpoint := map[string]kmsg.EndTxnRequest{}
				for id, versions := range protocols {
					sink := writer.manualClient(t, kgo.TransactionalID(id), kgo.TransactionTimeout(5*time.Minute), kgo.MaxVersions(versions))
					noError(t, sink.BeginTransaction())
					spread(t, sink, "orders", numbered(id, 100))
					want = append(want, numbered(id, 100)...)
					producerID, epoch, err := sink.ProducerID(soon(t))
					noError(t, err)
					checkpoint[id] = kmsg.EndTxnRequest{TransactionalID: id, ProducerID: producerID, ProducerEpoch: epoch, Commit: true}
					if state == "committed" {
						end(t, sink, true)
					}
				}
				return func(writer *datacenter) {
					for id, commit := range checkpoint {
						restored := writer.manualClient(t, kgo.MaxVersions(protocols[id]))
						for range 2 {
							wantCommitAccepted(t, restored, commit)
						}
					}
					writer.wantCommitted(t, "orders", want)
				}
			})
		})
	}
}

func wantCommitAccepted(t *testing.T, client *kgo.Client, commit kmsg.EndTxnRequest) {
	t.Helper()
	var err error
	eventually(t, "EndTxn gets a final response", func() (string, bool) {
		var response *kmsg.EndTxnResponse
		if response, err = commit.RequestWith(soon(t), client); err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		return fmt.Sprint(err), !kerr.IsRetriable(err) && !errors.Is(err, kerr.ConcurrentTransactions)
	})
	if err != nil {
		t.Errorf("commit of %q: %v", commit.TransactionalID, err)
	}
}

// Karapace starts by waiting for a record at the last offset, so that offset must not be a marker.
func TestMoveLeavesIdlePartitionUnchanged(t *testing.T) {
	eachMove(t, func(t *testing.T, writer *datacenter) func(*datacenter) {
		last := writer.mustProduce(t, "orders", 0, "schema")
		writer.commitOffset(t, "registry", "orders", last+1)
		return func(writer *datacenter) {
			for partition, want := range []int64{last + 1, 0, 0} {
				if got := writer.consume(t, "orders", int32(partition)).hw; got != want {
					t.Fatalf("partition %d ends at %d, want %d", partition, got, want)
				}
			}
			reader := writer.manualClient(t, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"orders": {0: kgo.NewOffset().AtEnd().Relative(-1)}}))
			if records := reader.PollFetches(soon(t)).Records(); len(records) != 1 || string(records[0].Value) != "schema" {
				t.Errorf("the last offset holds %v, want the schema", records)
			}
			out, _ := clusterctl(t, "groups", "list", "--bootstrap-server", writer.Bootstrap()[0])
			wantText(t, unwrapped(out), "registry Empty 0 0")
			writer.writeOrders(t, -1, "second schema")
			writer.wantCommitted(t, "orders", []string{"schema", "second schema"})
		}
	})
}

// copier copies topic orders to topic copies, with its offsets in the transaction.
type copier struct {
	*kgo.GroupTransactSession
	metadata string // of each offset
}

func (d *datacenter) startCopier(t *testing.T, metadata string) copier {
	t.Helper()
	session, err := kgo.NewGroupTransactSession(kgo.WithContext(t.Context()), kgo.SeedBrokers(d.Bootstrap()...), kgo.Dialer(d.Dial),
		kgo.TransactionalID("copier"), kgo.ConsumerGroup("copier"), kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(10*time.Millisecond))
	noError(t, err)
	t.Cleanup(session.Close)
	return copier{session, metadata}
}

// copyUntil begins a transaction and copies until it has seen all the values.
func (c copier) copyUntil(t *testing.T, values []string) {
	t.Helper()
	noError(t, c.Begin())
	var read []string
	for slices.ContainsFunc(values, func(value string) bool { return !slices.Contains(read, value) }) {
		fetches := c.PollFetches(soon(t))
		if _, rejoins := errors.AsType[*kgo.ErrGroupSession](fetches.Err()); !rejoins { // a move drops the group's members
			noError(t, fetches.Err())
		}
		fetches.EachRecord(func(r *kgo.Record) { read = append(read, string(r.Value)) })
	}
	spread(t, c.Client(), "copies", read)
}

func (c copier) commit(ctx context.Context) error {
	committed, err := c.End(kgo.PreTxnCommitFnContext(ctx, func(request *kmsg.TxnOffsetCommitRequest) error {
		for _, topic := range request.Topics {
			for i := range topic.Partitions {
				topic.Partitions[i].Metadata = &c.metadata
			}
		}
		return nil
	}), kgo.TryCommit)
	if err == nil && !committed {
		return errors.New("the transaction was aborted")
	}
	return err
}

func TestCopierIsExactWhenOneMarkerIsNotMirrored(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("m", 2000)
	for name, c := range map[string]struct {
		held                      int32 // partition of topic copies
		metadata                  string
		twoDestinations, bothWays bool
	}{
		"one destination": {held: 1},
		// Large offsets travel in one marker, which the others wait for.
		"large offsets with first partition held": {held: 0, metadata: large},
		"large offsets with last partition held":  {held: 2, metadata: large},
		"two destinations":                        {held: 1, twoDestinations: true},
		"both directions":                         {held: 1, bothWays: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			east, holdMarkers := startWithHeldMarkers(t)
			east.createTopic(t, "orders", 3)
			east.createTopic(t, "copies", 3)
			names, destinations := []string{"west"}, map[string]*datacenter{}
			if c.twoDestinations {
				names = append(names, "north")
			}
			for _, name := range names {
				d := start(t, process.Spec{Cluster: name, Brokers: 1, Args: noRebalanceDelay})
				d.createMirror(t, name, east)
				d.runMirrors(t, 0, "--start --topics orders,copies --sync --wait --mirror "+name)
				destinations[name] = d
			}
			if c.bothWays {
				destinations["west"].createTopic(t, "invoices", 3)
				east.createMirror(t, "back", destinations["west"])
				east.runMirrors(t, 0, "--start --topics invoices --sync --wait --mirror back")
				local := destinations["west"].transactional(t, "billing")
				write(t, local, "invoice", "invoices")
				end(t, local, true)
			}

			first, second, third := numbered("first", 30), numbered("second", 30), numbered("third", 30)
			input, app := east.manualClient(t), east.startCopier(t, c.metadata)
			spread(t, input, "orders", first)
			app.copyUntil(t, first)
			noError(t, app.commit(soon(t)))
			spread(t, input, "orders", second)
			app.copyUntil(t, second)
			holdMarkers("copies", c.held)
			go func() { _ = app.commit(t.Context()) }() // cannot succeed without the held marker
			eventually(t, "the commit is under way", func() (string, bool) {
				written, readable := east.markerWritten(t, c.held), east.stablePartitions(t, "copies")
				return fmt.Sprint(written, readable), written && (readable == 2 || c.metadata != "")
			})
			wasReadable := east.stablePartitions(t, "copies") > 0
			east.Kill()

			for name, d := range destinations {
				d.runMirrors(t, 0, "--failover --wait --mirror "+name)
				if wasReadable {
					d.wantCommitted(t, "copies", slices.Concat(first, second))
				}
				spread(t, d.manualClient(t), "orders", third)
				app := d.startCopier(t, c.metadata)
				app.copyUntil(t, third)
				noError(t, app.commit(soon(t)))
				d.wantCommitted(t, "copies", slices.Concat(first, second, third))
			}
		})
	}
}

var noRebalanceDelay = []string{"--set", "group.initial.rebalance.delay.ms=0"}

// startWithHeldMarkers starts a source. After hold, its mirrors get nothing more from the broker that leads a partition.
func startWithHeldMarkers(t *testing.T) (east *datacenter, hold func(topic string, partition int32)) {
	t.Helper()
	behind, road := site.StartBehind(t, process.Spec{Cluster: "east", Args: noRebalanceDelay}, site.Filters{})
	east = &datacenter{behind, behind.Admin}
	return east, func(topic string, partition int32) {
		road.Kafka[east.partition(t, topic, partition).leader-1].Hold(link.Down, true)
	}
}

// markerWritten reports whether the leader of a partition of topic copies has no open transaction, mirrored or not.
func (d *datacenter) markerWritten(t *testing.T, partition int32) bool {
	t.Helper()
	described, err := d.kadm().DescribeProducers(soon(t), kadm.TopicsSet{"copies": {partition: {}}})
	noError(t, err)
	producers := described.SortedProducers()
	return len(producers) == 1 && producers[0].CurrentTxnStartOffset < 0
}

// stablePartitions counts the partitions of a topic that consumers can read to the end.
func (d *datacenter) stablePartitions(t *testing.T, topic string) (n int) {
	t.Helper()
	ends, err := d.kadm().ListEndOffsets(soon(t), topic)
	noError(t, err)
	stable, err := d.kadm().ListCommittedOffsets(soon(t), topic)
	noError(t, err)
	for partition, end := range ends[topic] {
		if stable[topic][partition].Offset >= end.Offset {
			n++
		}
	}
	return n
}

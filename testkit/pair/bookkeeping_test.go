package pair

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/batch"
	"lockstep/protocol/perr"
)

func controlBatches(t *testing.T, log []byte) (count int) {
	t.Helper()
	for len(log) > 0 {
		b, rest, err := batch.Parse(log)
		noError(t, err)
		if log = rest; b.IsControl() {
			count++
		}
	}
	return count
}

func TestMarkerOfMoveIsOnlyAGap(t *testing.T) {
	write := func(t *testing.T, d *datacenter, at int64) {
		noError(t, d.manualClient(t).ProduceSync(soon(t), &kgo.Record{Topic: "orders", Timestamp: time.UnixMilli(at)}).FirstErr())
	}
	eachMove(t, func(t *testing.T, writer *datacenter) func(*datacenter) {
		past := time.Now().Add(-time.Hour).UnixMilli()
		write(t, writer, past)
		writer.commitOffset(t, "registry", "orders", 1)
		return func(writer *datacenter) {
			write(t, writer, past+2)
			seen := writer.Consume(t, "orders", 0)
			if len(seen.Bases) != 2 || controlBatches(t, seen.Bytes) > 0 || controlBatches(t, writer.Stored(t, "orders", 0).Bytes) == 0 {
				t.Fatalf("a consumer gets offsets %v, want two records, and the markers for mirrors only", seen.Bases)
			}
			newest, err := writer.kadm().ListMaxTimestampOffsets(soon(t), "orders")
			noError(t, err)
			next, err := writer.kadm().ListOffsetsAfterMilli(soon(t), past+1, "orders")
			noError(t, err)
			for _, got := range []kadm.ListedOffset{newest["orders"][0], next["orders"][0]} {
				if got.Offset != seen.Bases[1] || got.Timestamp != past+2 {
					t.Errorf("a search by time finds %+v, want the record at %d", got, seen.Bases[1])
				}
			}
		}
	})
}

func TestConsumersSeeOnlyKafkasMarkers(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 3)
	east.mustProduce(t, "orders", 1, "input")
	app := east.startCopier(t, "private")
	for _, commit := range []bool{true, false} {
		if commit {
			noError(t, app.PollRecords(soon(t), 1).Err())
		}
		noError(t, app.Begin())
		noError(t, app.ProduceSync(soon(t), &kgo.Record{Topic: "orders", Value: []byte("output")}).FirstErr())
		if commit {
			noError(t, app.commit(soon(t)))
		}
	}
	// The failover aborts the second transaction, and its own marker is then the last batch.
	east.Kill()
	west.runMirrors(t, 0, "--failover --mirror dr --wait")
	west.wantCommitted(t, "orders", []string{"input", "output"})
	seen, stored := west.Consume(t, "orders", 0), west.Stored(t, "orders", 0)
	if len(seen.Bases) != 4 || controlBatches(t, seen.Bytes) != 2 || seen.HW != seen.Bases[3]+1 {
		t.Errorf("a consumer gets offsets %v and the end %d, want two records and two markers", seen.Bases, seen.HW)
	}
	for _, word := range []string{"copier", "private"} {
		if seen.Has(word) || !stored.Has(word) {
			t.Errorf("%q is shown to consumers: %t, to mirrors: %t", word, seen.Has(word), stored.Has(word))
		}
	}
	out, code := clusterctl(t, "consume", "orders", "--to-end", "--read-committed", "--bootstrap-server", west.Bootstrap()[0])
	if code != 0 {
		t.Errorf("consume --to-end exits with %d: %s", code, out)
	}
}

func TestNoPatternSelectsAKeptCopy(t *testing.T) {
	t.Parallel()
	source, destination := smallPair(t)
	source.createTopic(t, "eu.orders", 1)
	source.mustProduce(t, "eu.orders", 0, "deleted")
	destination.onMirror(t, 0, "", "--start", "--topics", ".*", "--sync", "--wait")
	kept := destination.oldCopyOf(t, "eu.orders", "deleted")
	source.recreate(t, "eu.orders")
	source.produceOnceOpen(t, "eu.orders", "current")
	source.Kill()
	destination.onMirror(t, 0, "", "--failover", "--wait")

	for group, opts := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
		member := destination.eagerClient(t, append(opts, kgo.ConsumerGroup(group), kgo.ConsumeRegex(), kgo.ConsumeTopics(`^.*\.orders.*$`))...)
		if got := member.PollFetches(soon(t)).Records(); len(got) != 1 || string(got[0].Value) != "current" {
			t.Errorf("group %s reads %d records, want only the current one", group, len(got))
		}
		if topics := member.GetConsumeTopics(); slices.Contains(topics, kept) {
			t.Errorf("group %s consumes %v", group, topics)
		}
	}
	described, err := destination.kadm().DescribeConsumerGroups(soon(t), "consumer")
	noError(t, err)
	if assigned := described.AssignedPartitions().Topics(); !slices.Equal(assigned, []string{"eu.orders"}) {
		t.Errorf("the coordinator assigns %v", assigned)
	}

	dirs, err := destination.kadm().DescribeAllLogDirs(soon(t), nil)
	noError(t, err)
	resources, err := (&kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(kmsg.ConfigResourceTypeTopic)}}).RequestWith(soon(t), destination.admin.Kafka)
	noError(t, err)
	if listed := fmt.Sprint(dirs, resources.ConfigResources); strings.Contains(listed, kept) || !strings.Contains(listed, "eu.orders") {
		t.Errorf("admin tools list %s", listed)
	}

	out, _ := clusterctl(t, "topics", "list", "--bootstrap-server", destination.Bootstrap()[0])
	wantText(t, out, kept)
	out, _ = clusterctl(t, "consume", kept, "--to-end", "--bootstrap-server", destination.Bootstrap()[0])
	wantText(t, out, "deleted")
}

func TestServiceListenerDoesNotKnowTheIDOfADeletedTopic(t *testing.T) {
	east, west := pairedSites(t, false)
	east.createTopic(t, "orders-eu", 1)
	east.produceOnceOpen(t, "orders-eu", "deleted")
	kept, id := west.oldCopyOf(t, "orders-eu", "deleted"), east.partition(t, "orders-eu", 0).topic
	east.recreate(t, "orders-eu")
	east.produceOnceOpen(t, "orders-eu", "current")
	loseWriter(t, false, east, west)
	west.AwaitServiceListener(t, true)
	app, err := kgo.NewClient(kgo.SeedBrokers(west.ServiceAddresses()...), kgo.ConsumeTopics(kept), kgo.ConsumerGroup("rescue"),
		kgo.ServerSideBalancer(), kgo.DisableAutoCommit())
	noError(t, err)
	defer app.Close()
	if got := app.PollFetches(soon(t)).Records(); len(got) != 1 || string(got[0].Value) != "deleted" {
		t.Errorf("a consumer of %s reads %d records, want the deleted one", kept, len(got))
	}
	noError(t, app.CommitUncommittedOffsets(soon(t)))
	west.wantGroupOffset(t, "rescue", kept, 1)
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Topics = []kmsg.FetchRequestTopic{{TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
	response, err := fetch.RequestWith(soon(t), app.SeedBrokers()[0])
	noError(t, err)
	if code := perr.Code(response.Topics[0].Partitions[0].ErrorCode); code != perr.UnknownTopicId {
		t.Errorf("a fetch with the deleted topic's id gets %s", code)
	}
	listed, err := kadm.NewClient(app).ListTopicsWithInternal(soon(t), kept)
	noError(t, err)
	deleteByID := func(id [16]byte, want perr.Code) {
		t.Helper()
		deleted, err := (&kmsg.DeleteTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}}).RequestWith(soon(t), app)
		noError(t, err)
		if got := deleted.Topics[0]; perr.Code(got.ErrorCode) != want || got.TopicID != id {
			t.Errorf("the deletion of id %x gets %+v, want %s", id, got, want)
		}
	}
	deleteByID(id, perr.UnknownTopicId)
	deleteByID(listed[kept].ID, perr.None)
}

package pair

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/clusterd/process"
	"lockstep/protocol/perr"
	site "lockstep/testkit/datacenter"
)

// The copy of the backlog leaves the mirror 30 s in debt. No ack may wait for that, at first or after the source restarts.
func TestSyncFetchesAreExemptFromQuotasFromTheFirstAck(t *testing.T) {
	t.Parallel()
	east, west := start(t, process.Spec{Cluster: "east", Brokers: 1}), start(t, process.Spec{Cluster: "west", Brokers: 1})
	east.createTopic(t, "orders", 1)
	east.mustProduce(t, "orders", 0, "small")
	east.mustProduce(t, "orders", 0, strings.Repeat("x", 900_000))
	altered, err := kadm.NewClient(east.Client(t)).AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id"}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 10_000}, {Key: "controller_mutation_rate", Remove: true}},
	}})
	noError(t, err)
	noError(t, altered[0].Err)

	west.Protect(t, "dr", east.Datacenter, "orders")
	east.wantAnswer(t, "orders", 0, acksAll(12*time.Second, "first"), perr.None)
	if west.metric(t, "lockstep_fetcher_throttled_total") == 0 {
		t.Error("the quota did not apply before the topic was SYNC")
	}
	// A divergence check is sent the first batch of the log, which is now the large one.
	_, err = kadm.NewClient(east.Client(t)).DeleteRecords(t.Context(), kadm.Offsets{"orders": {0: {Topic: "orders", At: 1}}})
	noError(t, err)
	east.Kill()
	east.restart(t)
	east.wantAnswer(t, "orders", 0, acksAll(20*time.Second, "after a divergence check"), perr.None)

	t.Log("the backlog of a release would take 15 minutes at that rate")
	west.Kill()
	east.runMirrors(t, 0, "--release-sync --mirror dr")
	for range 10 {
		east.mustProduce(t, "orders", 0, strings.Repeat("x", 900_000))
	}
	west.restart(t)
	east.awaitStatus(t, `"verdict": "PROTECTED"`)
}

func TestARecordOf110MiBIsMirrored(t *testing.T) {
	t.Parallel()
	const limit = 200 << 20
	raised := []string{"--set", fmt.Sprint("socket.request.max.bytes=", limit), "--set", fmt.Sprint("message.max.bytes=", limit)}
	east, west := mirroredPair(t, process.Spec{Cluster: "east", Brokers: 1, Args: raised}, process.Spec{Cluster: "west", Brokers: 2}, 1)
	ctx, cancel := context.WithTimeout(t.Context(), site.Patience)
	defer cancel()
	value := bytes.Repeat([]byte("x"), 110<<20)
	producer := east.Client(t, kgo.BrokerMaxWriteBytes(limit), kgo.ProducerBatchMaxBytes(limit), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProduceRequestTimeout(site.Patience))
	noError(t, producer.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: value}).FirstErr())
	fetched := west.Client(t, kgo.BrokerMaxReadBytes(limit), kgo.ConsumeTopics("orders")).PollRecords(ctx, 1)
	noError(t, fetched.Err())
	if !bytes.Equal(fetched.Records()[0].Value, value) {
		t.Error("west has another record")
	}
}

func TestRecordsWithoutTimestampsExpire(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, process.Spec{Cluster: "east", Brokers: 1, Args: []string{"--set", "log.retention.check.interval.ms=200"}},
		process.Spec{Cluster: "west", Brokers: 1}, 1)
	noError(t, east.Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Timestamp: time.UnixMilli(-1)}).FirstErr())
	east.Kill()
	east.restart(t)
	// The new leader lists no offset until the mirror has reported.
	admin := kadm.NewClient(east.Client(t))
	var got kadm.ListedOffset
	eventually(t, "the offsets can be listed", func() (string, bool) {
		listed, err := admin.ListMaxTimestampOffsets(t.Context(), "orders")
		noError(t, err)
		got = listed["orders"][0]
		return "OFFSET_NOT_AVAILABLE", !errors.Is(got.Err, kerr.OffsetNotAvailable)
	})
	if got.Err != nil || got.Timestamp != -1 || east.LogStart(t, "orders", 0) != 0 {
		t.Fatalf("the record has a timestamp, or is gone: %+v", got)
	}
	east.alterSetting(t, "orders", "retention.ms", "1000", nil)
	east.awaitFirstOffset(t, "orders", 1)
	west.awaitFirstOffset(t, "orders", 1)
}

func TestABrokerDescribesItsAddressesAndDefaults(t *testing.T) {
	t.Parallel()
	east := start(t, process.Spec{Cluster: "east", Brokers: 3})
	admin := kadm.NewClient(east.Client(t))
	described, err := admin.DescribeBrokerConfigs(t.Context(), 2)
	noError(t, err)
	dirs, err := admin.DescribeBrokerLogDirs(t.Context(), 2, nil)
	noError(t, err)
	got := map[string]string{}
	for _, c := range described[0].Configs {
		got[c.Key] = c.MaybeValue()
	}
	address := "PLAINTEXT://" + east.Bootstrap()[1]
	for name, want := range map[string]string{"default.replication.factor": "3", "min.insync.replicas": "2", "node.id": "2", "broker.id": "2",
		"listeners": address, "advertised.listeners": address, "log.dirs": dirs.Sorted()[0].Dir} {
		if got[name] != want {
			t.Errorf("%s is %q, want %q", name, got[name], want)
		}
	}
}

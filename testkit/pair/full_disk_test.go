//go:build linux

package pair

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"lockstep/clusterd/process"
	"lockstep/protocol/perr"
	"lockstep/testkit/testenv"
)

const (
	// volumeReserve is the reserve of a volume with the harness's 4 MiB segments.
	volumeReserve = 104 << 20
	memoryCap     = 1 << 30
	fullVolumes   = "kafka_log_volume_full"
)

// startCapped starts a cluster that dies if it allocates more than memoryCap, and fails the test if it exits.
func startCapped(t *testing.T, spec process.Spec) *datacenter {
	t.Helper()
	dc := start(t, spec)
	noError(t, unix.Prlimit(dc.PID, unix.RLIMIT_DATA, &unix.Rlimit{Cur: memoryCap, Max: memoryCap}, nil))
	t.Cleanup(func() {
		select {
		case <-dc.Done():
			t.Error("clusterd exited")
		default:
		}
	})
	return dc
}

// startOnSmallDisks gives each broker a file system of its own.
func startOnSmallDisks(t *testing.T, cluster string, brokers int) (dc *datacenter, disks []string) {
	t.Helper()
	root := smallDisk(t, "200m")
	for i := range brokers {
		dir := filepath.Join(root, fmt.Sprint("broker-", i+1))
		noError(t, os.Mkdir(dir, 0o700))
		noError(t, unix.Mount("tmpfs", dir, "tmpfs", 0, "size=200m")) // detached together with root
		disks = append(disks, dir)
	}
	return startCapped(t, process.Spec{Cluster: cluster, Brokers: brokers, Dir: root, Args: []string{"--set", "log.cleaner.backoff.ms=200"}}), disks
}

// leaveFree fills a small disk up to the given bytes and returns what undoes it.
func leaveFree(t *testing.T, disk string, bytes int64) (undo func()) {
	t.Helper()
	path := filepath.Join(disk, "filler")
	noError(t, os.Truncate(path, fill(t, path)-bytes))
	return func() { noError(t, os.Remove(path)) }
}

// writeInterleaved writes about 24 MiB to each of two topics, all with one key, so that they share every segment.
func (d *datacenter) writeInterleaved(t *testing.T, a, b string) {
	t.Helper()
	client := d.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordDeliveryTimeout(patience))
	defer client.Close()
	key, value := []byte("key"), make([]byte, 240<<10)
	for range 100 {
		noError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: a, Key: key, Value: value}, &kgo.Record{Topic: b, Key: key, Value: value}).FirstErr())
	}
}

func TestFullBrokerLeavesISRAndReturns(t *testing.T) {
	t.Parallel()
	dc, disks := startOnSmallDisks(t, "dc1", 3)
	dc.createTopic(t, "orders", 3)
	load := dc.ProduceAt(t, 1000, "orders", kgo.MetadataMinAge(100*time.Millisecond))
	load.AwaitMore(t, 200)
	awaitISR := func(member bool) {
		for index := range int32(3) {
			eventually(t, fmt.Sprint("broker 2 in the ISR: ", member), func() (string, bool) {
				isr := dc.Partition(t, "orders", index).ISR
				return fmt.Sprint(isr), slices.Contains(isr, 2) == member
			})
			dc.mustProduce(t, "orders", index, "probe")
		}
		load.AwaitMore(t, 200)
	}
	undo := leaveFree(t, disks[1], 0)
	awaitISR(false)
	undo()
	awaitISR(true)
	load.Finish(t)
	dc.stopBroker(t, 1)
	dc.stopBroker(t, 3)
	load.Check(t, dc.Datacenter)
}

func TestFullVolumeFreesItsOwnSpace(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for name, remedy := range map[string]func(*testing.T, *datacenter, *kadm.Client){
		"delete records": func(t *testing.T, dc *datacenter, _ *kadm.Client) { dc.mustDeleteRecords(t, "bulk", 100) },
		"delete topic":   func(t *testing.T, dc *datacenter, _ *kadm.Client) { dc.deleteTopic(t, "bulk") },
		"compact": func(t *testing.T, _ *datacenter, admin *kadm.Client) {
			altered, err := admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{
				{Name: "cleanup.policy", Value: new("compact")}, {Name: "max.compaction.lag.ms", Value: new("100")}}, "bulk")
			noError(t, err)
			noError(t, altered[0].Err)
		},
		"reassign": func(t *testing.T, _ *datacenter, admin *kadm.Client) {
			moved, err := admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"bulk": {0: {2}}})
			noError(t, errors.Join(err, moved.Error()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dc, disks := startOnSmallDisks(t, "dc1", 2)
			dc.createTopic(t, "bulk", 1)
			dc.createTopic(t, "orders", 1)
			dc.writeInterleaved(t, "bulk", "orders")
			leaveFree(t, disks[0], volumeReserve-12<<20)
			dc.awaitMetric(t, 1, fullVolumes)
			remedy(t, dc, kadm.NewClient(dc.Admin.Kafka))
			dc.awaitMetric(t, 0, fullVolumes)
			dc.awaitISR(t, "orders", 0, 2)
			dc.stopBroker(t, 2)
			dc.mustProduce(t, "orders", 0, "after")
			if got := len(dc.Consume(t, "orders", 0).Bases); got != 101 {
				t.Errorf("orders has %d batches, want 101", got)
			}
		})
	}
}

// fullDestination mirrors the SYNC topics bulk and orders to a site whose disk is full.
func fullDestination(t *testing.T) (source, destination *datacenter) {
	destination = startCapped(t, process.Spec{Cluster: "dc2", Brokers: 1, Dir: smallDisk(t, "200m")})
	source = startCapped(t, process.Spec{Cluster: "dc1", Brokers: 1, Dir: smallDisk(t, "200m")})
	destination.createMirror(t, "dr", source)
	for _, topic := range []string{"bulk", "orders"} {
		source.createTopic(t, topic, 1)
		destination.startSync(t, "dr", topic)
		destination.awaitSync(t, "dr", topic)
	}
	source.writeInterleaved(t, "bulk", "orders")
	leaveFree(t, destination.Dir, volumeReserve-12<<20)
	destination.awaitMetric(t, 1, fullVolumes)
	return source, destination
}

func TestPruningADeletedCopyFreesAFullDestination(t *testing.T) {
	t.Parallel()
	source, destination := fullDestination(t)
	source.produce(t, "bulk", 0, send{14, 1, patience, "pending"})
	source.deleteTopic(t, "bulk")
	destination.awaitDeletedCopies(t, 1)
	destination.awaitStatus(t, `"kept-copies"`, "--prune --mirror dr")
	destination.runMirrors(t, 0, "--prune --mirror dr")
	destination.awaitMetric(t, 0, fullVolumes)
	source.produceOnceOpen(t, "orders", "after")
	source.sameLogAs(t, destination, "orders", 1)
}

func TestFullDestinationIsReportedAndFollowsDeletions(t *testing.T) {
	t.Parallel()
	source, destination := fullDestination(t)

	// The unacknowledged record puts a batch that cannot be appended into every fetch response for bulk.
	source.produce(t, "bulk", 0, send{14, 1, patience, "pending"})
	if a := source.produce(t, "orders", 0, acksAll(patience, "refused")); a.code == perr.None || !strings.Contains(a.text, "mirror dr of cluster dc2 has a full disk") {
		t.Errorf("produce: %s", a)
	}
	if code, body := destination.Get(t, "/health/mirrors"); code != http.StatusServiceUnavailable || !strings.Contains(body, "almost full") {
		t.Errorf("health: %d %s", code, body)
	}
	source.awaitMetric(t, 2, "kafka_server_mirror_gate_disk_full", "mirror", "dr")

	source.mustDeleteRecords(t, "bulk", 100)
	source.awaitMetric(t, 0, "kafka_server_mirror_gate_disk_full", "mirror", "dr")
	source.mustProduce(t, "bulk", 0, "after")
	source.mustProduce(t, "orders", 0, "after")
	source.sameLogAs(t, destination, "orders", 1)
	eventually(t, "the mirror is healthy", func() (string, bool) {
		code, body := destination.Get(t, "/health/mirrors")
		return body, code == http.StatusOK
	})
}

// The default layout has all volumes on one disk, so they fill at about the same time.
func TestProducerFillsSharedDisk(t *testing.T) {
	t.Parallel()
	dc := startCapped(t, process.Spec{Cluster: "dc1", Dir: smallDisk(t, "240m")})
	dc.createTopic(t, "bulk", 1)
	dc.createTopic(t, "orders", 3)
	load := dc.ProduceAt(t, 200, "orders", kgo.MetadataMinAge(100*time.Millisecond))
	value := strings.Repeat("x", 500<<10)
	eventually(t, "writes are refused", func() (string, bool) {
		a := dc.produce(t, "bulk", 0, acksAll(patience, value))
		return a.String(), a.code == perr.KafkaStorageError && dc.Metric(t, fullVolumes) >= 2
	})
	dc.deleteTopic(t, "bulk")
	dc.awaitMetric(t, 0, fullVolumes)
	load.AwaitMore(t, 100)
	load.Finish(t)
	load.Check(t, dc.Datacenter)
}

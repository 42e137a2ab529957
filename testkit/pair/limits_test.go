//go:build linux

package pair

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	coordinator "lockstep/actors/core/group"
	"lockstep/clusterd/process"
)

func TestIdleConnectionsCannotStarveVolumes(t *testing.T) {
	t.Parallel()
	limited := filepath.Join(t.TempDir(), "clusterd")
	script := fmt.Sprintf("#!/bin/sh\nulimit -n 256\nexec %q \"$@\"\n", products(t).Clusterd)
	syscall.ForkLock.RLock() // a child forked while the script is open for writing would make it busy
	err := os.WriteFile(limited, []byte(script), 0o700)
	syscall.ForkLock.RUnlock()
	noError(t, err)
	dc := startCapped(t, process.Spec{Cluster: "dc1", Binary: limited})
	dc.createTopic(t, "orders", 3)
	dc.createTopic(t, "bulk", 1)
	load := dc.ProduceAt(t, 500, "orders")
	load.AwaitMore(t, 100)

	var idle []net.Conn
	for _, address := range append(dc.Bootstrap(), dc.HTTP, fmt.Sprint("127.0.0.1:", dc.NATSPort)) {
		for range 260 {
			conn, err := net.Dial("tcp", address)
			noError(t, err)
			idle = append(idle, conn)
		}
	}
	eventually(t, "a new client gets in", func() (string, bool) {
		client, err := kgo.NewClient(kgo.SeedBrokers(dc.Bootstrap()...))
		noError(t, err)
		defer client.Close()
		err = client.Ping(t.Context())
		return fmt.Sprint(err), err == nil
	})
	dc.writeInterleaved(t, "bulk", "bulk") // every volume needs a dozen new segments
	if code, body := dc.Get(t, "/livez"); code != http.StatusOK {
		t.Errorf("livez: %d %s", code, body)
	}
	for _, protocol := range []string{"kafka", "http"} {
		if dc.Metric(t, "kafka_server_connection_budget_dropped_total", "protocol", protocol) == 0 {
			t.Errorf("no %s connection was counted as dropped", protocol)
		}
	}
	if lost := dc.Metric(t, "kafka_log_logmanager_offlinelogdirectorycount"); lost > 0 {
		t.Errorf("%v volumes are offline", lost)
	}
	t.Logf("%v descriptors open, %v Kafka connections allowed", dc.Metric(t, "process_open_fds"), dc.Metric(t, "kafka_server_connection_budget", "protocol", "kafka"))

	for _, conn := range idle {
		noError(t, conn.Close())
	}
	load.AwaitMore(t, 100)
	load.Finish(t)
	load.Check(t, dc.Datacenter)
}

func TestLimitsRefuseOnlyWhatIsNew(t *testing.T) {
	t.Parallel()
	source := start(t, process.Spec{Cluster: "dc1", Brokers: 1})
	dc := startCapped(t, process.Spec{Cluster: "dc2", Brokers: 1, Args: []string{"--set", "lockstep.max.topics=2",
		"--set", "lockstep.max.partitions=5", "--set", "lockstep.max.mirrors=2", "--set", "lockstep.group.shard.max.groups=1"}})
	admin, ctx := kadm.NewClient(dc.Admin.Kafka), t.Context()
	refused := func(err error, message, want string) {
		t.Helper()
		if !errors.Is(err, kerr.PolicyViolation) || !strings.Contains(message, want) {
			t.Errorf("got %v %q, want a refusal with %q", err, message, want)
		}
	}
	setLimits := func(value string) {
		altered, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{
			{Name: "lockstep.max.topics", Value: &value}, {Name: "lockstep.max.partitions", Value: &value}, {Name: "lockstep.max.mirrors", Value: &value}})
		noError(t, err)
		noError(t, altered[0].Err)
	}

	dc.createTopic(t, "a", 3)
	created, err := admin.CreateTopic(ctx, 3, 1, nil, "b")
	refused(err, created.ErrMessage, "lockstep.max.partitions is 5")
	dc.createTopic(t, "b", 2)
	created, err = admin.CreateTopic(ctx, 1, 1, nil, "c")
	refused(err, created.ErrMessage, "lockstep.max.topics is 2")
	grown, err := admin.UpdatePartitions(ctx, 4, "a")
	noError(t, err)
	refused(grown["a"].Err, grown["a"].ErrMessage, "lockstep.max.partitions is 5")

	var offsets kadm.Offsets
	offsets.AddOffset("a", 0, 0, -1)
	for i := 0; err == nil && i <= coordinator.Shards; i++ {
		err = admin.CommitAllOffsets(ctx, fmt.Sprint("group-", i), offsets)
	}
	refused(err, "", "")
	dc.logged(t, "lockstep.group.shard.max.groups is 1")

	dc.createMirror(t, "dr", source)
	var creating sync.WaitGroup
	var mirrors atomic.Int32
	for i := range 5 {
		creating.Go(func() {
			_, err := dc.Admin.CreateMirror(ctx, fmt.Sprint("more-", i), map[string]string{"bootstrap.servers": source.Bootstrap()[0]})
			if err == nil {
				mirrors.Add(1)
			} else if !strings.Contains(err.Error(), "lockstep.max.mirrors is 2") {
				t.Error(err)
			}
		})
	}
	if creating.Wait(); mirrors.Load() != 1 {
		t.Errorf("%d concurrent mirrors were created, want 1", mirrors.Load())
	}

	source.createTopic(t, "orders", 1)
	dc.startSync(t, "dr", "orders")
	dc.awaitTopic(t, "dr", "orders", "held up by the limit", func(now described) bool { return strings.Contains(sight(now), "lockstep.max.topics") })
	setLimits("10")
	dc.awaitSync(t, "dr", "orders")
	dc.runMirrors(t, 0, "--recover --mirror dr --topics orders") // scripts written for 0.3 do this

	dc.mustProduce(t, "b", 1, "kept")
	setLimits("1")
	dc.Kill()
	dc.restart(t)
	dc.mustProduce(t, "b", 1, "above the limits")
	source.mustProduce(t, "orders", 0, "above the limits")
	if !dc.consume(t, "b", 1).has("kept") {
		t.Error("a record is missing after a restart above the limits")
	}
}

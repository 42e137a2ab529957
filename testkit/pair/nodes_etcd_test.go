package pair

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/clusterd/process"
	site "lockstep/testkit/datacenter"
	"lockstep/testkit/testenv"
)

func TestRestoredEtcdIsRebuiltUnderLoad(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	etcd, backup := site.StartEtcd(t, 1), filepath.Join(t.TempDir(), "backup.db")
	d := site.StartNodes(t, process.Spec{Cluster: "east"}, site.NodeOptions{Etcd: etcd.Endpoints()})
	noError(t, etcd.Snapshot(backup))
	d.CreateTopic(t, "orders", 3)
	load := d.ProduceAt(t, 100, "orders", kgo.MetadataMinAge(100*time.Millisecond))
	load.AwaitMore(t, 20)
	adm := kadm.NewClient(d.Admin.Kafka)
	noError(t, adm.CommitAllOffsets(t.Context(), "billing", kadm.OffsetsList{{Topic: "orders", At: 7, LeaderEpoch: -1}}.Offsets()))
	rebuild := func(wantCode int, want string, flags ...string) {
		t.Helper()
		args := append([]string{"rebuild-etcd", "--etcd", etcd.Endpoints()[0], "--etcd-prefix", "/lockstep/east"}, flags...)
		if out, code := site.Command(t, d.Binary, args...); code != wantCode || !strings.Contains(out, want) {
			t.Fatalf("exit code %d, want %d and %q:\n%s", code, wantCode, want, out)
		}
	}

	controller := d.Controller(t)
	controller.Kill()
	noError(t, etcd.Restore(backup, "--bump-revision=1000000", "--mark-compacted"))
	controller.Launch(t)
	for _, n := range d.Nodes {
		site.Eventually(t, "the node reports the restore", func() (string, bool) {
			return n.Log(), strings.Contains(n.Log(), "etcd was restored from an old backup")
		})
	}
	site.Eventually(t, "the waiting node refuses clients", func() (string, bool) {
		conn, err := net.Dial("tcp", controller.Bootstrap()[0])
		if err == nil {
			err = conn.Close()
		}
		return fmt.Sprint(err), errors.Is(err, syscall.ECONNREFUSED)
	})
	wantExit(t, 2, []string{"doctor", "--bootstrap-server", d.Node(controller.ID%3 + 1).Bootstrap()[0]}, "the site has no controller")
	rebuild(1, "--without-node 9 is not a node of this site", "--without-node=9")
	rebuild(0, `"nodes":[1,2,3]`, "--json")

	d.AwaitReady(t)
	load.AwaitMore(t, 20)
	load.Finish(t)
	load.Check(t, d)
	site.Eventually(t, "the group has its offset", func() (string, bool) {
		offsets, err := adm.FetchOffsets(t.Context(), "billing")
		return fmt.Sprint(offsets, err), offsets["orders"][0].At == 7
	})
}

func TestGroupConsumerCommandOutlastsTheController(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	d := site.StartNodes(t, process.Spec{Cluster: "east"}, site.NodeOptions{})
	d.CreateTopic(t, "orders", 3)
	load := d.ProduceAt(t, 50, "orders", kgo.MetadataMinAge(100*time.Millisecond))
	ctx, cancel := context.WithTimeout(t.Context(), 2*site.Patience)
	defer cancel()
	consume := exec.CommandContext(ctx, site.Products(t).Clusterctl, "consume", "orders", "--group", "billing", "--max-messages", "600",
		"--bootstrap-server", strings.Join(d.Bootstrap(), ","))
	consume.Stderr = t.Output()
	noError(t, consume.Start())
	site.Eventually(t, "the consumer has committed", func() (string, bool) {
		offsets, err := kadm.NewClient(d.Admin.Kafka).FetchOffsets(ctx, "billing")
		return fmt.Sprint(err), len(offsets["orders"]) > 0
	})
	d.Controller(t).Kill()
	if err := consume.Wait(); err != nil {
		t.Errorf("clusterctl consume: %v", err)
	}
	load.Finish(t)
}

package pair

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/clusterd/process"
	"lockstep/journal"
	"lockstep/testkit/binaries"
	site "lockstep/testkit/datacenter"
)

// onEachEtcd runs a test on the oldest and the newest supported version.
func onEachEtcd(t *testing.T, o binaries.EtcdOptions, test func(t *testing.T, etcd *binaries.EtcdCluster, oldest bool)) {
	t.Parallel()
	for name, oldest := range map[string]bool{"oldest": true, "newest": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			site.Products(t)
			o := o
			o.Dir, o.Oldest = t.TempDir(), oldest
			etcd, err := binaries.StartEtcd(o)
			noError(t, err)
			t.Cleanup(etcd.Close)
			test(t, etcd, oldest)
		})
	}
}

// addEtcdUser turns logins on, and lets user east with the password "secret" use the prefix of site east.
func addEtcdUser(t *testing.T, etcd *binaries.EtcdCluster) {
	t.Helper()
	for _, command := range []string{"user add root:root", "user add east:secret", "role add east",
		"role grant-permission east --prefix readwrite /lockstep/east/", "user grant-role east east", "auth enable"} {
		_, err := etcd.Ctl(strings.Fields(command)...)
		noError(t, err)
	}
}

func awaitPrinted(t *testing.T, pattern string, args ...string) {
	t.Helper()
	site.Eventually(t, fmt.Sprintf("clusterctl %s prints %q", args[0], pattern), func() (string, bool) {
		out, _ := site.Clusterctl(t, args...)
		return out, regexp.MustCompile(pattern).MatchString(unwrapped(out))
	})
}

func TestLargeCommitsDoNotFillEtcd(t *testing.T) {
	o := binaries.EtcdOptions{Members: 1, Flags: []string{"--quota-backend-bytes=33554432", "--auto-compaction-retention=2s", "--bcrypt-cost=4"}}
	onEachEtcd(t, o, func(t *testing.T, etcd *binaries.EtcdCluster, oldest bool) {
		addEtcdUser(t, etcd)
		password := filepath.Join(t.TempDir(), "password")
		noError(t, os.WriteFile(password, []byte("secret"), 0o600))
		d := site.StartNodes(t, process.Spec{Cluster: "east", Brokers: 1, Args: []string{"--etcd-user", "east", "--etcd-password-file", password}},
			site.NodeOptions{Etcd: etcd.Endpoints()})
		d.CreateTopic(t, "orders", 150)
		for round := range int64(60) { // 600 kB each
			var offsets kadm.Offsets
			for p := range int32(150) {
				offsets.Add(kadm.Offset{Topic: "orders", Partition: p, At: round, LeaderEpoch: -1, Metadata: strings.Repeat("m", 4000)})
			}
			site.Eventually(t, "the commit succeeds", func() (string, bool) {
				err := kadm.NewClient(d.Admin.Kafka).CommitAllOffsets(t.Context(), "billing", offsets)
				return fmt.Sprint(err), err == nil
			})
		}
		site.Eventually(t, "the metrics show a small, compacted etcd", func() (string, bool) {
			page := d.Metrics(t)
			inUse, _ := page.Sum("kafka_server_node_etcd_in_use_bytes")
			quota, _ := page.Sum("kafka_server_node_etcd_quota_bytes")
			age, dated := page.Sum("kafka_server_node_etcd_oldest_revision_age_seconds")
			return fmt.Sprint(inUse, quota, age), inUse < 8<<20 && quota == 32<<20 && dated && age < 10
		})
		version := map[bool]string{true: journal.MinEtcdVersion, false: `3\.\S+`}[oldest]
		awaitPrinted(t, "etcd "+version+`: size \d+ MiB .* quota 32 MiB, age of the oldest revision \d+s`, "doctor", "--bootstrap-server", d.Bootstrap()[0])
	})
}

func TestFullEtcdHasAWayOut(t *testing.T) {
	onEachEtcd(t, binaries.EtcdOptions{Members: 1, Flags: []string{"--quota-backend-bytes=2097152"}}, func(t *testing.T, etcd *binaries.EtcdCluster, _ bool) {
		d := site.StartNodes(t, process.Spec{Cluster: "east", Brokers: 2}, site.NodeOptions{Etcd: etcd.Endpoints()})
		controller := d.Controller(t)
		other := d.Node(3 - controller.ID)
		fill := func(key func(int) string) {
			for i, err := 0, error(nil); err == nil; i++ {
				_, err = etcd.Ctl("put", key(i), strings.Repeat("x", 120_000))
			}
			site.Eventually(t, "the node notices", func() (string, bool) { return "", controller.Metric(t, "kafka_server_node_etcd_usable") == 0 })
		}
		fill(func(int) string { return "/history" })
		for _, n := range d.Nodes {
			ctx, cancel := context.WithTimeout(t.Context(), site.Patience)
			id, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, d.Admin.Kafka.Broker(int(n.ID)))
			if cancel(); err != nil || id.ErrorCode != 0 || n.Metric(t, "kafka_server_node_lease_valid") != 1 {
				t.Fatalf("node %d has no lease, or no id for its first producer: %+v, %v", n.ID, id, err)
			}
		}
		other.Kill()
		other.Launch(t)
		awaitPrinted(t, "waits to join its site: .*etcd is full", "status", "--http", other.HTTP)
		freeEtcd(t, etcd)
		other.AwaitReady(t)

		fill(func(i int) string { return fmt.Sprint("/live/", i) })
		noError(t, etcd.Reconfigure("--quota-backend-bytes=16777216"))
		freeEtcd(t, etcd)
		site.Eventually(t, "the site can write", func() (string, bool) {
			_, err := kadm.NewClient(d.Admin.Kafka).CreateTopic(t.Context(), 1, 2, nil, fmt.Sprint("orders-", time.Now().UnixNano()))
			return fmt.Sprint(err), err == nil
		})
	})
}

// freeEtcd runs the commands of the manual.
func freeEtcd(t *testing.T, etcd *binaries.EtcdCluster) {
	t.Helper()
	page, err := os.ReadFile("../../docs/etcd.md")
	noError(t, err)
	etcdctl, err := binaries.Etcdctl()
	noError(t, err)
	_, err = etcd.Leader()
	noError(t, err)
	commands := regexp.MustCompile("(?s)## etcd is full.*?```sh\n(.*?)```").FindSubmatch(page)[1]
	script := fmt.Sprintf("etcdctl() { %q --endpoints %q --command-timeout 1m \"$@\"; }\n%s", etcdctl, etcd.Endpoints()[0], commands)
	if out, code := site.Command(t, "bash", "-c", script); code != 0 {
		t.Fatalf("exit code %d:\n%s", code, out)
	}
}

func TestNodeIsFencedOnlyAfterItDistrustsARevokedLease(t *testing.T) {
	onEachEtcd(t, binaries.EtcdOptions{}, func(t *testing.T, etcd *binaries.EtcdCluster, _ bool) {
		d := site.StartNodes(t, process.Spec{Cluster: "east"}, site.NodeOptions{Etcd: etcd.Endpoints(), Proxied: true})
		d.CreateTopic(t, "orders", 3)
		load := d.ProduceAt(t, 50, "orders", kgo.MetadataMinAge(100*time.Millisecond))
		leader, err := etcd.Leader()
		noError(t, err)
		etcd.Pause(leader)
		load.AwaitMore(t, 300) // longer than a lease
		victim := d.Controller(t)
		key, err := etcd.Ctl("get", fmt.Sprint("/lockstep/east/members/nodes/", victim.ID), "--write-out", "fields", "--hex")
		noError(t, err)
		for _, w := range append(d.PeerWires(victim.ID), victim.EtcdWires...) {
			w.Close()
		}
		// The paused leader revokes the lease only if it wins a race as it resumes, so the test does so too.
		// On an overloaded machine the lease may have expired already.
		if lease := regexp.MustCompile(`"Lease" : (\w+)`).FindStringSubmatch(key); lease != nil {
			if _, err := etcd.Ctl("lease", "revoke", lease[1]); err != nil && !strings.Contains(err.Error(), "lease not found") {
				t.Fatal(err)
			}
		}
		etcd.Resume(leader)
		site.Eventually(t, "the node is fenced", func() (string, bool) {
			_, brokers := d.Node(victim.ID%3+1).Get(t, "/v1/brokers")
			return brokers, strings.Contains(brokers, fmt.Sprintf(`"id":%d,"live":false`, victim.ID))
		})
		if victim.Metric(t, "kafka_server_node_lease_valid") != 0 {
			t.Error("the fenced node still trusts its lease")
		}
		load.End()
	})
}

package pair

import (
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"lockstep/clusterd/process"
	"lockstep/testkit/authority"
	"lockstep/testkit/binaries"
	site "lockstep/testkit/datacenter"
)

// nodeSite is three nodes with a secured etcd, peer TLS, racks, an authorizer, and a second listener that needs a login.
type nodeSite struct {
	*site.Datacenter
	adm *kadm.Client
}

func TestAnyNodeServesAnyClient(t *testing.T) {
	t.Parallel()
	site.Products(t)
	ca, logins := authority.New(t, "nodes"), site.Ports(t, 3)
	issued := ca.Issue(pkix.Name{CommonName: "node"}, nil)
	caFile, cert, key := ca.File("ca", ca.PEM), ca.File("cert", issued.Chain), ca.File("key", issued.Key)
	etcd, err := binaries.StartEtcd(binaries.EtcdOptions{Dir: t.TempDir(), Members: 1, CA: caFile, Cert: cert, Key: key, Flags: []string{"--bcrypt-cost=4"}})
	noError(t, err)
	t.Cleanup(etcd.Close)
	addEtcdUser(t, etcd)
	d := site.StartNodes(t, process.Spec{Cluster: "east", Args: []string{
		"--peer-ca", caFile, "--peer-cert", cert, "--peer-key", key,
		"--etcd-ca", caFile, "--etcd-cert", cert, "--etcd-key", key, "--etcd-user", "east", "--etcd-password-file", ca.File("password", "secret\n"),
		"--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "--set", "super.users=User:ANONYMOUS",
		"--set", "sasl.enabled.mechanisms=SCRAM-SHA-256", "--set", "auto.create.topics.enable=true",
		"--node-lease", "10s", // a busy test machine must not depose the controller
		"--set", "log.retention.check.interval.ms=500", // periodic work must also run on nodes that are not the controller
	}}, site.NodeOptions{Etcd: etcd.Endpoints(), Args: func(id int32) []string {
		return []string{"--rack", fmt.Sprint("zone-", id), "--kafka-listen", fmt.Sprint("SASL_PLAINTEXT://127.0.0.1:", logins+int(id)-1)}
	}})
	s := nodeSite{d, kadm.NewClient(d.Admin.Kafka)}
	d.CreateTopic(t, "orders", 3)
	t.Run("forwarding keeps the principal and the listener", s.forwarding)
	t.Run("each node has its own settings", s.brokerSettings)
	t.Run("restarts fail no produce", s.restarts)
	t.Run("wrong flags are refused", s.wrongFlags)
	t.Run("a node that waits for etcd is live and not ready", func(t *testing.T) {
		etcd.Kill(0)
		n := d.Node(3)
		n.Launch(t)
		site.Eventually(t, "the node begins to join", func() (string, bool) { return n.Log(), strings.Contains(n.Log(), "joining the site") })
		live, _ := n.Get(t, "/livez")
		ready, _ := n.Get(t, "/readyz")
		if err := n.Stop(site.Patience); err != nil || live != http.StatusOK || ready != http.StatusServiceUnavailable {
			t.Errorf("/livez %d, /readyz %d, SIGTERM: %v", live, ready, err)
		}
	})
}

func (s nodeSite) forwarding(t *testing.T) {
	ctx := t.Context()
	users, err := s.adm.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "app", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}})
	_, aclErr := s.adm.CreateACLs(ctx, kadm.NewACLs().Allow("User:app").AllowHosts("127.0.0.1").Topics("app-").
		ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpAll))
	noError(t, errors.Join(err, users.Error(), aclErr))
	addresses := s.BootstrapOf("SASL_PLAINTEXT")
	app, err := kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.SASL(scram.Auth{User: "app", Pass: "secret"}.AsSha256Mechanism()))
	noError(t, err)
	defer app.Close()
	nodes := app.SeedBrokers()
	for i, node := range nodes {
		made, implied := fmt.Sprint("app-made-", i), fmt.Sprint("app-implied-", i)
		created, err := (&kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: made, NumPartitions: 1, ReplicationFactor: 3}, {Topic: "other", NumPartitions: 1, ReplicationFactor: 3},
		}}).RequestWith(ctx, node)
		if err != nil || created.Topics[0].ErrorCode != 0 || created.Topics[1].ErrorCode != kerr.TopicAuthorizationFailed.Code {
			t.Fatalf("CreateTopics at node %d: %+v, %v", i+1, created, err)
		}
		var seen *kmsg.MetadataResponse
		site.Eventually(t, "the topic is created on demand", func() (string, bool) {
			seen, err = (&kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &implied}}}).RequestWith(ctx, node)
			return fmt.Sprint(seen, err), err == nil && seen.Topics[0].ErrorCode == 0 && len(seen.Brokers) == 3
		})
		for _, b := range seen.Brokers {
			if net.JoinHostPort(b.Host, fmt.Sprint(b.Port)) != addresses[b.NodeID-1] || b.Rack == nil || *b.Rack != fmt.Sprint("zone-", b.NodeID) {
				t.Errorf("node %d describes %+v", i+1, b)
			}
		}
	}
}

func (s nodeSite) brokerSettings(t *testing.T) {
	const name = "log.cleaner.backoff.ms"
	for _, n := range s.Nodes {
		altered, err := s.adm.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: name, Value: new(fmt.Sprint(n.ID, "000"))}}, n.ID)
		if err != nil || altered[0].Err != nil {
			t.Fatal(altered, err)
		}
	}
	described, err := s.adm.DescribeBrokerConfigs(t.Context(), 1, 2, 3)
	if err != nil || len(described) != 3 {
		t.Fatal(described, err)
	}
	for _, node := range described {
		if !slices.ContainsFunc(node.Configs, func(c kadm.Config) bool { return c.Key == name && c.MaybeValue() == node.Name+"000" }) {
			t.Errorf("node %s lacks its own %s", node.Name, name)
		}
	}
}

func (s nodeSite) restarts(t *testing.T) {
	load := s.ProduceAt(t, 200, "orders", kgo.MetadataMinAge(100*time.Millisecond))
	load.AwaitMore(t, 20)
	noError(t, s.adm.CommitAllOffsets(t.Context(), "billing", kadm.OffsetsList{{Topic: "orders", At: 7, LeaderEpoch: -1}}.Offsets()))
	s.RollingRestart(t)
	controller := s.Controller(t)
	controller.Kill()
	site.Eventually(t, "the next controller has the group's offset", func() (string, bool) {
		// A franz-go client that only fetches offsets keeps dialling the coordinator that it has cached.
		fresh, err := kadm.NewOptClient(kgo.SeedBrokers(s.Node(controller.ID%3 + 1).Bootstrap()...))
		noError(t, err)
		defer fresh.Close()
		offsets, err := fresh.FetchOffsets(t.Context(), "billing")
		return fmt.Sprint(offsets, err), offsets["orders"][0].At == 7
	})
	controller.Restart(t)
	s.AwaitReady(t)
	load.AwaitMore(t, 20)
	if n, err := load.Failed(); n > 0 { // before Finish, which cancels the records in flight
		t.Errorf("%d produces failed: %v", n, err)
	}
	load.Finish(t)
	load.Check(t, s.Datacenter)
}

func (s nodeSite) wrongFlags(t *testing.T) {
	n := s.Node(3)
	noError(t, n.Stop(site.Patience))
	for want, change := range map[string]func(*process.Spec){
		"belongs to node 3, not to --node-id 4": func(s *process.Spec) { s.NodeID = 4 },
		"start it with --etcd":                  func(s *process.Spec) { s.Etcd, s.Args = nil, nil },
		"give each cluster its own prefix":      func(s *process.Spec) { s.Cluster, s.Dir = "west", t.TempDir() },
	} {
		spec := n.Spec
		change(&spec)
		refused(t, "wrong flags", spec, want)
	}
}

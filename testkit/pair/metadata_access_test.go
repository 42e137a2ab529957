package pair

import (
	"crypto/x509/pkix"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"lockstep/clusterd/process"
	"lockstep/testkit/authority"
	site "lockstep/testkit/datacenter"
)

var withAuthorizer = []string{"--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "--set", "super.users=User:ANONYMOUS"}

func mayWriteOrders(users ...string) *kadm.ACLBuilder {
	return kadm.NewACLs().Allow(users...).AllowHosts("*").Topics("orders").Operations(kadm.OpWrite).ResourcePatternType(kadm.ACLPatternLiteral)
}

func (d *datacenter) allowWriters(t *testing.T, users ...string) {
	t.Helper()
	_, err := d.kadm().CreateACLs(t.Context(), mayWriteOrders(users...))
	noError(t, err)
}

func (d *datacenter) revokeWriters(t *testing.T, users ...string) {
	t.Helper()
	_, err := d.kadm().DeleteACLs(t.Context(), mayWriteOrders(users...))
	noError(t, err)
}

// alterQuota sets or removes a produce quota of 4321 bytes/s for user shop.
func (d *datacenter) alterQuota(t *testing.T, remove bool) {
	t.Helper()
	_, err := d.kadm().AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("shop")}},
		Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 4321, Remove: remove}}}})
	noError(t, err)
}

func (d *datacenter) awaitWriters(t *testing.T, want ...string) {
	t.Helper()
	eventually(t, fmt.Sprint("writers ", want), func() (string, bool) {
		results, err := d.kadm().DescribeACLs(t.Context(), mayWriteOrders())
		var got []string
		for _, r := range results {
			for _, acl := range r.Described {
				got = append(got, acl.Principal)
			}
		}
		slices.Sort(got)
		return fmt.Sprint(got, err), err == nil && slices.Equal(got, want)
	})
}

// scramListener returns the arguments of a SCRAM listener and the address of its first broker.
func scramListener(t *testing.T, protocol string) (args []string, address string) {
	t.Helper()
	port := site.Ports(t, 3)
	address = fmt.Sprint("127.0.0.1:", port)
	return []string{"--kafka-listen", protocol + "://" + address, "--set", "sasl.enabled.mechanisms=SCRAM-SHA-512"}, address
}

func TestACLsAndQuotasSyncOverSASLSSL(t *testing.T) {
	eachSyncMethod(t, func(t *testing.T, sourceArgs []string) {
		ca := authority.New(t, "ours")
		broker := ca.Issue(pkix.Name{CommonName: "broker"}, nil)
		trust, secret := ca.File("ca.pem", ca.PEM), ca.File("secret.properties", "password="+mirrorPassword+"\n")
		listener, address := scramListener(t, "SASL_SSL")
		source := start(t, process.Spec{Cluster: "dc1", Args: slices.Concat(sourceArgs, withAuthorizer, listener,
			[]string{"--set", "ssl.keystore.location=" + ca.File("broker.pem", broker.Chain, broker.Key)})})
		destination := start(t, process.Spec{Cluster: "dc2", Args: slices.Concat(withAuthorizer, []string{"--mirror-secrets", filepath.Dir(secret)})})
		source.createTopic(t, "orders", 1)
		source.setPassword(t, "dr", mirrorPassword)
		source.grant(t, []string{"orders"}, kadm.OpRead, kadm.OpDescribeConfigs)
		source.allowWriters(t, "User:both", "User:shop")
		destination.allowWriters(t, "User:both", "User:local")
		destination.createMirror(t, "dr", source, "bootstrap.servers", address, "security.protocol", "SASL_SSL", "sasl.mechanism", "SCRAM-SHA-512",
			"ssl.truststore.type", "PEM", "ssl.truststore.location", trust, "metadata.refresh.interval.ms", "200", "lockstep.quotas.sync", "true",
			"sasl.jaas.config", `org.apache.kafka.common.security.scram.ScramLoginModule required username="dr" password="${file:`+secret+`:password}";`)
		destination.mustCLI(t, "--start", "--mirror", "dr", "--topics", "orders")
		destination.awaitMetadata(t, "needs DESCRIBE on the source cluster", "needs DESCRIBE on the group")
		source.grant(t, nil, kadm.OpDescribe, kadm.OpDescribeConfigs)
		destination.awaitWriters(t, "User:both", "User:local", "User:shop")

		destination.Kill()
		source.revokeWriters(t, "User:both", "User:shop")
		destination.restart(t)
		destination.awaitWriters(t, "User:both", "User:local")

		for _, remove := range []bool{false, true} {
			source.alterQuota(t, remove)
			eventually(t, "the quota follows", func() (string, bool) {
				quotas, err := destination.kadm().DescribeClientQuotas(t.Context(), false, nil)
				seen := fmt.Sprint(quotas, err)
				return seen, err == nil && strings.Contains(seen, "4321") != remove
			})
		}
	})
}

func TestSitesThatMirrorEachOtherDoNotResurrectACLs(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, process.Spec{Cluster: "dc1", Args: withAuthorizer}, process.Spec{Cluster: "dc2", Args: withAuthorizer}, 1)
	west.createTopic(t, "refunds", 1)
	east.createMirror(t, "back", west)
	east.startSync(t, "back", "refunds")
	east.allowWriters(t, "User:east")
	west.awaitWriters(t, "User:east")
	west.allowWriters(t, "User:west")
	east.awaitWriters(t, "User:east", "User:west")
	east.revokeWriters(t, "User:east")
	west.allowWriters(t, "User:last")
	west.awaitWriters(t, "User:last", "User:west")
	east.awaitWriters(t, "User:last", "User:west")
}

func TestSCRAMUsersFollowAfterTheSourceGrantsIt(t *testing.T) {
	t.Parallel()
	listener, address := scramListener(t, "SASL_PLAINTEXT")
	source, destination := mirroredPair(t, process.Spec{Cluster: "dc1"}, process.Spec{Cluster: "dc2", Args: listener}, 1)
	source.setPassword(t, "shop", "first-password")
	source.setPassword(t, "admin", "admin-password")
	destination.mustCLI(t, "--alter", "--mirror", "dr", "--mirror-config", authority.New(t, "files").File("dr.properties", "lockstep.scram.users.include=shop\n"))
	destination.awaitMetadata(t, "lockstep.scram.export.principals", "User:shop no listener")
	source.alterBrokers(t, "lockstep.scram.export.principals", "User:ANONYMOUS")
	awaitLogin := func(password string) {
		client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.SASL(scram.Auth{User: "shop", Pass: password}.AsSha512Mechanism()))
		noError(t, err)
		defer client.Close()
		eventually(t, "shop logs in at the destination", func() (string, bool) {
			err := client.Ping(t.Context())
			return fmt.Sprint(err), err == nil
		})
	}
	awaitLogin("first-password")
	source.setPassword(t, "shop", "second-password")
	awaitLogin("second-password")
	destination.awaitMetadata(t, "admin (SCRAM-SHA-512) not selected", "User:admin no listener")
}

package pair

import (
	"bytes"
	"crypto/x509/pkix"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"lockstep/clusterd/process"
	"lockstep/protocol/perr"
	"lockstep/testkit/authority"
	site "lockstep/testkit/datacenter"
	"lockstep/testkit/testenv"
)

// oauthSites starts sites whose mirrors log in with OAUTHBEARER over TLS. Operators use the plaintext listener.
type oauthSites struct {
	t        *testing.T
	ca       *authority.Authority
	provider *authority.Provider
	trust    string
}

func newOAuthSites(t *testing.T) oauthSites {
	ca := authority.New(t, "ca")
	return oauthSites{t, ca, authority.NewProvider(t, 2*time.Second), ca.File("ca.pem", ca.PEM)}
}

func (o oauthSites) start(cluster string, args ...string) *datacenter {
	port := site.Ports(o.t, 1)
	server := o.ca.Issue(pkix.Name{CommonName: cluster}, nil)
	config := o.ca.File(cluster+".properties", "ssl.keystore.location=", o.ca.File(cluster+".pem", server.Chain, server.Key), `
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:root
sasl.enabled.mechanisms=OAUTHBEARER
sasl.oauthbearer.expected.audience=kafka
listener.name.sasl_ssl.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;
listener.name.sasl_ssl.oauthbearer.sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler
listener.name.sasl_ssl.sasl.oauthbearer.jwks.endpoint.url=`, o.provider.URL, "/jwks\n")
	return start(o.t, process.Spec{Cluster: cluster, Brokers: 1, Args: append(args, "--debug", "--config", config,
		"--kafka-listen", fmt.Sprintf("SASL_SSL://127.0.0.1:%d", port), "--mirror-secrets", filepath.Dir(o.trust)+"=127.0.0.1")})
}

// login writes the properties with which a mirror or clusterctl logs in to a site.
func (o oauthSites) login(to *datacenter, user string) string {
	return o.ca.File(user+"-at-"+to.Cluster, fmt.Sprintf(`bootstrap.servers=%s
security.protocol=SASL_SSL
ssl.truststore.location=%s
sasl.mechanism=OAUTHBEARER
sasl.oauthbearer.token.endpoint.url=%s/token
sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required clientId="%s" clientSecret="${file:%s:key}";
`, to.BootstrapOf("SASL_SSL")[0], o.trust, o.provider.URL, user, o.ca.File(user, "key=", user, "-secret")))
}

// mirror creates mirror dr, whose user has the least ACLs for orders that docs/reference/permissions.md lists.
func (o oauthSites) mirror(source, destination *datacenter, topics string) {
	source.createTopic(o.t, "orders", 1)
	source.grant(o.t, []string{"orders"}, kadm.OpRead, kadm.OpDescribeConfigs)
	source.grant(o.t, nil, kadm.OpClusterAction)
	destination.onMirror(o.t, 0, "Created", "--create", "--mirror-config", o.login(source, "dr"))
	destination.onMirror(o.t, 0, "", "--start", "--topics", topics, "--sync", "--wait", "--source-config", o.login(source, "root"))
}

func TestBindingSurvivesRestartRebindAndFailback(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o := newOAuthSites(t)
	source, destination := o.start("dc1"), o.start("dc2")
	o.mirror(source, destination, "orders")
	source.mustProduce(t, "orders", 0, "first")

	// Not even a super user may stand in for the principal that registered.
	source.Kill()
	destination.onMirror(t, 0, "", "--alter", "--mirror-config", o.login(source, "root"))
	source.restart(t)
	source.onMirror(t, 0, "(before: User:dr)", "--rebind", "--principal", "User:root", "--dry-run")
	source.onMirror(t, 1, "User:NAME", "--rebind", "--principal", "root")
	source.onMirror(t, 0, "dc2/dr (User:dr) gated", "--describe", "--sources")
	destination.awaitMirrors(t, "--describe --mirror dr --failed", "--rebind")
	source.wantAnswer(t, "orders", 0, acksAll(500*time.Millisecond, "held"), perr.MirrorSyncReplicationTimeout)
	source.onMirror(t, 0, "Bound mirror dr", "--rebind", "--principal", "User:root")
	source.mustProduce(t, "orders", 0, "rebound")
	destination.awaitSync(t, "dr", "orders")

	source.Kill()
	destination.onMirror(t, 0, "", "--failover", "--wait")
	destination.mustProduce(t, "orders", 0, "failed over")
	source.restart(t)
	destination.onMirror(t, 0, "Failback complete", "--failback", "--source-config", o.login(source, "root"), "--mirror-config", o.login(destination, "root"))
	source.mustProduce(t, "orders", 0, "home")
	source.wantRecords(t, "orders", "first", "rebound", "failed over", "home")
	source.wantNoCredentials(t)
	destination.wantNoCredentials(t)
}

// wantNoCredentials searches describe, metrics, the debug log and the journals for client secrets, tokens and keys.
func (d *datacenter) wantNoCredentials(t *testing.T) {
	t.Helper()
	credential := regexp.MustCompile(`(dr|root)-secret|eyJhbGci|PRIVATE KEY`)
	described, _ := d.cli(t, "--describe", "--json")
	_, metrics := d.Get(t, "/metrics")
	if found := credential.FindString(described + metrics); found != "" {
		t.Errorf("describe or metrics of %s show %q", d.Cluster, found)
	}
	mustStop(t, d)
	d.eachFile(t, func(path string, content []byte) {
		if found := credential.Find(bytes.TrimRight(content, "\x00")); found != nil {
			t.Errorf("%s contains %q", path, found)
		}
	})
}

func TestSyncPatternLeavesHiddenTopicOpenUntilGranted(t *testing.T) {
	t.Parallel()
	o := newOAuthSites(t)
	source, destination := o.start("dc1"), o.start("dc2")
	o.mirror(source, destination, "orders.*")
	awaitWarning := func(want bool) {
		t.Helper()
		eventually(t, fmt.Sprint("describe warns of the hidden topic: ", want), func() (string, bool) {
			out, _ := destination.cli(t, "--describe", "--mirror", "dr")
			if want && strings.Contains(out, "orders-hidden") {
				t.Fatalf("the destination knows the hidden name:\n%s", out)
			}
			return out, strings.Contains(unwrapped(out), "ACLs hide 1 matching topic") == want
		})
	}
	source.createTopic(t, "orders-hidden", 1)
	source.mustProduce(t, "orders-hidden", 0, "before the grant")
	awaitWarning(true)
	destination.awaitFinding(t, "patterns", "FAIL", "ACLs hide 1 matching topic")

	source.grant(t, []string{"orders-hidden"}, kadm.OpRead, kadm.OpDescribeConfigs)
	destination.awaitSync(t, "dr", "orders-hidden")
	awaitWarning(false)
	source.mustProduce(t, "orders-hidden", 0, "after the grant")
	source.Kill()
	destination.onMirror(t, 0, "", "--failover", "--wait")
	destination.wantRecords(t, "orders-hidden", "before the grant", "after the grant")
}

func TestRepeatedStartGatesNewTopicsOnceTheRightIsGranted(t *testing.T) {
	t.Parallel()
	o := newOAuthSites(t)
	source, destination := o.start("dc1"), o.start("dc2")
	source.grant(t, []string{"*"}, kadm.OpRead, kadm.OpDescribeConfigs)
	destination.onMirror(t, 0, "Created", "--create", "--mirror-config", o.login(source, "dr"))
	startSync := []string{"--start", "--topics", "orders.*", "--sync", "--wait", "--source-config", o.login(source, "root")}
	destination.onMirror(t, 0, "may acknowledge records of new topics", startSync...)
	destination.awaitFinding(t, "acls", "FAIL", "cannot mirror synchronously")

	source.grant(t, nil, kadm.OpClusterAction)
	destination.onMirror(t, 0, "", startSync...)
	destination.Kill()
	source.createTopic(t, "orders-late", 1)
	source.wantClosed(t, "orders-late")
}

func TestMirrorRenewsExpiringTokens(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o := newOAuthSites(t)
	source, destination := o.start("dc1", "--set", "sasl.oauthbearer.clock.skew.seconds=1"), o.start("dc2")
	o.mirror(source, destination, "orders")
	o.provider.Rotate("next")
	issued := o.provider.Issued.Load()
	eventually(t, "the mirror has outlived its tokens and their signing key", func() (string, bool) {
		source.mustProduce(t, "orders", 0, "gated")
		return fmt.Sprint(o.provider.Issued.Load(), " tokens"), o.provider.Issued.Load() >= issued+3 && o.provider.KeyLoads.Load() > 1
	})
	destination.awaitSync(t, "dr", "orders")
}

func TestClusterctlLogsIn(t *testing.T) {
	t.Parallel()
	o := newOAuthSites(t)
	d := o.start("dc1", "--http-listen", "SASL_SSL://127.0.0.1:0")
	for _, c := range []struct {
		args string
		exit int
		want string
	}{
		{"list", 1, "--command-config"},
		{"stop 1 --command-config " + o.login(d, "dr"), 1, "User:dr needs ALTER"},
		{"stop 1 --command-config " + o.login(d, "root"), 0, "Stopped broker 1"},
		{"start 1 --command-config " + o.login(d, "root"), 0, "Started broker 1"},
	} {
		wantExit(t, c.exit, strings.Fields("brokers "+c.args+" --http "+d.HTTP), c.want)
	}
}

func TestCreateWarnsWhenACLsTurnOffsetSyncOff(t *testing.T) {
	t.Parallel()
	o := newOAuthSites(t)
	source, destination := o.start("dc1"), o.start("dc2")
	destination.acls(t, "add User:team --operation all --mirror dr")
	wantExit(t, 0, []string{"mirrors", "--bootstrap-server", destination.BootstrapOf("SASL_SSL")[0], "--command-config", o.login(destination, "team"),
		"--create", "--mirror", "dr", "--mirror-config", o.ca.File("plain", "bootstrap.servers=", source.Bootstrap()[0])}, "group offsets are not copied")
}

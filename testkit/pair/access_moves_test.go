package pair

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"lockstep/clusterd/process"
	site "lockstep/testkit/datacenter"
)

// loginSite is a site with an authorizer and a SCRAM listener for applications.
type loginSite struct {
	*datacenter
	scram string
}

func startLoginSite(t *testing.T, cluster string, args ...string) loginSite {
	t.Helper()
	listener, address := scramListener(t, "SASL_PLAINTEXT")
	return loginSite{start(t, process.Spec{Cluster: cluster, Brokers: 1, Args: slices.Concat(withAuthorizer, listener, args)}), address}
}

var exportsUsers = []string{"--set", "lockstep.scram.export.principals=User:ANONYMOUS"}

// awaitPassword waits until user shop logs in with the password. A user has one, so every other is then refused.
func (s loginSite) awaitPassword(t *testing.T, password string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(s.scram), kgo.SASL(scram.Auth{User: "shop", Pass: password}.AsSha512Mechanism()))
	noError(t, err)
	defer client.Close()
	eventually(t, fmt.Sprintf("shop logs in at %s with %s", s.Cluster, password), func() (string, bool) {
		err := client.Ping(t.Context())
		return fmt.Sprint(err), err == nil
	})
}

// failedOverWithUsers returns a pair whose first writer, east, is down. Both have shop's password and two writers.
func failedOverWithUsers(t *testing.T) (east, west loginSite) {
	t.Helper()
	east, west = startLoginSite(t, "east", exportsUsers...), startLoginSite(t, "west", exportsUsers...)
	east.createTopic(t, "orders", 1)
	east.setPassword(t, "shop", "first-password")
	east.allowWriters(t, "User:revoked", "User:shop")
	west.Protect(t, "dr", east.Datacenter, "orders", "lockstep.scram.users.include", ".*")
	west.awaitWriters(t, "User:revoked", "User:shop")
	west.awaitPassword(t, "first-password")
	east.Kill()
	west.mustCLI(t, "--failover", "--mirror", "dr", "--wait")
	return east, west
}

func TestFormerWriterFollowsRevocationsAndPasswords(t *testing.T) {
	t.Parallel()
	east, west := failedOverWithUsers(t)
	east.restart(t)
	west.failBack(t, 0, "--prepare")
	east.allowWriters(t, "User:local")
	west.setPassword(t, "shop", "second-password")
	west.revokeWriters(t, "User:revoked")
	east.awaitWriters(t, "User:local", "User:shop")
	east.awaitPassword(t, "second-password")

	west.Kill()
	east.mustCLI(t, "--failover", "--mirror", "dr-failback", "--wait")
	east.awaitWriters(t, "User:local", "User:shop")
	east.awaitPassword(t, "second-password")
}

func TestPasswordChangedInAnOutageFollowsAfterTheFailback(t *testing.T) {
	t.Parallel()
	east, west := failedOverWithUsers(t)
	west.setPassword(t, "shop", "outage-password")
	west.revokeWriters(t, "User:revoked")
	east.restart(t)
	west.failBack(t, 0)
	east.awaitPassword(t, "outage-password")
	east.awaitWriters(t, "User:shop")

	east.setPassword(t, "shop", "rotated-password")
	east.allowWriters(t, "User:revoked")
	west.awaitPassword(t, "rotated-password")
	west.awaitWriters(t, "User:revoked", "User:shop")
}

func TestStatusNamesLockedOutUsersAndLocalChanges(t *testing.T) {
	t.Parallel()
	east, west := startLoginSite(t, "east"), startLoginSite(t, "west")
	east.createTopic(t, "orders", 1)
	east.setPassword(t, "shop", "first-password")
	east.allowWriters(t, "User:shop")
	west.Protect(t, "dr", east.Datacenter, "orders")
	west.awaitWriters(t, "User:shop")
	awaitNotice := func(text string, shown bool) {
		t.Helper()
		eventually(t, fmt.Sprintf("a protected standby shows %q: %t", text, shown), func() (string, bool) {
			out, code := clusterctl(t, "status", "--json", "--http", west.HTTP)
			return out, code == 0 && strings.Contains(out, `"PROTECTED"`) && strings.Contains(out, text) == shown
		})
	}
	awaitNotice("User:shop: no listener here has a credential", true)
	west.setPassword(t, "shop", "first-password")
	awaitNotice("locked-out", false)

	west.revokeWriters(t, "User:shop")
	awaitNotice("User:shop WRITE on TOPIC:LITERAL:orders from *: changed at the standby", true)
	west.allowWriters(t, "User:shop")
	awaitNotice("access-differs", false)
}

func TestNewPairCopiesUsersOnceItIsAllowedTo(t *testing.T) {
	t.Parallel()
	east, west := startLoginSite(t, "east"), startLoginSite(t, "west")
	east.createTopic(t, "orders", 1)
	east.setPassword(t, "shop", "first-password")
	east.alterQuota(t, false)
	wantText(t, west.pairWith(t, east.datacenter, 0, "--mirror", "dr"), "User:shop could not log in or write at cluster west")
	west.awaitMetadata(t, "quotas OK", "scram_users OFF")

	east.alterBrokers(t, "lockstep.scram.export.principals", "User:ANONYMOUS")
	west.awaitPassword(t, "first-password")
}

func TestPairIsNotReadyWhileItsStandbyWouldRefuseAClient(t *testing.T) {
	east, west := sitesToPair(t, true)
	pairSites(t, east, west)
	file := filepath.Join(t.TempDir(), "filter.properties")
	noError(t, os.WriteFile(file, []byte("acls.include=\nlockstep.copy.if.allowed=quotas\n"), 0o600))
	west.mustCLI(t, "--alter", "--mirror", "dr", "--mirror-config", file)

	east.setPassword(t, "shop", "first-password")
	east.allowWriters(t, "User:shop")
	east.setPassword(t, "east-admin", "another-password") // no application, because it has no ACL
	east.awaitStatus(t, `"ready": false`, "it lacks users")
	west.awaitStatus(t, "User:shop: no listener here has a credential")
	west.setPassword(t, "shop", "first-password")
	east.awaitStatus(t, `"ready": false`, "it lacks ACLs")
	west.allowWriters(t, "User:shop")
	site.AwaitPairReady(t, east.Datacenter, west.Datacenter)
}

func TestChangesOfAccessThatAFailoverWouldUndoAreReported(t *testing.T) {
	east, west := sitesToPair(t, true)
	west.allowWriters(t, "User:twice")
	east.allowWriters(t, "User:twice", "User:shared")
	pairSites(t, east, west)
	east.revokeWriters(t, "User:twice")
	west.awaitStatus(t, "User:twice")
	west.revokeWriters(t, "User:twice")

	file := filepath.Join(t.TempDir(), "filter.properties")
	noError(t, os.WriteFile(file, []byte("acls.include=TOPIC;payments.*\n"), 0o600))
	wantText(t, east.mustCLI(t, "--alter", "--mirror", "dr", "--mirror-config", file), "cluster west keeps its own acls.include")
	switchWriter(t, true, east, west)
	west.revokeWriters(t, "User:shared")
	east.awaitStatus(t, "User:shared", "filter")
}

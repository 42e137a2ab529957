package monitoring

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	"lockstep/testkit/datacenter"
)

func (s site) wantStatus(t *testing.T, exitCode int, text string, flags ...string) {
	t.Helper()
	datacenter.Eventually(t, "clusterctl status prints "+text, func() (string, bool) {
		output, code := datacenter.Clusterctl(t, append([]string{"status", "--http", s.HTTP}, flags...)...)
		return output, code == exitCode && strings.Contains(output, text)
	})
}

func (s site) wantStanding(t *testing.T, role string, verdict admin.Protection, cause string) {
	t.Helper()
	datacenter.Eventually(t, "the metrics and health of "+s.Cluster+" agree with its status", func() (string, bool) {
		page := s.Metrics(t)
		_, hasRole := page.Sum("kafka_server_site_role", "role", role)
		_, hasVerdict := page.Sum("kafka_server_site_verdict", "verdict", string(verdict), "cause", cause)
		unprotected, counted := page.Sum("kafka_server_site_unprotected_topics")
		_, health := s.Get(t, "/health/mirrors")
		healthAgrees := strings.Contains(health, fmt.Sprintf(`"verdict":%q,"role":%q`, verdict, role))
		return fmt.Sprint(health, slices.DeleteFunc(page.All, func(s datacenter.Series) bool { return s.Labels["cluster_id"] == "" })),
			hasRole && hasVerdict && healthAgrees && counted && (unprotected == 0) == (verdict == admin.ProtectionFull)
	})
}

func TestRemediesRestoreProtection(t *testing.T) {
	t.Parallel()
	east, west := startPair(t, 1, "orders")
	east.wantStatus(t, 0, "east -> west")

	// The name would be read as a flag, and as a pattern, if a command did not escape it.
	const odd = "-app.v1-store-changelog"
	east.CreateTopic(t, odd, 1)
	east.wantStatus(t, 2, "Partly protected: 1 of 2 topics")
	east.wantStatus(t, 0, `"verdict": "PARTIAL"`, "--allow-partial", "--json")
	west.fix(t, admin.ProtectionPartial, "not-mirrored")
	bothProtected(t, east, west)

	west.mirrors(t, "--pause --mirror dr --topics '.*changelog' --wait")
	east.await(t, admin.ProtectionPartial)
	west.fix(t, admin.ProtectionLost, "paused")

	east.mirrors(t, "--release-sync --hold --mirror dr --topics orders")
	west.await(t, admin.ProtectionLost, "catching-up")
	east.fix(t, admin.ProtectionLost, "held")
	bothProtected(t, east, west)

	datacenter.Must(t, west.Admin.ConfigureMirror(t.Context(), "dr", map[string]string{"groups.include": ","}))
	west.fix(t, admin.ProtectionDegraded, "offsets-off")

	west.mirrors(t, "--alter --mirror dr --topics '.*changelog' --async --wait")
	east.mirrors(t, "--release-sync --mirror dr")
	west.await(t, admin.ProtectionPartial, "async")
	east.await(t, admin.ProtectionPartial) // the ASYNC topic does not stay released
	east.commit(t, "-app.v1", "orders")
	client := east.Client(t, kgo.TransactionalID("checkout"))
	datacenter.Must(t, client.BeginTransaction())
	datacenter.Must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}, &kgo.Record{Topic: odd}).FirstErr())
	datacenter.Must(t, client.EndTransaction(t.Context(), kgo.TryCommit))
	east.wantStatus(t, 2, `Transactions of "checkout" mix`, "--allow-partial")
	west.await(t, admin.ProtectionDegraded, "mixed-streams")
	west.fix(t, admin.ProtectionDegraded, "mixed-transactions")
	bothProtected(t, east, west)

	east.Produce(t, odd, 0, datacenter.Send{Version: 9, Acks: 1, Timeout: time.Minute, Value: "weak"})
	east.fix(t, admin.ProtectionDegraded, "weak-acks")
}

func TestVerdictsThroughFailoverAndFailback(t *testing.T) {
	t.Parallel()
	east, west := startPair(t, 1, "orders")
	// The second round meets the stopped mirror and the registrations that the first one leaves behind.
	for range 2 {
		east.MustProduce(t, "orders", 0, "at east")
		east.wantStanding(t, "writer", admin.ProtectionFull, "")
		west.wantStanding(t, "standby", admin.ProtectionFull, "")
		east.Kill()
		east.wantStatus(t, 1, "cannot reach clusterd")
		east.wantStatus(t, 2, "NO ANSWER", "--other-http", west.HTTP)
		west.fix(t, admin.ProtectionUnknown, "unconfirmed")
		west.fix(t, admin.ProtectionLost, "cleanup-suspended")
		west.wantStatus(t, 2, "The writes moved from east to west at ")
		east.Restart(t)
		east.await(t, admin.ProtectionMoved, "moved")
		east.wantStanding(t, "moved", admin.ProtectionMoved, "moved")
		west.wantStanding(t, "writer", admin.ProtectionLost, "failed-over")
		west.fix(t, admin.ProtectionLost, "failed-over")
		east.wantStanding(t, "standby", admin.ProtectionFull, "")
		east.mirrors(t, "--switchover --mirror dr --wait")
		east.fix(t, admin.ProtectionLost, "switched-over")
		for _, s := range []site{east, west} {
			if status := s.await(t, admin.ProtectionFull); len(status.Links) != 1 || status.Links[0].Source != "east" || len(status.Problems) > 0 {
				t.Fatalf("after the failback: %+v", status)
			}
		}
	}

	west.mirrors(t, "--switchover --mirror dr --wait")
	west.await(t, admin.ProtectionLost, "switched-over")
	west.mirrors(t, "--failback --mirror dr")

	west.mirrors(t, "--alter --mirror dr --topics orders --async --wait")
	east.wantStatus(t, 2, "Topics: 1 ASYNC") // and no longer switched over
}

func TestRemediesAfterUnprotectedWrites(t *testing.T) {
	t.Parallel()
	east, west := startPair(t, 1, "orders")
	west.mirrors(t, "--alter --mirror dr --include 'new.*' --sync --wait")
	west.Kill()
	_, err := kadm.NewClient(east.Admin.Kafka).CreateTopic(t.Context(), 1, 1, nil, "new.eu")
	datacenter.Must(t, err)
	east.fix(t, admin.ProtectionBlocked, "awaiting-mirror")
	east.MustProduce(t, "new.eu", 0, "unprotected")
	west.Restart(t)
	bothProtected(t, east, west)

	west.mirrors(t, "--alter --mirror dr --topics orders --async --wait")
	west.mirrors(t, "--failover --mirror dr --wait")
	east.MustProduce(t, "orders", 0, "only at east")
	east.await(t, admin.ProtectionLost, "ignored-failover")
	remedies := problem(west.await(t, admin.ProtectionLost, "split-brain"), "split-brain").Remedies
	paste(t, remedies[len(remedies)-1].Command+" --writer west --accept-source")
	bothProtected(t, east, west)
}

func TestStatusOfBothSitesNamesTwoWriters(t *testing.T) {
	t.Parallel()
	east, west := startPair(t, 1, "orders")
	east.MustProduce(t, "orders", 0, "at both")
	east.wantStatus(t, 0, "Protected: every topic", "--other-http", west.HTTP)
	east.wantStatus(t, 1, `are both site "east"`, "--other-http", east.HTTP)

	west.mirrors(t, "--stop --mirror dr --topics orders --wait")
	west.wantStanding(t, "writer", admin.ProtectionLost, "stopped")
	east.wantStatus(t, 2, "both east and west accept writes", "--other-http", west.HTTP)

	remedies := problem(west.await(t, admin.ProtectionLost, "stopped"), "stopped").Remedies
	paste(t, remedies[len(remedies)-1].Command+" --writer east")
	west.wantStatus(t, 0, `"role": "standby"`, "--other-http", east.HTTP, "--json")
}

func TestEverySurfaceSaysThatACopyIsUnproven(t *testing.T) {
	t.Parallel()
	east := site{datacenter.Start(t, process.Spec{Cluster: "east", Brokers: 1})}
	west := site{datacenter.Start(t, process.Spec{Cluster: "west", Brokers: 1, Args: []string{"--durability", "os"}})}
	east.CreateTopic(t, "orders", 1)
	west.Protect(t, "dr", east.Datacenter, "orders")
	west.wantStanding(t, "standby", admin.ProtectionDegraded, "unproven")
	if code, body := west.Get(t, "/health/mirrors"); code != http.StatusServiceUnavailable || !strings.Contains(body, "UNPROVEN") {
		t.Errorf("health responds %d: %s", code, body)
	}
	if rpo, _ := west.Metrics(t).Sum("kafka_server_mirror_rpo_seconds"); rpo == 0 {
		t.Error("the RPO gauge is 0 or absent")
	}
	if output, _ := datacenter.Clusterctl(t, "mirrors", "--failover", "--preview", "--mirror", "dr", "--bootstrap-server", west.Bootstrap()[0]); !strings.Contains(output, "UNPROVEN") {
		t.Errorf("the preview promises every record:\n%s", output)
	}
}

package daemon

import (
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"lockstep/clusterd/config"
	"lockstep/testkit/testenv"
)

func TestAuditsNamePrincipalsAndFollowACLs(t *testing.T) {
	source, s := startNorth(t), startSecured(t, func(*config.Config) {})
	s.grant("owner", "CREATE TOPIC *")
	s.grant("auditor", "DESCRIBE CLUSTER", "DESCRIBE_CONFIGS CLUSTER")
	s.grant("monitor", "DESCRIBE CLUSTER", "DESCRIBE TOPIC orders")
	_, err := kadm.NewClient(s.as("owner").Kafka).CreateTopics(t.Context(), 1, 1, nil, "orders", "payments")
	testenv.Must(t, err)
	if _, err := kadm.NewClient(s.as("monitor").Kafka).DeleteTopic(t.Context(), "orders"); err == nil {
		t.Fatal("monitor deleted a topic")
	}
	if _, err := s.as("root").CreateMirror(t.Context(), "dr", s.login("root")); err == nil {
		t.Fatal("a mirror with a literal password was accepted")
	}
	_, err = s.as("root").CreateMirror(t.Context(), "dr", map[string]string{"bootstrap.servers": source.ready["kafka"]})
	testenv.Must(t, err)

	for _, c := range []struct{ user, query, want, never string }{
		{"auditor", `{"kind":"history"}`, `"TopicCreated","principal":"User:owner".*"DeleteTopics","principal":"User:monitor"[^}]*"TOPIC_AUTHORIZATION_FAILED".*"MirrorCreated","principal":"User:root"`, "-secret"},
		{"root", `{"kind":"replay","mirror":"dr"}`, `"source":"north"`, "-secret"},
		{"monitor", `{"kind":"history"}`, "DESCRIBE_CONFIGS", "orders"},
		{"monitor", `{"kind":"heads"}`, "DESCRIBE_CONFIGS", "hash"},
		{"monitor", `{"kind":"coverage"}`, `"orders"`, "payments"},
		{"monitor", `{"kind":"logs"}`, `"orders"`, "payments"},
		{"monitor", `{"kind":"ack","topic":"payments"}`, `"site"`, "holders"},
		{"monitor", `{"kind":"digest","topic":"orders","broker":1}`, "needs READ", "digest"},
		{"monitor", `{"kind":"replay","group":"billing"}`, "needs DESCRIBE", "state"},
		{"monitor", `{"kind":"replay","mirror":"dr"}`, "needs DESCRIBE", "north"},
		{"monitor", `{"kind":"ack","topic":"orders","partition":-1}`, "no partition -1", "holders"},
	} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+s.ready["http"]+"/v1/audit/evidence", strings.NewReader(c.query))
		testenv.Must(t, err)
		_, body := s.send(s.login(c.user), req)
		if !regexp.MustCompile(c.want).MatchString(body) || strings.Contains(body, c.never) {
			t.Errorf("%s as %s: want %s and no %s in %s", c.query, c.user, c.want, c.never, body)
		}
	}
}

func TestUpgradedSiteKeepsItsLedgerUntilAsked(t *testing.T) {
	d := &Daemon{log: slog.New(slog.DiscardHandler)}
	if fresh, upgraded := d.evidenceRetention(false), d.evidenceRetention(true); fresh.LedgerMs != 7*dayMs || upgraded.LedgerMs != -1 {
		t.Errorf("by default a new site has %+v and an upgraded one %+v", fresh, upgraded)
	}
	d.config.Set = map[string]string{ledgerRetentionSetting: "5"}
	if got := d.evidenceRetention(true); got.LedgerMs != 5 {
		t.Errorf("with the setting an upgraded site has %+v", got)
	}
}

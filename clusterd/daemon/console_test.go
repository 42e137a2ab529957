package daemon

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"lockstep/clusterd/config"
	"lockstep/protocol/admin"
	"lockstep/testkit/testenv"
)

func TestConsoleHidesNamesButNotProblems(t *testing.T) {
	t.Parallel()
	source, s := startNorth(t), startSecured(t, func(*config.Config) {})
	atSource := kadm.NewClient(s.connect(map[string]string{"bootstrap.servers": source.ready["kafka"]}).Kafka)
	_, err := atSource.CreateTopics(t.Context(), 1, 1, nil, "orders", "private-paused", "private-absent")
	testenv.Must(t, err)
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 0, -1)
	testenv.Must(t, atSource.CommitAllOffsets(t.Context(), "private-group", offsets))
	root := s.as("root")
	_, err = root.CreateMirror(t.Context(), "dr", map[string]string{"bootstrap.servers": source.ready["kafka"]})
	testenv.Must(t, err)
	_, err = root.StartTopics(t.Context(), "dr", []string{"orders", "private-paused"}, nil, admin.Sync)
	testenv.Must(t, err)
	_, err = root.PauseTopics(t.Context(), "dr", []string{"private-paused"})
	testenv.Must(t, err)
	s.grant("team", "DESCRIBE CLUSTER", "DESCRIBE TOPIC orders")
	s.grant("operator", "DESCRIBE CLUSTER", "DESCRIBE MIRROR dr")

	hidden := map[string][]string{"team": {"private"}, "operator": {"private-group", "private-absent"}}
	poll, deadline := time.Tick(50*time.Millisecond), time.After(100*time.Second)
	for _, test := range []struct{ user, path, want string }{
		{"root", "topics/orders", "private-group"},
		{"root", "failover", "private-absent"},
		{"root", "status", s.ready["kafka.SASL_SSL"] + ` --command-config \"${CLIENT_PROPERTIES:?}\" --resume --mirror dr --topics private-paused`},
		{"root", "topics?limit=-1", `invalid limit "-1"`},
		{"root", "topics?state=fine", `unknown state "fine"`},
		{"root", "topics?q=a", `unknown parameter "q"`},
		{"team", "topics/orders", `"state":"PROTECTED"`},
		{"team", "status", "Not protected: mirror dr is paused for 1 topic"},
		{"team", "status", `"hiddenTopics":2`},
		{"team", "topics", `"matching":1`},
		{"team", "topics?search=priv", `"matching":0`},
		{"team", "failover", `"hiddenMirrors":1`},
		{"operator", "failover", "can lose acknowledged records of 2 topics"},
	} {
		for {
			_, body := s.https(s.login(test.user), "GET /v1/"+test.path, "")
			for _, name := range hidden[test.user] {
				if strings.Contains(body, name) {
					t.Fatalf("%s shows %s to %s: %s", test.path, name, test.user, body)
				}
			}
			if strings.Contains(body, test.want) {
				break
			}
			select {
			case <-poll:
			case <-deadline:
				t.Fatalf("%+v: got %s", test, body)
			}
		}
	}
	if code, body := s.https(s.login("team"), "GET /v1/topics/private-paused", ""); code != 404 {
		t.Errorf("a hidden topic: %d %s", code, body)
	}
}

package daemon

import (
	"regexp"
	"testing"

	"lockstep/clusterd/config"
)

func TestProfilesAreOptInAndNeedAlter(t *testing.T) {
	for enabled, want := range map[bool]int{false: 404, true: 200} {
		s := startSecured(t, func(c *config.Config) { c.Pprof = enabled })
		s.grant("monitor", "DESCRIBE CLUSTER")
		for _, c := range []struct {
			user, page string
			want       int
		}{{"root", "heap", want}, {"root", "", want}, {"root", "cmdline", 404}, {"monitor", "heap", 403}, {anonymous, "heap", 401}} {
			if code, _ := s.https(s.login(c.user), "GET /debug/pprof/"+c.page, ""); code != c.want {
				t.Errorf("--pprof=%v, %+v: got %d", enabled, c, code)
			}
		}
	}
}

func TestFsyncHistogramCountsOnlyRealSyncs(t *testing.T) {
	counted := regexp.MustCompile(`kafka_log_fsync_time_ms_count\{broker="1"\} [1-9]`)
	for durability, want := range map[string]bool{"fsync": true, "os": false} {
		c := testConfig(t)
		c.Brokers, c.Durability = 1, durability
		if _, page := start(t, c).http("GET", "/metrics"); counted.MatchString(page) != want {
			t.Errorf("--durability %s: syncs counted = %v", durability, !want)
		}
	}
}

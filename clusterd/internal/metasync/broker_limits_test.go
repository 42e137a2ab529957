package metasync

import (
	"strings"
	"testing"
)

func TestOnlyAStricterLimitOrHiddenGroupsAreAnObstacleToClients(t *testing.T) {
	f := newFeedSource(t)
	obstacle := func(settings map[string]string, u *update, source ...brokerLimit) string {
		r := &runner{Service: f.Service, config: mustParse(t, settings), quiet: quiet{on: true, followed: true}}
		r.last, r.limits, r.name = u, limitComparison{source: source}, f.WitnessedMirror
		r.noteHiddenOffsets(u)
		return r.clientObstacle()
	}
	for source, want := range map[brokerLimit]bool{
		{Name: "transaction.max.timeout.ms", Value: "2000000"}: true, {Name: "transaction.max.timeout.ms", Value: "1000"}: false,
		{Name: "group.min.session.timeout.ms", Value: "10"}: true, {Name: "group.min.session.timeout.ms", Value: "60000"}: false,
		{Name: "sasl.enabled.mechanisms", Value: "OAUTHBEARER"}: true, {Name: "num.partitions", Value: "12"}: false,
		{Name: allowEveryone, Value: "true"}: false, // this site has no authorizer
	} {
		if got := obstacle(nil, &update{}, source); strings.Contains(got, source.Name) != want {
			t.Errorf("with %+v at the source, the obstacle is %q", source, got)
		}
	}
	hides := &update{hidesOffsets: true}
	if got := obstacle(nil, hides); !strings.Contains(got, "DESCRIBE") {
		t.Errorf("with hidden groups, the obstacle is %q", got)
	}
	if got := obstacle(map[string]string{groupsInclude: "shop-.*"}, hides); got != "" {
		t.Errorf("with chosen groups, the obstacle is %q", got)
	}
}

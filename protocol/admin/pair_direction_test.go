package admin

import "testing"

func TestFormerStandbyLeadsIfItHasTakenEveryTopicFromAThirdSite(t *testing.T) {
	for era, want := range map[int64]string{0: "west", 2: "east"} {
		east := testSite{orders: true, source: sourceTopic{Era: era}, mirror: &describedMirror{IncludePatterns: []string{".*"}}}
		p := plan{home: east.state("east", "west"), away: testSite{mirror: &describedMirror{}}.state("west", "east")}
		p.topics = []plannedTopic{planTopic("orders", p.home, p.away)}
		if got, doubt := p.direct(); got.home.cluster != want || doubt != "" {
			t.Errorf("with a topic in era %d at east, %s leads (%s)", era, got.home.cluster, doubt)
		}
	}
}

package admin

import (
	"strings"
	"testing"
)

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

func TestChosenWriterFreesAKeptCopyBeforeTheStandbyTakesOver(t *testing.T) { // V12
	for source, refused := range map[string]bool{"north": true, "west": false} {
		p := plan{home: testSite{mirror: &describedMirror{}}.state("east", "west"), away: testSite{orders: true, mirror: &describedMirror{}}.state("west", "east")}
		kept := DeletedCopy{TopicName: "orders", SourceName: "orders", TopicId: p.away.ids["orders"]}
		p.home.Mirrors = append(p.home.Mirrors, describedMirror{MirrorName: "other", SourceClusterId: source, DeletedTopics: []DeletedCopy{kept}})
		err := p.refuseKeptCopies([]plannedTopic{planTopic("orders", p.home, p.away)})
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "--stop --wait --mirror other --topics orders at cluster east first") {
			t.Errorf("with a copy from %s: %v", source, err)
		}
	}
}

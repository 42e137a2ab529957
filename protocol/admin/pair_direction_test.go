package admin

import (
	"errors"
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

func TestPairNamesTheOtherWriterIfAChainedCopyPreventsTheSwitchover(t *testing.T) {
	east := testSite{orders: true}.state("east", "west")
	east.Mirrors = []describedMirror{{MirrorName: "third", SourceClusterId: "north", Topics: ordersIn("SYNC", "")}}
	east.relateTo("west")
	west := testSite{orders: true, mirror: &describedMirror{Topics: ordersIn("CATCHING_UP", "")}}.state("west", "east")
	for _, witness := range []bool{true, false} {
		r := &pairRun{chained: []plannedTopic{planTopic("orders", east, west)}}
		r.Witness = witness
		if err := r.refuseChainedSwitchover(plan{home: west, away: east}); (err != nil) != witness || witness && !strings.Contains(err.Error(), "--writer east") {
			t.Errorf("with a witness: %t; got %v", witness, err)
		}
	}
}

func TestPairAsksAboutATopicThatADeletedMirrorTookOver(t *testing.T) {
	for source, asks := range map[string]bool{"east": true, "north": false} {
		east := testSite{}.state("east", "west")
		west := testSite{orders: true, mirror: &describedMirror{IncludePatterns: []string{".*"}}}.state("west", "east")
		west.deletedMirrors = []describedMirror{{MirrorName: "dr", SourceClusterId: source, Deleted: true, Topics: ordersIn(phaseStopped, "failover")}}
		r := &pairRun{}
		r.Witness = true
		_, _, err := r.settle(t.Context(), plan{east, west, []plannedTopic{planTopic("orders", east, west)}})
		if _, needed := errors.AsType[*WriterNeeded](err); needed != asks {
			t.Errorf("the mirror copied cluster %s: got %v", source, err)
		}
	}
}

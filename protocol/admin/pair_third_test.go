package admin

import (
	"testing"

	"lockstep/protocol/messages"
	"lockstep/protocol/standing"
)

func TestPairAsksForAFormerTopicThatOnlyTheStandbyCopies(t *testing.T) {
	copied := describedTopic{TopicName: "orders", Phase: "SYNC", DesiredMirrorType: Sync, EffectiveMirrorType: Sync}
	third := describedMirror{MirrorName: "third", SourceClusterId: "north", Topics: []describedTopic{copied}}
	for registeredBy, asks := range map[string]bool{"east": true, "south": false} {
		standby := holding{Side: standing.Side{Holds: standing.HoldsCopy}, foreign: true}
		standby.source.Registrations = []sourceRegistration{{ClusterId: registeredBy, MirrorName: "dr"}}
		p := plan{
			home:   &siteState{cluster: "east", name: "dr"},
			away:   &siteState{cluster: "west", name: "dr", DescribeClusterMirrorsResponse: &messages.DescribeClusterMirrorsResponse{Mirrors: []describedMirror{third}}},
			topics: []plannedTopic{{name: "orders", away: standby}},
		}
		if err := p.movedAway(false); (err != nil) != asks {
			t.Errorf("once registered by cluster %s: %v", registeredBy, err)
		}
	}
}

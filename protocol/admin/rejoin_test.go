package admin

import (
	"strings"
	"testing"

	"lockstep/protocol/messages"
	"lockstep/protocol/standing"
)

func TestRejoinTakesTheRetiredPatternsUnlessRecordsMayBeLost(t *testing.T) {
	partitions := []describedPartition{{Armed: true}}
	west := &messages.DescribeClusterMirrorsResponse{Mirrors: []describedMirror{{MirrorName: "dr", SourceClusterId: "east", RetiredPatterns: []string{"o.*"}, Topics: []describedTopic{
		{TopicName: "orders", TopicId: ordersID, Phase: phaseStopped, Verb: "failover", Partitions: partitions},
		{TopicName: "o.left", Phase: phaseStopped, Verb: "stop"},
	}}}}
	start := func(topics map[string]RejoinTopic) (*messages.AddTopicsToMirrorRequest, error) {
		_, request, err := Rejoin{Cluster: "east", Mirror: "dr", Topics: topics, Idle: true, Writable: func(string) bool { return true }, WriterCluster: "west", Described: west}.plan()
		return request, err
	}
	handedOver := RejoinTopic{Holds: standing.HoldsHandedOver}
	got, err := start(map[string]RejoinTopic{"deleted": handedOver, "orders": handedOver})
	if got == nil || got.AcceptSource || !got.Unattended || len(got.Topics) != 1 || got.IncludePatterns[0] != "o.*" || got.ExcludePatterns[0] != `o\.left` {
		t.Errorf("the start is %+v", got)
	}
	if err == nil || !strings.Contains(err.Error(), `"deleted"`) {
		t.Errorf("the topic that west lacks got %v", err)
	}
	if got, _ := start(map[string]RejoinTopic{"deleted": handedOver}); got != nil {
		t.Errorf("a leftover topic starts %+v", got)
	}
	if got, _ := start(map[string]RejoinTopic{"orders": {Side: standing.Side{Holds: standing.HoldsWritable, Gated: true, Era: 2}}}); got != nil {
		t.Errorf("a takeover of an older era starts %+v", got)
	}
	partitions[0].Armed = false
	if got, err := start(map[string]RejoinTopic{"orders": handedOver}); got != nil || !strings.Contains(err.Error(), "--pair") {
		t.Errorf("after the failover of an unarmed partition: %+v, %v", got, err)
	}
}

func TestSiteWithOnlyLeftoversRejoinsUnlessItMayHaveTakenTheWritesBack(t *testing.T) {
	for _, row := range []struct {
		name                             string
		verb                             string
		writesNothing, hasOrders, starts bool
	}{
		{"each site has deleted the other's topic", "failover", true, false, true},
		{"it writes another topic", "failover", false, false, false},
		{"it has the other site's topic", "failover", true, true, false},
		{"the other site has only stopped its copy", "stop", true, false, false},
	} {
		west := &messages.DescribeClusterMirrorsResponse{Mirrors: []describedMirror{{MirrorName: "dr", SourceClusterId: "east", RetiredPatterns: []string{"o.*"},
			Topics: []describedTopic{{TopicName: "orders", TopicId: ordersID, Phase: phaseStopped, Verb: row.verb}}}}}
		_, request, _ := Rejoin{Cluster: "east", Mirror: "dr", Topics: map[string]RejoinTopic{"offers": {Holds: standing.HoldsHandedOver}}, Idle: true,
			WritesNothing: row.writesNothing, Writable: func(string) bool { return row.hasOrders }, WriterCluster: "west", Described: west}.plan()
		if (request != nil) != row.starts {
			t.Errorf("%s: the start is %+v", row.name, request)
		}
	}
}

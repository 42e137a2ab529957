package fetcher

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/messages"
)

func TestDiscoveryLeavesOutInvalidTopicNames(t *testing.T) {
	for name, want := range map[string]int{"orders": 1, "m\xff": 0, "x;touch y": 0} {
		r := newRig(t, 1, nil)
		r.peer.change(func() { r.peer.name = name })
		r.fetchers.Watch(mirror.WatchSource{Mirror: "dr", Config: r.config, Include: []string{".*"}})
		observed := 0
		awaitTold(r, "the source's topics", func(c mirror.ObserveSource) bool { observed = len(c.Topics); return true })

		poller := patternPoller{run: &mirrorRun{all: r.fetchers, name: "dr"}}
		poller.report("", &messages.RegisterMirrorPatternsResponse{Awaited: []messages.RegisterMirrorPatternsResponseTopic{{TopicName: name}}})
		awaited := 0
		awaitTold(r, "the awaited topics", func(c mirror.ReportPatterns) bool { awaited = len(c.Awaited); return true })
		if observed != want || awaited != want {
			t.Errorf("topic %q: %d observed and %d awaited, want %d", name, observed, awaited, want)
		}
	}
}

func TestDiscoveryLeavesACopyToTheSyncMirrorOfItsOrigin(t *testing.T) { // C11
	for _, c := range []struct {
		origin   string
		direct   pattern.Action
		observed int
	}{{"east", pattern.Sync, 0}, {"east", pattern.Async, 1}, {"south", pattern.Sync, 1}} {
		r := newRig(t, 1, nil)
		r.peer.change(func() { r.peer.copiesFrom = c.origin })
		r.fetchers.Watch(mirror.WatchSource{Mirror: "direct", Source: "east", Rules: []pattern.Rule{{Pattern: ".*", Action: c.direct}}})
		r.fetchers.Watch(mirror.WatchSource{Mirror: "dr", Source: "west", Config: r.config, Include: []string{".*"}})
		observed := 0
		awaitTold(r, "the source's topics", func(c mirror.ObserveSource) bool { observed = len(c.Topics); return true })
		if observed != c.observed {
			t.Errorf("%+v: %d topics are observed", c, observed)
		}
	}
}

func TestKeptCopyIsRecognizedWhileItMovesAside(t *testing.T) {
	topics := []mirror.SourceTopic{{ID: core.TopicID{1}, Name: "live"}, {ID: core.TopicID{2}, Name: "kept"}, {ID: core.TopicID{3}, Name: "moving"}}
	names := []string{"live", "kept", core.OldCopyName("moving", core.TopicID{3}), core.OldCopyName("live", core.TopicID{4})}
	kept := keptCopies([]messages.ListClusterMirrorsResponseMirror{{TopicCount: 1, TopicNames: names}}, topics)
	if kept["live"] || !kept["kept"] || !kept["moving"] {
		t.Errorf("the kept copies are %v", kept)
	}
}

func TestSuccessorOfASourceIsEscaped(t *testing.T) {
	r, _ := mirroring(t, 1, mirror.FetchAsync)
	r.peer.change(func() {
		r.peer.script = func(_ peerFetch, p *messages.FetchResponsePartition) {
			p.Evidence = &messages.PartitionEvidence{Successor: "c\xff"}
		}
	})
	r.peer.produce(0, 1, true)
	var report mirror.ReportProgress
	awaitTold(r, "a successor", func(c mirror.ReportProgress) bool { report = c; return c.Successor != "" })
	if report.Successor != `c\xff` {
		t.Errorf("successor %q", report.Successor)
	}
}

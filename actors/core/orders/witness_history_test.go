package orders

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

func TestReleasedTopicStaysThePairsWhenATakeoverEndsThePatterns(t *testing.T) {
	key, released, local, img := core.MirrorKey{Cluster: "west", Mirror: "dr"}, core.TopicID{1}, core.TopicID{2}, image.Empty()
	img.Topics[released], img.Topics[local] = &image.Topic{Name: "orders"}, &image.Topic{Name: "scratch"}
	img.Sync[released], img.Patterns = image.Registrations{Settled: []core.MirrorKey{key}}, []image.MirrorPatterns{{Key: key, Witnessed: true}}
	if a, b := WritesAlone(img, released, "dr"), WritesAlone(img, local, "dr"); !a || b {
		t.Errorf("the released topic: %v; the local one: %v", a, b)
	}
}

func TestTopicIsWrittenAloneFromTheStartOfItsRelease(t *testing.T) { // V21
	key, id, img := core.MirrorKey{Cluster: "west", Mirror: "dr"}, core.TopicID{1}, image.Empty()
	img.Topics[id], img.Patterns = &image.Topic{Name: "orders"}, []image.MirrorPatterns{{Key: key, Witnessed: true}}
	for _, leaving := range []bool{false, true} {
		img.Sync[id] = image.Registrations{Settled: []core.MirrorKey{key}, Gates: []image.Gate{{Key: key, Leaving: leaving}}}
		if got := WritesAlone(img, id, "dr"); got != leaving {
			t.Errorf("with a gate whose Leaving is %v: %v", leaving, got)
		}
	}
}

func TestOnlyARestartInheritsTrust(t *testing.T) {
	for name, row := range map[string]struct {
		change func(own *WitnessEntry)
		trusts bool
	}{
		"a restart":                    {func(*WitnessEntry) {}, true},
		"a claim after the last beat":  {func(own *WitnessEntry) { own.ClaimedMs -= 3000 }, true},
		"the earlier run had no trust": {func(own *WitnessEntry) { own.Trusts = false }, false},
		"the witness has an old claim": {func(own *WitnessEntry) { own.ClaimedMs -= 11_000 }, false},
		"the journal has an old claim": {func(own *WitnessEntry) { own.ClaimedMs++ }, false},
		"the witness has an old epoch": {func(own *WitnessEntry) { own.History.Registered-- }, false},
		"the journal has an old epoch": {func(own *WitnessEntry) { own.History.Registered++ }, false},
		"the journal lacks a release":  {func(own *WitnessEntry) { own.Source.Alone = true }, false},
		"the journal lacks a failover": {func(own *WitnessEntry) { own.Destination.Alone = true }, false},
	} {
		journal := WitnessEntry{ClaimedMs: 60_000, TimeoutMs: 10_000, History: WitnessHistory{Registered: 4}}
		own, peer := journal, entry("peer", 7)
		own.Run, own.Trusts = "old", true
		row.change(&own)
		series := WitnessSeries{Sent: WitnessBeat{Run: "new"}}.Read(own).Next().Resume(own, journal).Confirm(peer)
		if series.Trusts(peer) != row.trusts || series.Saw(peer) {
			t.Errorf("%s: %+v", name, series)
		}
		if series.Read(own).Resume(own, journal).Trusts(peer) {
			t.Errorf("%s: the trust outlasts a lost beat", name)
		}
	}
}

func TestTopicThatWasTakenOverInAFailbackIsWrittenAlone(t *testing.T) { // V21
	id := core.TopicID{1}
	for name, want := range map[core.MirrorName]bool{"dr": true, "dr-failback": true, "other": false} {
		img := image.Empty()
		img.Topics[id], img.Mirrors[id] = &image.Topic{ID: id, Name: "orders"}, image.MirrorTopic{Mirror: name, State: image.MirrorStopped, Era: 1}
		if got := WritesAlone(img, id, "dr"); got != want {
			t.Errorf("after a takeover by mirror %s: %v", name, got)
		}
	}
}

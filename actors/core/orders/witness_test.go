package orders

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
)

func TestSourceIsAloneWhileASelectedTopicIsOpenWithoutARegistration(t *testing.T) {
	key, id := core.MirrorKey{Cluster: "west", Mirror: "dr"}, core.TopicID{1}
	registered := registration.LedgerEntry{Epoch: 1}
	toThird := image.Fence{Moved: true, By: core.MirrorKey{Cluster: "north", Mirror: "third"}}
	for name, row := range map[string]struct {
		topic    string
		entry    registration.LedgerEntry
		sync     image.Registrations
		copiedBy core.MirrorName
		deleted  bool
		released bool
		alone    bool
		leftOut  bool
	}{
		"registered, not selected": {topic: "scratch", entry: registered, leftOut: true},
		"registered":               {topic: "orders", entry: registered},
		"new and closed":           {topic: "orders"},
		"not selected":             {topic: "scratch", sync: image.Registrations{Settled: []core.MirrorKey{key}}},
		"handed over":              {topic: "orders", sync: image.Registrations{Settled: []core.MirrorKey{key}, Fence: image.Fence{Moved: true, By: key}}},
		"moved to a third":         {topic: "orders", sync: image.Registrations{Fence: toThird}, alone: true},
		"moved while SYNC":         {topic: "orders", entry: registered, sync: image.Registrations{Fence: toThird}, alone: true},
		"copy of a third":          {topic: "orders", copiedBy: "third", alone: true},
		"deleted at a third":       {topic: "orders", copiedBy: "third", deleted: true},
		"copy of the peer":         {topic: "orders", copiedBy: "dr"},
		"released":                 {topic: "orders", sync: image.Registrations{Settled: []core.MirrorKey{key}}, alone: true},
		"leaving":                  {topic: "orders", sync: image.Registrations{Settled: []core.MirrorKey{key}, Gates: []image.Gate{{Key: key}}}, alone: true},
		"patterns released":        {topic: "orders", entry: registered, released: true, alone: true},
	} {
		img := image.Empty()
		img.Topics[id], img.Sync[id] = &image.Topic{ID: id, Name: row.topic}, row.sync
		if row.copiedBy != "" {
			img.Mirrors[id] = image.MirrorTopic{Mirror: row.copiedBy, State: image.MirrorMirroring, Deleted: row.deleted}
		}
		selection := pattern.Selection{Rules: []pattern.Rule{{Pattern: "orders.*", Action: pattern.Sync}}}
		img.Patterns = []image.MirrorPatterns{{Key: key, Selector: selection.Compile(), Released: row.released}}
		ledger := registration.Ledger{Entries: map[registration.LedgerKey]registration.LedgerEntry{{Mirror: key, Topic: id}: row.entry}}
		if got := SourceClaim(img, ledger, key); got.Alone != row.alone || (got.Unselected != "") != row.leftOut || got.Patterns != selection.Digest() {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func entry(run string, beat int64) WitnessEntry {
	return WitnessEntry{Run: run, Beat: beat}
}

// trusting has written beats 1 and 2, and saw the other site's beat 7 at the first.
func trusting() WitnessView {
	series := WitnessSeries{Sent: WitnessBeat{Run: "own"}}.Next().Confirm(entry("peer", 7)).Next().Confirm(entry("peer", 8))
	return WitnessView{Series: series, Own: entry("own", 2), Peer: entry("peer", 8)}
}

func TestOnlyAnUnbrokenSeriesWithABeatOfThePeerIsTrusted(t *testing.T) {
	for name, row := range map[string]struct {
		own, peer WitnessEntry
		trusts    bool
	}{
		"unbroken":              {entry("own", 2), entry("peer", 8), true},
		"an unconfirmed write":  {entry("own", 3), entry("peer", 8), true},
		"the peer is as it was": {entry("own", 2), entry("peer", 7), false},
		"restored":              {entry("own", 1), entry("peer", 8), false},
		"another run":           {entry("other", 9), entry("peer", 8), false},
	} {
		v := WitnessView{Series: trusting().Series.Read(row.own), Own: row.own, Peer: row.peer}
		if refusal := v.RefuseRelease(true); (refusal == "") != row.trusts {
			t.Errorf("%s: the automatic release got %q", name, refusal)
		}
		if refusal := v.RefuseRelease(false); (refusal == "") != (row.own.Beat >= 2 && row.own.Run == "own") {
			t.Errorf("%s: the operator got %q", name, refusal)
		}
	}
	if emptied := (WitnessView{Own: entry("own", 3)}); emptied.RefuseFailover(false, "") == "" {
		t.Error("an operator may fail over without the source's entry")
	}
}

func TestOnlyOneSiteMayActAlone(t *testing.T) {
	v := trusting()
	if refusal := v.RefuseRelease(true) + v.RefuseFailover(true, ""); refusal != "" {
		t.Fatal(refusal)
	}
	v.Peer.Source.Alone, v.Peer.Destination.Alone = true, true
	if v.RefuseRelease(false) == "" || v.RefuseFailover(false, "") == "" {
		t.Error("a site may act although the other is alone")
	}
}

func TestFailoverNeedsTheSourcesWordOnTheSamePatterns(t *testing.T) {
	if trusting().RefuseFailover(true, "newer") == "" {
		t.Error("the source's bit was believed for patterns that it has not seen")
	}
}

func TestSiteActsOnlyOnAConfirmedWriteThatComparedBothEntries(t *testing.T) {
	series := trusting().Series.Next()
	if series.MayAct() || !series.Confirm(entry("peer", 8)).MayAct() {
		t.Error("MayAct does not follow the confirmation")
	}
	if own, peer := series.Unchanged(); !own || !peer {
		t.Errorf("a write compares its own entry: %v, the other: %v", own, peer)
	}
}

func TestSiteLearnsFromItsOwnEntryThatItWasRestored(t *testing.T) {
	v := WitnessView{Series: WitnessSeries{Sent: WitnessBeat{Run: "new"}}, Own: entry("old", 9)}
	v.Own.ClaimedMs = 5000
	if v.Restored(5000, false) || !v.Restored(4000, false) {
		t.Error("the first beat does not tell a restart from a restore")
	}
	v.Own = WitnessEntry{Run: "new", Beat: 1, ClaimedMs: 4000, Restored: true}
	if !v.Restored(4000, false) || v.Restored(6000, true) {
		t.Error("the mark does not last until the source has confirmed the topics")
	}
}

func TestCopyThatOverwritesTheNewestBeatDoesNotBreakTheSeries(t *testing.T) { // C16
	series := WitnessSeries{Sent: WitnessBeat{Run: "real", Beat: 5}, Confirmed: 5}
	for beat, broken := range map[int64]bool{5: false, 4: true} {
		own := WitnessEntry{Run: "copy", Beat: 1, Replaced: WitnessBeat{Run: "real", Beat: beat}}
		if got := series.Read(own); got.Broken != broken {
			t.Errorf("the copy replaced beat %d: %+v", beat, got)
		}
	}
}

func TestEntryFromBeforeTheStandbyCaughtUpIsOutdated(t *testing.T) { // V8
	for name, c := range map[string]struct {
		before      mirror.BeatBegun
		first, next WitnessEntry
		want        bool
	}{
		"it was demoted":          {mirror.BeatBegun{Recovering: true}, WitnessEntry{WrittenMs: 5}, WitnessEntry{WrittenMs: 5}, true},
		"it has rejoined":         {mirror.BeatBegun{Alone: true}, WitnessEntry{WrittenMs: 5}, WitnessEntry{WrittenMs: 5}, true},
		"the source has written":  {mirror.BeatBegun{Alone: true}, WitnessEntry{WrittenMs: 5}, WitnessEntry{WrittenMs: 6}, false},
		"it has always been SYNC": {mirror.BeatBegun{}, WitnessEntry{WrittenMs: 5}, WitnessEntry{WrittenMs: 5}, false},
		"a source of release 0.3": {mirror.BeatBegun{Recovering: true}, WitnessEntry{}, WitnessEntry{}, false},
	} {
		view := WitnessView{Peer: c.first}
		view.Own.Destination.OutdatedMs, _ = view.Outdated(c.before)
		view.Peer = c.next
		if _, got := view.Outdated(mirror.BeatBegun{}); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestSourceReleasesAStandbyThatWritesOnlyWhatItHandedOver(t *testing.T) { // V3
	for name, row := range map[string]struct {
		switched, handedOver int
		releases             bool
	}{
		"it has opened each topic":        {2, 2, true},
		"it has yet to open one":          {1, 2, true},
		"a restore has undone a handover": {2, 1, false},
		"it took a topic in another way":  {0, 2, false},
	} {
		standby := WitnessEntry{Run: "west", Destination: WitnessClaim{Writes: true, SwitchedTopics: row.switched}}
		view := WitnessView{Own: WitnessEntry{Run: "east"}, Peer: standby, HandedOver: row.handedOver}
		if refusal := view.RefuseRelease(false); (refusal == "") != row.releases {
			t.Errorf("%s: the release is refused with %q", name, refusal)
		}
	}
}

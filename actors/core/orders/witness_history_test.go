package orders

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/pattern"
)

func TestReleasedTopicStaysThePairsWhenATakeoverEndsThePatterns(t *testing.T) {
	key, released, local, img := core.MirrorKey{Cluster: "west", Mirror: "dr"}, core.TopicID{1}, core.TopicID{2}, image.Empty()
	img.Topics[released], img.Topics[local] = &image.Topic{Name: "orders"}, &image.Topic{Name: "scratch"}
	img.Sync[released], img.Patterns = image.Registrations{Settled: []core.MirrorKey{key}}, []image.MirrorPatterns{{Key: key, Witnessed: true}}
	if a, b := WritesAlone(img, released, "dr"), WritesAlone(img, local, "dr"); !a || b {
		t.Errorf("the released topic: %v; the local one: %v", a, b)
	}
	if img.Patterns[0].Exempt = map[core.TopicID]bool{local: true}; !WritesAlone(img, local, "dr") {
		t.Error("a topic that was created during the release is not the pair's")
	}
}

func TestPossiblyRestoredSiteWithholdsATopicThatThePairHasLeftOut(t *testing.T) { // V21
	key, excluded, local, img := core.MirrorKey{Cluster: "west", Mirror: "dr"}, core.TopicID{1}, core.TopicID{2}, image.Empty()
	img.Topics[excluded], img.Topics[local] = &image.Topic{Name: "orders"}, &image.Topic{Name: "scratch"}
	selection := pattern.Selection{Rules: []pattern.Rule{{Pattern: "ord.*", Action: pattern.Sync}}, Exclude: []string{"orders"}}
	img.Sync[excluded], img.Patterns = image.Registrations{Settled: []core.MirrorKey{key}}, []image.MirrorPatterns{{Key: key, Witnessed: true, Selector: selection.Compile()}}
	if a, b := Withholds(img, excluded, "dr"), Withholds(img, local, "dr"); !a || b || WritesAlone(img, excluded, "dr") {
		t.Errorf("the excluded topic: %v; the local one: %v", a, b)
	}
}

func TestNoTopicOfAStandbyMayHaveJoinedThePair(t *testing.T) { // V21
	local, other := core.TopicID{1}, core.TopicID{2}
	for name, c := range map[string]struct {
		other image.MirrorTopic
		want  bool
	}{
		"not paired":        {image.MirrorTopic{}, true},
		"it has taken over": {image.MirrorTopic{Mirror: "dr", State: image.MirrorStopped, Era: 1}, true},
		"the standby":       {image.MirrorTopic{Mirror: "dr", State: image.MirrorMirroring, Era: 1}, false},
	} {
		img := image.Empty()
		img.Topics[local], img.Mirrors[other] = &image.Topic{Name: "new"}, c.other
		if got := MayHaveJoinedPair(img, local, "dr"); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestNewTopicMayHaveJoinedThePairUntilTheRejoinIsComplete(t *testing.T) { // V21
	created, rejoined, left, img := core.TopicID{1}, core.TopicID{2}, core.TopicID{3}, image.Empty()
	img.Topics[created], img.Topics[rejoined], img.Topics[left] = &image.Topic{Name: "new"}, &image.Topic{Name: "orders"}, &image.Topic{Name: "refunds"}
	img.Mirrors[rejoined] = image.MirrorTopic{Mirror: "dr", State: image.MirrorMirroring, Era: 1}
	for state, want := range map[image.MirrorState]bool{image.MirrorStopped: true, image.MirrorMirroring: false} {
		img.Mirrors[left] = image.MirrorTopic{Mirror: "dr", State: state, Era: 1}
		if got := MayHaveJoinedPair(img, created, "dr"); got != want {
			t.Errorf("with the last topic in state %v: got %t", state, got)
		}
	}
	img.Mirrors[left], img.Behind = img.Mirrors[rejoined], true
	if !MayHaveJoinedPair(img, created, "dr") {
		t.Error("a site that is behind takes its rejoin for complete")
	}
}

func TestTopicIsWrittenAloneFromTheStartOfItsRelease(t *testing.T) { // V21
	key, id, img := core.MirrorKey{Cluster: "west", Mirror: "dr"}, core.TopicID{1}, image.Empty()
	img.Topics[id], img.Patterns = &image.Topic{Name: "orders"}, []image.MirrorPatterns{{Key: key, Witnessed: true}}
	for _, leaving := range []bool{false, true} {
		img.Sync[id] = image.Registrations{Settled: []core.MirrorKey{key}, Gates: []image.Gate{{Key: key, Leaving: leaving}}}
		if got := Withholds(img, id, "dr"); got != leaving {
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
		"a claim after an outage":      {func(own *WitnessEntry) { own.ClaimedMs, own.SourceWrittenMs = 1, 59_000 }, true},
		"the witness has old beats":    {func(own *WitnessEntry) { own.ClaimedMs, own.SourceWrittenMs = 1, 49_000 }, false},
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

func TestSiteWithLessThanItsEntryDoesNotRelease(t *testing.T) { // V21
	own := WitnessEntry{History: WitnessHistory{Registered: 2, Committed: CommittedIn(core.PartitionID{}, partition.View{Epoch: 4, HW: 9})}}
	elected := func(at, hw core.Offset) partition.View {
		return partition.View{Epoch: 5, HW: hw, LEO: 12, Epochs: []partition.EpochStart{{Epoch: 4}, {Epoch: 5, Start: at}}}
	}
	for name, row := range map[string]struct {
		registered core.RegistrationEpoch
		log        partition.View
		releases   bool
	}{
		"a restart":                        {2, partition.View{LEO: 9}, true},
		"a restart, and records wait":      {2, elected(9, 0), true},
		"a new controller":                 {2, partition.View{Epoch: 4, HW: 9, LEO: 12, Epochs: []partition.EpochStart{{Epoch: 4, Start: 3}}}, true},
		"an older journal":                 {1, partition.View{LEO: 9}, false},
		"a shorter log":                    {2, partition.View{LEO: 8}, false},
		"a shorter log, and records wait":  {2, elected(8, 8), false},
		"they wait in an epoch used again": {2, partition.View{Epoch: 4, LEO: 12, Epochs: []partition.EpochStart{{Epoch: 4, Start: 8}}}, false},
		"they waited before an election":   {2, partition.View{Epoch: 6, LEO: 12, Epochs: elected(8, 0).Epochs}, false},
	} {
		h := own.Recall(WitnessEntry{History: WitnessHistory{Registered: row.registered}})
		if h.CompareLog(row.log); h.MayRelease() != row.releases {
			t.Errorf("%s: %+v", name, h)
		}
	}
}

func TestAloneBitsOutlastARestartUntilContact(t *testing.T) { // V18
	own, bits := entry("old", 7), InheritedBits{}
	own.Source.Alone, own.Destination.Alone = true, true
	for _, contact := range []bool{false, false, true} {
		next := entry("new", 1)
		if bits.Keep(own, &next, contact, contact); next.Source.Alone == contact || next.Destination.Alone == contact {
			t.Errorf("in contact: %v; the entry is %+v", contact, next)
		}
		own = next
	}
}

func TestReleasedSourceIsAloneUntilItsQuestionIsAnswered(t *testing.T) { // V41
	var s WitnessSettling
	s.ActsAlone()
	for beat, answered := range []bool{false, false, true} {
		var next WitnessEntry
		facts := SettlingFacts{HasSyncPattern: true, HoldsChanges: true, Answered: answered, Confirmed: answered}
		asks := s.Settle(WitnessEntry{Source: WitnessClaim{Alone: true}}, &next, facts)
		if asks != (beat == 0) || next.Source.Alone == answered || next.Source.Settled != answered {
			t.Errorf("beat %d asks: %v; its claim is %+v", beat, asks, next.Source)
		}
	}
}

func TestSourceWithFewerChangesThanItsEntryIsBehind(t *testing.T) { // V21
	settled := WitnessClaim{Settled: true}
	for name, row := range map[string]struct {
		claim  WitnessClaim
		stored int64
		behind bool
	}{
		"restarted":                   {settled, 7, false},
		"killed before its next beat": {settled, 8, false},
		"restored":                    {settled, 6, true},
		"its standby lacks them too":  {WitnessClaim{Alone: true}, 6, false},
	} {
		var h WitnessHistory
		if h.CompareChanges(WitnessEntry{Source: row.claim, History: WitnessHistory{Changes: 7}}, row.stored); h.Behind != row.behind || h.LostChanges != row.behind {
			t.Errorf("%s: %+v", name, h)
		}
	}
}

func TestWriterReleasesAStandbyThatWasRestoredToItsTimeAsTheWriter(t *testing.T) { // V21
	beat := WitnessBeat{Run: "west", Beat: 1}
	for _, tookOver := range []bool{false, true} {
		earlier := WitnessEntry{WitnessBeat: beat, ClaimedMs: 5, Destination: WitnessClaim{Alone: tookOver}, History: WitnessHistory{Registered: 2}}
		restored := WitnessEntry{WitnessBeat: beat, Destination: WitnessClaim{Alone: true, FailedOver: true}}
		restored.History = earlier.Recall(restored)
		writer := WitnessEntry{Run: "east", Source: WitnessClaim{AloneFirst: true}}
		refusal := WitnessView{Own: writer, Peer: restored}.RefuseRelease(false)
		if !restored.History.Behind || (refusal != "") != tookOver || writer.IsOverruledBy(restored) != tookOver {
			t.Errorf("it had taken over: %t; the release is refused with %q", tookOver, refusal)
		}
	}
}

func TestStandbyRestoredToAPartialWriterIsReleased(t *testing.T) { // V21
	for _, wroteBefore := range []bool{false, true} {
		earlier := WitnessEntry{Run: "west", ClaimedMs: 5, Source: WitnessClaim{Writes: wroteBefore}}
		restored := WitnessEntry{Run: "west", Source: WitnessClaim{Writes: true}, Destination: WitnessClaim{Writes: true}}
		restored.History = earlier.Recall(restored)
		if refusal := (WitnessView{Own: WitnessEntry{Run: "east"}, Peer: restored}).RefuseRelease(false); (refusal != "") != wroteBefore {
			t.Errorf("it wrote the topic until the restore: %t; the release is refused with %q", wroteBefore, refusal)
		}
	}
}

func TestWriterIsBehindIfItsEntryHasALaterRole(t *testing.T) { // V21
	entry := func(site string, changes int64) WitnessEntry {
		return WitnessEntry{Site: site, History: WitnessHistory{RoleChanges: changes}, Destination: WitnessClaim{Alone: changes%2 == 0}}
	}
	for name, c := range map[string]struct {
		own                WitnessEntry
		behind, wasStandby bool
	}{
		"it has just taken over":      {own: entry("a", 1)},
		"it has only restarted":       {own: entry("a", 2)},
		"it has rejoined since":       {entry("a", 3), true, true},
		"it has taken over again":     {entry("a", 4), true, false},
		"its mirror was created anew": {own: entry("b", 4)},
	} {
		if h := c.own.Recall(entry("a", 2)); h.Behind != c.behind || h.WasStandby != c.wasStandby {
			t.Errorf("%s: %+v", name, h)
		}
	}
}

func TestNewWriterWithoutAClaimIsNotBehind(t *testing.T) { // V21
	standby := WitnessEntry{Run: "r", Site: "a", ClaimedMs: 9, History: WitnessHistory{RoleChanges: 3}}
	for changes, behind := range map[int64]bool{2: true, 4: false, 6: true} {
		writer := WitnessEntry{Site: "a", History: WitnessHistory{RoleChanges: changes}, Destination: WitnessClaim{Alone: true}}
		if h := standby.Recall(writer); h.Behind != behind {
			t.Errorf("after %d changes of role: %+v", changes, h)
		}
	}
}

func TestCopyIsAheadOnlyOfALeaderThatWroteItsLastRecord(t *testing.T) { // V21
	copied := CopiedIn(core.PartitionID{}, partition.View{HW: 8, LEO: 9, Adopted: 3, Epochs: []partition.EpochStart{{Epoch: 3}}})
	for name, c := range map[string]struct {
		secondEpochAt core.Offset
		whole         []core.LeaderEpoch
		ahead         bool
	}{
		"it has restarted":                  {9, []core.LeaderEpoch{3, 4}, false},
		"it was restored":                   {8, []core.LeaderEpoch{3, 4}, true},
		"another replica was elected":       {8, []core.LeaderEpoch{4}, false},
		"that one lacks a committed record": {7, []core.LeaderEpoch{4}, true},
	} {
		log := partition.View{Epoch: 4, HW: 7, LEO: 12, WholeEpochs: c.whole, Epochs: []partition.EpochStart{{Epoch: 3}, {Epoch: 4, Start: c.secondEpochAt}}}
		if got := copied.IsAheadOf(log); got != c.ahead {
			t.Errorf("%s: the copy is ahead: %t", name, got)
		}
	}
}

func TestSourceThatHasForgottenItsHandoverIsBehind(t *testing.T) { // V21
	entry := WitnessEntry{WitnessBeat: WitnessBeat{Run: "earlier"}, Source: WitnessClaim{Handover: true}, Destination: WitnessClaim{Alone: true}}
	for name, c := range map[string]struct {
		handover    bool
		roleChanges int64
		behind      bool
	}{"restored": {behind: true}, "restarted": {handover: true}, "the writer again": {roleChanges: 2}} {
		journal := WitnessEntry{Source: WitnessClaim{Handover: c.handover}, Destination: WitnessClaim{Alone: true}, History: WitnessHistory{RoleChanges: c.roleChanges}}
		if got := entry.Recall(journal).Behind; got != c.behind {
			t.Errorf("%s: it is behind: %t", name, got)
		}
	}
}

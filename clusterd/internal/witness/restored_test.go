package witness

import (
	"log/slog"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/pattern"
)

func TestWriterTakesNoNewsFromItsRestoredStandby(t *testing.T) { // V21
	for name, row := range map[string]struct {
		peer             orders.WitnessEntry
		denied, restored bool
	}{
		"it follows":        {denied: true},
		"it has taken over": {peer: orders.WitnessEntry{Destination: orders.WitnessClaim{Alone: true}}},
		"it was restored": {denied: true, restored: true,
			peer: orders.WitnessEntry{Destination: orders.WitnessClaim{Alone: true}, History: orders.WitnessHistory{Behind: true, WasStandby: true}}},
	} {
		s := &site{pair: &pair{}, id: "east", peer: "west"}
		service := New(Options{Site: s, Store: s, Mirror: "dr"})
		service.term = service.newTerm(t.Context())
		var b observation
		b.mirror.Alone, b.peer.WitnessEntry, service.term.peerKey = true, row.peer, s.key()
		b.peer.Run = "west"
		newLoop(service.term).observeEmpty(&b, s.key())
		if denied, restored := service.ShowsNoTakeover(s.key()), service.term.peerIsRestoredStandby(); denied != row.denied || restored != row.restored {
			t.Errorf("%s: a takeover is denied: %t; the rejoin waits: %t", name, denied, restored)
		}
	}
}

// tookOverOrders is a site whose mirror has made topic orders writable.
type tookOverOrders struct {
	*site
	record image.MirrorTopic
}

func (s tookOverOrders) Newest() *image.Image {
	img := s.site.Newest()
	img.Mirrors[orders1] = s.record
	return img
}

func TestSiteThatFollowsAgainStillWritesTheTopicThatItTookOver(t *testing.T) { // V3
	for era, writes := range map[core.Era]bool{1: true, 0: false} {
		s := tookOverOrders{&site{pair: &pair{}, id: "west", peer: "east"}, image.MirrorTopic{Mirror: "dr", State: image.MirrorStopped, Era: era}}
		s.described.Topics, s.described.Patterns.Selection = []mirror.TopicDescription{{Topic: orders1, Name: "orders"}}, everything
		if got, switched := newLoop(New(Options{Site: s, Mirror: "dr"}).newTerm(t.Context())).selectsOwnTakeover(t.Context()); got != writes || switched != 0 {
			t.Errorf("in era %d: got %t", era, got)
		}
	}
}

func TestWriterRestoredToAHandOverStaysBehind(t *testing.T) { // V21
	for action, recovers := range map[pattern.Action]bool{pattern.Sync: false, pattern.Skip: true} {
		s, img := &site{pair: &pair{}, id: "east", peer: "west"}, image.Empty()
		l := newLoop(New(Options{Site: s, Mirror: "dr"}).newTerm(t.Context()))
		img.Topics[orders1], img.Sync[orders1] = &image.Topic{Name: "orders"}, image.Registrations{Fence: image.Fence{Moved: true, By: s.key()}}
		img.Patterns = []image.MirrorPatterns{{Key: s.key(), Selector: pattern.Selection{Rules: []pattern.Rule{{Pattern: "orders", Action: action}}}.Compile()}}
		b := observation{mirror: mirror.BeatBegun{Alone: true}}
		b.peer.Run, l.history.followed = "west", followedBeats
		if got := l.caughtUp(b, img, s.key()); got != recovers {
			t.Errorf("with the action %v, the site has recovered: %t", action, got)
		}
	}
}

func TestSettledWriterRestoredToAMoveToAThirdSiteStaysBehind(t *testing.T) { // V21
	for _, settled := range []bool{true, false} {
		s, img := &site{pair: &pair{}, id: "east", peer: "west"}, image.Empty()
		l := newLoop(New(Options{Site: s, Mirror: "dr"}).newTerm(t.Context()))
		third := core.MirrorKey{Cluster: "north", Mirror: "third"}
		img.Topics[orders1], img.Sync[orders1] = &image.Topic{Name: "orders"}, image.Registrations{Fence: image.Fence{Moved: true, By: third}}
		img.Patterns = []image.MirrorPatterns{{Key: s.key(), Selector: everything.Compile()}}
		b := observation{mirror: mirror.BeatBegun{Alone: true}}
		b.peer.Run, l.history.followed, l.history.claim.Settled = "west", followedBeats, settled
		if got := l.caughtUp(b, img, s.key()); got == settled {
			t.Errorf("it was settled: %t; it has recovered: %t", settled, got)
		}
	}
}

func TestBackupFromBeforeAWipeIsBehind(t *testing.T) { // V21
	for nextEpoch, behind := range map[core.LeaderEpoch]bool{2049: true, 1: false} {
		s := &site{pair: &pair{}, id: "east", peer: "west", alone: true, selector: everything.Compile(), lastEpoch: 1}
		l := newLoop(New(Options{Site: s, Mirror: "dr"}).newTerm(t.Context()))
		l.pairing = mirror.Pairing{Site: "before the wipe", Peer: "west"}
		b := observation{mirror: mirror.BeatBegun{Alone: true}}
		b.own.WitnessEntry = orders.WitnessEntry{Site: "after it", Peer: "west", Destination: orders.WitnessClaim{Alone: true},
			History: orders.WitnessHistory{Registered: 1, Committed: orders.WitnessOffset{ID: core.PartitionID{Topic: orders1}, End: 9, NextEpoch: nextEpoch}}}
		l.noteJournal()
		if l.noteSuccessor(b); l.history.outlived != behind {
			t.Errorf("the entry has a record before epoch %d, and the site is behind: %t", nextEpoch, l.history.outlived)
		}
	}
}

func TestActingWriterFromBeforeAWipeIsBehind(t *testing.T) { // V21
	for actingWriter, want := range map[bool]string{true: behindText, false: ""} {
		s := &site{pair: &pair{}, id: "east", peer: "west"}
		l := newLoop(New(Options{Site: s, Store: s, Mirror: "dr"}).newTerm(t.Context()))
		l.pairing = mirror.Pairing{Site: "before the wipe", Peer: "west"}
		b := observation{read: true, mirror: mirror.BeatBegun{Alone: true, ActingWriter: actingWriter, ClaimedMs: 10}}
		b.own.WitnessEntry = orders.WitnessEntry{WitnessBeat: orders.WitnessBeat{Run: "later"}, Site: "after it", Peer: "west", ClaimedMs: 20, WrittenMs: 20}
		l.noteJournal()
		l.noteSuccessor(b)
		if l.skipComparison(b); l.doubt != want {
			t.Errorf("it serves because of a takeover: %t; its doubt is %q", actingWriter, l.doubt)
		}
	}
}

func TestActingWriterWithholdsItsLaterTopics(t *testing.T) { // V21
	for name, selected := range map[string]bool{"orders": true, "local": false} {
		s := &site{pair: &pair{}, id: "east", peer: "west"}
		service := New(Options{Site: s, Store: s, Mirror: "dr"})
		service.started, service.term = time.Now().Add(-time.Hour), service.newTerm(t.Context())
		service.term.actingWriter = true
		service.term.retired = pattern.Selection{Rules: []pattern.Rule{{Pattern: "orders", Action: pattern.Sync}}}.Compile()
		img := image.Empty()
		img.FeatureLevel, img.Topics[orders1] = image.FeatureLevel2, &image.Topic{Name: name}
		if why := service.Withholds(img, orders1); (why != "") != selected || !service.HoldsChange(img, "") {
			t.Errorf("topic %s is withheld: %q; a change of an ACL is held: %t", name, why, service.HoldsChange(img, ""))
		}
	}
}

func TestEntryAfterTheLastClaimShowsARestore(t *testing.T) { // V21
	for claimedMs, behind := range map[int64]bool{0: false, 10: true, 30: false} {
		s := &site{pair: &pair{}, id: "east", peer: "west", alone: true, selector: everything.Compile()}
		l := newLoop(New(Options{Site: s, Mirror: "dr"}).newTerm(t.Context()))
		l.pairing = mirror.Pairing{Site: "one id", Peer: "west"}
		b := observation{mirror: mirror.BeatBegun{Alone: true, ClaimedMs: claimedMs}}
		b.own.WitnessEntry = orders.WitnessEntry{Site: "another", Peer: "west", WrittenMs: 20}
		l.noteJournal()
		if l.noteSuccessor(b); l.history.outlived != behind {
			t.Errorf("after a claim at %d ms and an entry from 20 ms, the site is behind: %t", claimedMs, !behind)
		}
	}
}

func TestWriterRestoredToADivergedCopyIsTheOneBehind(t *testing.T) { // V21
	var atStandby observation
	atStandby.peer.Destination = orders.WitnessClaim{Alone: true, Diverged: true}
	if !atStandby.standbyHasDiverged() {
		t.Error("the divergence of a site that was not restored does not count")
	}
	if atStandby.peer.History.Behind = true; atStandby.standbyHasDiverged() {
		t.Error("the divergence in a backup counts")
	}
	s := &site{pair: &pair{}, id: "east", peer: "west"}
	l := newLoop(New(Options{Site: s, Mirror: "dr"}).newTerm(t.Context()))
	b := observation{mirror: mirror.BeatBegun{Alone: true, Diverged: true}}
	if b.peer.Run, l.history.followed = "west", followedBeats; l.caughtUp(b, image.Empty(), s.key()) {
		t.Error("the restored site has recovered, although it has no log that the other could confirm")
	}
}

func TestWriterRestoredToItsTakeoverIsBehind(t *testing.T) { // V21
	for _, wasFollowed := range []bool{true, false} {
		s := &site{pair: &pair{}, id: "east", peer: "west", alone: true, empty: true}
		l := newLoop(New(Options{Site: s, Mirror: "dr", Log: slog.New(slog.DiscardHandler)}).newTerm(t.Context()))
		b := observation{mirror: mirror.BeatBegun{Alone: true, ActingWriter: true}}
		b.own.Run, b.own.Destination.Alone, b.own.Source.Settled = "earlier", true, wasFollowed
		if l.compareHistory(&b, s.key()); l.history.Behind != wasFollowed {
			t.Errorf("its entry shows a standby: %t; the site is behind: %t", wasFollowed, l.history.Behind)
		}
	}
}

func TestBackupThatKnowsNeitherEntryAsksThePeer(t *testing.T) { // V21
	for era, behind := range map[int64]bool{1: true, 0: false} {
		s := &site{pair: &pair{}, id: "east", peer: "west", alone: true, selector: everything.Compile()}
		l := newLoop(New(Options{Site: s, Store: s, Mirror: "dr", Admin: Admin{DescribePeer: describesTakeover(mirror.VerbSwitchover, era, nil)}}).newTerm(t.Context()))
		l.pairing = mirror.Pairing{Site: "old east", Peer: "old west"}
		b := observation{read: true, mirror: mirror.BeatBegun{Timeout: timeout, Config: &mirror.SourceConfig{}}}
		b.own.WitnessEntry = orders.WitnessEntry{Site: "new east", Peer: "new west"}
		if l.skipComparison(b); (l.doubt == behindText) != behind {
			t.Errorf("the other site took over in era %d; the doubt is %q", era, l.doubt)
		}
	}
}

func TestEntryFromBeforeATakeoverShowsNoRestore(t *testing.T) { // V21
	img := image.Empty()
	img.Mirrors[orders1] = image.MirrorTopic{Mirror: "dr-failback", State: image.MirrorStopped, MovedAtMs: 20}
	service := New(Options{Site: &site{pair: &pair{}, id: "east", peer: "west"}, Mirror: "dr"})
	for writtenMs, outdated := range map[int64]bool{0: false, 10: true, 30: false} {
		if got := service.tookOverAfter(img, orders.WitnessEntry{WrittenMs: writtenMs}); got != outdated {
			t.Errorf("the entry was written at %d, and counts as outdated: %t", writtenMs, got)
		}
	}
}

func TestTopicThatIsCreatedAfterTheStartShowsNoRestore(t *testing.T) { // V21
	for _, startedEmpty := range []bool{true, false} {
		l := newLoop(New(Options{Site: unpaired{unmirrored{&site{pair: &pair{}, id: "east", peer: "west"}}}, Mirror: "dr"}).newTerm(t.Context()))
		l.unpaired.startedEmpty = startedEmpty
		l.compareUnpaired(orders.WitnessEntry{Site: "old", History: orders.WitnessHistory{Registered: 1}}, orders.WitnessEntry{Peer: "old"})
		if l.unpaired.behind == startedEmpty {
			t.Errorf("it started empty: %t; it counts as restored: %t", startedEmpty, l.unpaired.behind)
		}
	}
}

func TestWipedWriterServesNoChanges(t *testing.T) { // V21
	for _, wasWriter := range []bool{true, false} {
		s := wiped{unpaired{unmirrored{&site{pair: &pair{}, id: "east", peer: "west"}}}}
		l := newLoop(New(Options{Site: s, Mirror: "dr"}).newTerm(t.Context()))
		l.compareUnpaired(orders.WitnessEntry{Site: "old", Destination: orders.WitnessClaim{Alone: wasWriter}}, orders.WitnessEntry{Peer: "old"})
		if l.unpaired.wasSource != wasWriter {
			t.Errorf("it was the writer: %t; it withholds its feed: %t", wasWriter, l.unpaired.wasSource)
		}
	}
	l := newLoop(New(Options{Site: unpaired{unmirrored{&site{pair: &pair{}, id: "east", peer: "west"}}}, Mirror: "dr"}).newTerm(t.Context()))
	if l.compareUnpaired(orders.WitnessEntry{Site: "old", Destination: orders.WitnessClaim{Alone: true}}, orders.WitnessEntry{Peer: "old"}); l.unpaired.wasSource {
		t.Error("a writer that has only deleted its mirror withholds its feed")
	}
}

func TestWipedSourceServesNoChangesWithANewMirrorEither(t *testing.T) { // V21
	for _, c := range []struct {
		standby     string
		roleChanges int64
		withholds   bool
	}{{"west", 0, true}, {"a new west", 0, false}, {"west", 2, false}} {
		s := &site{pair: &pair{}, id: "east", peer: "west"}
		l := newLoop(New(Options{Site: s, Mirror: "dr", Log: slog.New(slog.DiscardHandler)}).newTerm(t.Context()))
		l.unpaired.wasSource, l.pairing = true, mirror.Pairing{Site: "new", Peer: c.standby, RoleChanges: c.roleChanges}
		b := observation{mirror: mirror.BeatBegun{Alone: true}}
		b.own.Site, b.own.Peer, b.peer.Run = "old", "west", "running"
		if l.compareHistory(&b, s.key()); l.lostChanges != c.withholds {
			t.Errorf("%+v: it withholds its feed: %t", c, l.lostChanges)
		}
	}
}

func TestSiteStaysBehindIfItsMirrorIsReplacedBetweenTwoBeats(t *testing.T) { // V21
	s := tookOverOrders{&site{pair: &pair{}, id: "east", peer: "west"}, image.MirrorTopic{Mirror: "dr", State: image.MirrorStopped, Era: 1}}
	l := newLoop(New(Options{Site: s, Mirror: "dr", Log: slog.New(slog.DiscardHandler)}).newTerm(t.Context()))
	l.history.compared, l.history.site, l.history.Behind, l.pairing.Site = true, "old id", true, "new id"
	if l.compareHistory(&observation{mirror: mirror.BeatBegun{Alone: true}}, s.key()); l.doubt != behindText {
		t.Errorf("the site's doubt is %q", l.doubt)
	}
}

func TestRestoredSourceTakesNothingOverFromAThirdSite(t *testing.T) { // V26
	for doubt, refuses := range map[string]bool{behindText: true, "": false} {
		s := &site{pair: &pair{}, id: "east", peer: "west"}
		service := New(Options{Site: s, Store: s, Mirror: "dr"})
		service.term = service.newTerm(t.Context())
		service.term.doubt, service.term.peerKey.Cluster, service.term.status.Source = doubt, "west", "east"
		if refusal := service.RefuseTakeover("third", "north", true); (refusal != "") != refuses {
			t.Errorf("with the doubt %q, the refusal is %q", doubt, refusal)
		}
	}
}

func TestLoneWriterWaitsForAnEntryThatMayBeItsOwn(t *testing.T) { // V21
	for name, c := range map[string]struct {
		peer          string
		moved, serves bool
	}{
		"names the same peer": {peer: "west", moved: true},
		"is unused":           {peer: "new west"},
		"is another pair's":   {peer: "their west", moved: true, serves: true},
	} {
		s := &site{pair: &pair{}, id: "east", peer: "west", alone: true, selector: everything.Compile()}
		l := newLoop(New(Options{Site: s, Store: s, Mirror: "dr"}).newTerm(t.Context()))
		if l.pairing = (mirror.Pairing{Site: "east", Peer: "west"}); c.moved {
			l.strangers.ownMoved = time.Now()
		}
		b := observation{read: true}
		b.own.Run, b.own.Site, b.own.Peer = "later", "new east", c.peer
		if l.skipComparison(b); (l.doubt == "") != c.serves {
			t.Errorf("the entry %s, and the doubt is %q", name, l.doubt)
		}
	}
}

func TestStandbyRestoredToBeforeItsWipeDoesNotOverruleTheWriter(t *testing.T) { // V21
	for _, wasStandby := range []bool{true, false} {
		s := &site{pair: &pair{}, id: "east", peer: "west"}
		l := newLoop(New(Options{Site: s, Store: s, Mirror: "dr", Log: slog.New(slog.DiscardHandler)}).newTerm(t.Context()))
		l.pairing = mirror.Pairing{Site: "before the wipe", Peer: "west"}
		b := observation{mirror: mirror.BeatBegun{Alone: true, ActingWriter: true, ClaimedMs: 10}}
		b.own.WitnessEntry = orders.WitnessEntry{Run: "later", Site: "after it", Peer: "west", WrittenMs: 20, Destination: orders.WitnessClaim{Alone: !wasStandby}}
		l.noteJournal()
		l.noteSuccessor(b)
		if l.compareHistory(&b, s.key()); !b.next.History.Behind || b.next.IsRestoredStandby() != wasStandby {
			t.Errorf("it was the standby: %t; its entry has %+v", wasStandby, b.next.History)
		}
	}
}

func TestNodeWithoutAWitnessWithholdsWhatItsSiteTookOverUntilTheControllerReports(t *testing.T) { // V21
	s := tookOverOrders{&site{pair: &pair{}, id: "west", peer: "east"}, image.MirrorTopic{Mirror: "dr", State: image.MirrorStopped, Era: 1}}
	s.described.Topics = []mirror.TopicDescription{{Topic: orders1, Name: "orders"}}
	for contact, withheld := range map[image.Contact]bool{image.ContactUnknown: true, image.InContact: false} {
		img := s.Newest()
		img.Contact = contact
		if why := New(Options{Site: s, Mirror: "dr", NodeLease: time.Second}).Withholds(img, orders1); (why != "") != withheld {
			t.Errorf("with contact %v, a write gets %q", contact, why)
		}
	}
}

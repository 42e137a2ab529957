package witness

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/pattern"
	"lockstep/clusterd/internal/heartbeat"
	"lockstep/protocol/messages"
)

// slowStandby is a source with SYNC patterns whose standby confirms when it is told to.
type slowStandby struct {
	*site
	Metadata
	confirm  chan error
	defaults string
	served   time.Time
}

func (s slowStandby) SinceLastRead() time.Duration { return time.Second }
func (s slowStandby) LastServed() time.Time        { return s.served }
func (s slowStandby) DefaultsDigest() string       { return s.defaults }
func (s slowStandby) ClientObstacle() string       { return "" }
func (s slowStandby) HoldsChanges() bool           { return true }

func (s slowStandby) AwaitCompleteStandby(ctx context.Context) error {
	select {
	case err := <-s.confirm:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s slowStandby) Newest() *image.Image {
	selection := pattern.Selection{Rules: []pattern.Rule{{Pattern: ".*", Action: pattern.Sync}}}
	return &image.Image{Patterns: []image.MirrorPatterns{{Key: s.key(), Selector: selection.Compile()}}}
}

func TestTakeoverTrustsTheSettingsFromARestoredSource(t *testing.T) { // V42
	follows := orders.WitnessClaim{Patterns: "digest"}
	for name, row := range map[string]struct {
		source  orders.WitnessEntry
		trusted bool
	}{
		"not settled":                {orders.WitnessEntry{}, false},
		"behind":                     {orders.WitnessEntry{History: orders.WitnessHistory{Behind: true}}, true},
		"a standby again":            {orders.WitnessEntry{Site: "east", Destination: follows}, true},
		"of release 0.3":             {orders.WitnessEntry{Destination: follows}, false},
		"a writer with old patterns": {orders.WitnessEntry{Site: "east", Destination: follows, History: orders.WitnessHistory{Registered: 1}}, false},
	} {
		l := newLoop(New(Options{Site: &site{}}).newTerm(t.Context()))
		if got := l.hasSettings(row.source); got != row.trusted {
			t.Errorf("the source is %s: the settings are trusted: %t", name, got)
		}
	}
}

func TestStandbyThatHasOnlyRestartedTrustsItsSettings(t *testing.T) { // V42
	for _, resumed := range []bool{false, true} {
		l := newLoop(New(Options{Site: &site{}}).newTerm(t.Context()))
		l.series.Resumed = resumed
		if got := l.hasSettings(orders.WitnessEntry{Source: orders.WitnessClaim{SettledBefore: true}}); got != resumed {
			t.Errorf("with a journal that agrees with the witness: %v, the settings are trusted: %t", resumed, got)
		}
	}
}

func TestStandbyRemembersThatItsSourceWasSettled(t *testing.T) { // V42
	for name, row := range map[string]struct {
		change  func(*orders.WitnessEntry)
		trusted bool
	}{
		"it has only forgotten":   {func(*orders.WitnessEntry) {}, true},
		"it has registered again": {func(e *orders.WitnessEntry) { e.History.Registered++ }, false},
		"it has other patterns":   {func(e *orders.WitnessEntry) { e.Source.Patterns = "newer" }, true},
		"it has other defaults":   {func(e *orders.WitnessEntry) { e.Source.Defaults = "newer" }, false},
		"it is alone":             {func(e *orders.WitnessEntry) { e.Source.Alone = true }, false},
		"it is another site":      {func(e *orders.WitnessEntry) { e.Site = "wiped" }, false},
	} {
		l := newLoop(New(Options{Site: &site{}}).newTerm(t.Context()))
		l.settling.lastSettled.Source.Settled = true
		var source orders.WitnessEntry
		row.change(&source)
		if got := l.hasSettings(source); got != row.trusted {
			t.Errorf("%s: the settings are trusted: %t", name, got)
		}
	}
}

func TestSourceStaysAloneUntilTheStandbyHasConfirmed(t *testing.T) { // V41
	synctest.Test(t, func(t *testing.T) {
		s := slowStandby{site: &site{peer: "west"}, confirm: make(chan error)}
		var written orders.WitnessClaim
		var l *loop
		standby, standbyRun := "first", ""
		restart := func() { l = newLoop(New(Options{Site: s, Metadata: s}).newTerm(t.Context())) }
		beat := func(when string, alone bool, want orders.WitnessClaim) {
			t.Helper()
			synctest.Wait()
			var b observation
			b.own.Source, b.next.Source.Alone, b.next.AdmittedRun = written, alone, standbyRun
			b.own.Peer, b.next.Peer = standby, standby
			l.settle(&b, s.key())
			if written = b.next.Source; written.Alone != want.Alone || written.Settled != want.Settled || written.SettledBefore != want.SettledBefore {
				t.Fatalf("%s: %+v, want %+v", when, written, want)
			}
		}
		restart()
		l.settleUnwritten(observation{noMirror: true})
		beat("paired before its first entry", false, orders.WitnessClaim{Alone: true})
		l.settling.cancel()
		restart()
		beat("released", true, orders.WitnessClaim{Alone: true})
		beat("registered again", false, orders.WitnessClaim{Alone: true})
		l.settling.cancel()
		restart()
		beat("restarted", false, orders.WitnessClaim{Alone: true})
		s.confirm <- nil
		beat("confirmed", false, orders.WitnessClaim{Settled: true})
		restart()
		beat("restarted once more", false, orders.WitnessClaim{Settled: true})
		s.defaults = "others"
		restart()
		beat("restarted with other flags", false, orders.WitnessClaim{})
		s.confirm <- nil
		beat("those are confirmed", false, orders.WitnessClaim{Settled: true})
		standbyRun = "another"
		beat("the standby runs anew", false, orders.WitnessClaim{SettledBefore: true})
		standby = "wiped"
		beat("the standby is another site", false, orders.WitnessClaim{})
		l.settling.voidConfirmations()
		beat("released between two beats", false, orders.WitnessClaim{Alone: true})
		l.history.Rewound = true
		beat("restored, and it has acknowledged nothing since", false, orders.WitnessClaim{})
	})
}

func TestEmptyMirrorTimesItsSourceByTheFeed(t *testing.T) { // V44
	s := slowStandby{site: &site{pair: &pair{}, peer: "east"}}
	var b observation
	b.mirror.Empty, b.mirror.Contacted, b.mirror.Silence = true, true, time.Hour
	if newLoop(New(Options{Site: s, Metadata: s}).newTerm(t.Context())).measureSilence(&b); b.mirror.Silence != time.Second {
		t.Errorf("the source counts as silent for %s", b.mirror.Silence)
	}
}

func TestNewRunTimesItsSourceByTheFeedUntilItHasFetched(t *testing.T) { // V20
	s := slowStandby{site: &site{pair: &pair{}, peer: "east"}}
	for contacted, want := range map[bool]time.Duration{false: time.Second, true: time.Hour} {
		var b observation
		b.mirror.Contacted, b.mirror.Silence = contacted, time.Hour
		if newLoop(New(Options{Site: s, Metadata: s}).newTerm(t.Context())).measureSilence(&b); b.mirror.Silence != want {
			t.Errorf("a fetch was answered: %t; the source counts as silent for %s", contacted, b.mirror.Silence)
		}
	}
}

func TestEmptyMirrorTimesItsSourceOnlyWhileItFollows(t *testing.T) { // V44
	synctest.Test(t, func(t *testing.T) {
		s := &site{pair: &pair{}, peer: "east"}
		l := newLoop(New(Options{Site: s}).newTerm(t.Context()))
		var writer, standby observation
		writer.mirror.Empty, writer.mirror.Alone = true, true
		l.measureSilence(&writer)
		l.env.WaitFor(time.Second)
		standby.mirror.Empty, standby.mirror.Silence = true, time.Hour
		if l.measureSilence(&standby); standby.mirror.Silence != time.Second {
			t.Errorf("a second after the failback, the source counts as silent for %s", standby.mirror.Silence)
		}
	})
}

func TestLateReportsCountNoLongerThanTheReadsOfTheFeed(t *testing.T) { // V15
	run(t, func(t *testing.T, p *pair) {
		late := &site{id: "east", peer: "west", pair: p, Coordinator: p.east.Coordinator, cutOff: true}
		late.Service = New(Options{Site: late, Mirror: "dr", Store: late, Log: p.east.Log, Heartbeats: heartbeat.NewRegistry(late.Env()),
			Metadata: slowStandby{site: late, served: time.Now()}})
		go late.Run(t.Context())
		if _, err := late.Heartbeats.Handle(t.Context(), late.key(), heartbeat.Beat{Run: [16]byte{1}}); err != nil {
			t.Fatal(err)
		}
		p.after(timeout+heartbeat.HoldTime/2-time.Since(late.started), func() {
			if late.contact != image.Isolated {
				t.Errorf("the contact is %v", late.contact)
			}
		})
	})
}

func TestEmptySourceTimesItsStandbyByTheFeed(t *testing.T) { // V44
	s := slowStandby{site: &site{pair: &pair{}}, served: time.Now()}
	for vouched, want := range map[time.Duration]time.Duration{2 * time.Second: 0, time.Minute: time.Minute, -time.Second: -time.Second} {
		if got := New(Options{Site: s, Metadata: s}).lastSignByFeed(s.served.Add(vouched)).Sub(s.served); got != want {
			t.Errorf("a heartbeat vouches until %s after the last read, and the silence begins after %s", vouched, got)
		}
	}
}

func TestTakeoverWithoutTopicsIsRememberedAtBothSites(t *testing.T) { // V44
	s := &site{pair: &pair{}, peer: "east"}
	taker, former := newLoop(New(Options{Site: s}).newTerm(t.Context())), newLoop(New(Options{Site: s}).newTerm(t.Context()))
	var first, emptied, told, later observation
	first.mirror.Alone, emptied.mirror.Alone, first.own.Destination.TookOverEmpty = true, true, true
	taker.observeEmpty(&first, s.key())
	if taker.observeEmpty(&emptied, s.key()); !emptied.next.Destination.TookOverEmpty {
		t.Error("the site forgets its takeover when the witness is emptied")
	}
	told.mirror.Alone, told.peer.Destination, later.peer.Destination.Alone = true, orders.WitnessClaim{Alone: true, TookOverEmpty: true}, true
	former.observeEmpty(&told, s.key())
	if former.observeEmpty(&later, s.key()); !former.peerLeads {
		t.Error("the former source forgets the takeover when it starts to follow")
	}
}

func TestStandbyWithoutTopicsMovesOnlyAfterTheLastMoveHasEnded(t *testing.T) { // V44
	s := &site{pair: &pair{}, id: "west", peer: "east"}
	l := newLoop(New(Options{Site: s, Mirror: "dr"}).newTerm(t.Context()))
	var b observation
	l.peerID, b.mirror.Empty, b.mirror.Timeout, b.peer.Destination.Alone = s.peer, true, timeout, true
	if failover, switchover := l.refuseEmptyMove(b, false), l.refuseEmptyMove(b, true); failover != "" || switchover == "" {
		t.Errorf("with a silent source, a failover gets %q and a switchover %q", failover, switchover)
	}
	l.peerSeen, s.selector = time.Now(), pattern.Selection{Rules: []pattern.Rule{{Pattern: "orders.*", Action: pattern.Sync}}}.Compile()
	if l.observeEmpty(&b, s.key()); b.next.Destination.Problem == "" {
		t.Error("the standby is ready although it has the patterns of its source")
	}
}

func TestEmptyWriterThatStartsWaitsForTheWitness(t *testing.T) { // V21
	for _, tookOver := range []bool{false, true} {
		away := Admin{DescribePeer: func(context.Context, map[string]string) (*messages.DescribeClusterMirrorsResponse, error) {
			return nil, context.Canceled
		}}
		s := &site{pair: &pair{}, peer: "east"}
		l := newLoop(New(Options{Site: s, Store: s, Admin: away}).newTerm(t.Context()))
		var b observation
		b.mirror.Exists, b.mirror.ActingWriter = true, tookOver
		if l.skipComparison(b); (l.doubt != "") != tookOver {
			t.Errorf("it has taken over: %t; its doubt: %q", tookOver, l.doubt)
		}
	}
}

func TestOneOfTwoEmptySitesThatFollowEachOtherServes(t *testing.T) { // V44
	yields := func(id, peer core.ClusterID, first, peerFirst bool) bool {
		s := &site{pair: &pair{}, id: id, peer: peer}
		var b observation
		b.mirror.Empty, b.peer.Destination.FollowedFirst = true, peerFirst
		l := newLoop(New(Options{Site: s}).newTerm(t.Context()))
		l.followedFirst = first
		l.observeEmpty(&b, s.key())
		return l.peerMayServe
	}
	for _, first := range [][2]bool{{true, false}, {false, true}, {false, false}, {true, true}} {
		east, west := yields("east", "west", first[0], first[1]), yields("west", "east", first[1], first[0])
		if east == west || first[0] != first[1] && east != first[0] {
			t.Errorf("followed first: %v; east yields: %t; west yields: %t", first, east, west)
		}
	}
}

func TestEmptySiteThatFollowsTheOtherServesOnlyWithTheWitness(t *testing.T) { // V44
	run(t, func(t *testing.T, p *pair) {
		p.restart(t, p.west, func() {
			p.west.empty, p.west.cutOff = true, true
			p.west.selector = pattern.Selection{Rules: []pattern.Rule{{Pattern: "orders.*", Action: pattern.Async}}}.Compile()
		})
		p.after(3*timeout, func() {
			if p.west.contact != image.Isolated {
				t.Errorf("west's contact is %v", p.west.contact)
			}
		})
	})
}

func TestSourceWithoutTopicsKeepsThePatternsUntilItHasRejoined(t *testing.T) { // V44
	s := &site{pair: &pair{}, id: "west", peer: "east"}
	s.selector = pattern.Selection{Rules: []pattern.Rule{{Pattern: "orders.*", Action: pattern.Sync}}}.Compile()
	s.described.SourceCluster = s.peer
	service := New(Options{Site: s, Mirror: "dr", Store: s})
	service.term = service.newTerm(t.Context())
	if !service.YieldsTo(t.Context(), s.key(), true) || service.term.awaitsPatterns() {
		t.Error("the news of a takeover that the witness contradicts ends the patterns, or starts a rejoin")
	}
	if service.term.takeover.alone = true; !service.YieldsTo(t.Context(), s.key(), true) || !service.term.awaitsPatterns() {
		t.Error("the site does not rejoin first")
	}
	if s.described.Include = []string{"orders.*"}; service.YieldsTo(t.Context(), s.key(), true) {
		t.Error("the standby keeps the patterns")
	}
	if !service.WasReplacedBy(s.key()) {
		t.Error("a topic that the patterns have closed would open when they end")
	}
}

func TestRestoredStandbyDoesNotReplaceASourceWithoutTopics(t *testing.T) { // V44
	s := &site{pair: &pair{}, peer: "west"}
	for _, restored := range []bool{false, true} {
		l := newLoop(New(Options{Site: s, Mirror: "dr"}).newTerm(t.Context()))
		var b observation
		l.wasFollowed, b.mirror.Alone = true, true
		b.peer.Destination.Alone, b.peer.Source.Writes, b.peer.History.Behind = true, true, restored
		if replaced := l.replacedWithoutTopics(b, s.key()); replaced == restored {
			t.Errorf("the other site was restored: %t; this one counts as replaced: %t", restored, replaced)
		}
	}
}

// restoreWatcher counts the beats at which the other site shows a restore.
type restoreWatcher struct {
	waitingChange
	seen *int
}

func (restoreWatcher) DefaultsDigest() string     { return "" }
func (w restoreWatcher) NoteRestoredSource(int64) { *w.seen++ }

func TestSiteThatRecoversAsAStandbyShowsItsRestoreForATimeout(t *testing.T) { // V42
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.west.lastEpoch = 2 })
		p.after(2*time.Second, func() {})
		p.restart(t, p.west, func() { p.west.lastEpoch = 1 })
		var seen int
		reader := newLoop(New(Options{Site: p.east, Store: p.east, Mirror: "dr", Metadata: restoreWatcher{seen: &seen}}).newTerm(t.Context()))
		for range 2 { // the second read is after the timeout
			p.after(timeout*3/4, func() {})
			_, west, err := reader.read(t.Context(), "west")
			if reader.settle(&observation{peer: west}, p.east.key()); err != nil || west.History.Behind || seen != 1 {
				t.Fatalf("%d beats have shown the restore, and the entry has %+v (%v)", seen, west.History, err)
			}
		}
	})
}

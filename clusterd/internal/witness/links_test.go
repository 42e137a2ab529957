package witness

import (
	"context"
	"encoding/json"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/journal/memory"
	"lockstep/protocol/messages"
)

func TestReportsThatALinkHeldDoNotEndTheIsolation(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.linkDown, p.east.cutOff, p.west.cutOff = time.Now(), true, true })
		p.after(2*timeout, func() { p.linkDown = time.Now() }) // one burst arrives
		p.after(timeout/2, func() {
			if p.east.contact != image.Isolated {
				t.Errorf("after a burst of reports the contact is %v", p.east.contact)
			}
			p.linkDown = time.Time{}
		})
		p.after(2*time.Second, func() {
			if p.east.contact != image.InContact {
				t.Errorf("with steady reports the contact is %v", p.east.contact)
			}
		})
	})
}

func TestOneHeartbeatDoesNotEndTheIsolationOfASourceWithoutTopics(t *testing.T) { // V44
	var w gateWatch
	now := time.Now()
	for i, step := range []struct {
		second         time.Duration
		isolated, held bool
	}{{1, true, true}, {1, true, true}, {3, true, false}, {5, false, false}, {60, true, true}} {
		if w.mayBeHeld(now.Add(step.second*time.Second), step.isolated) != step.held {
			t.Errorf("step %d: the heartbeat may have been held: %t", i, !step.held)
		}
	}
}

func TestLastHeartbeatDoesNotOutlastATakeover(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct{ peerAlone, want time.Time }{
		"no takeover":                 {time.Time{}, now},
		"it came before a takeover":   {now.Add(-time.Second), now.Add(-time.Second)},
		"it ended before a takeover":  {now.Add(time.Second), now},
		"the other site has rejoined": {now.Add(-timeout), now},
	} {
		if got := lastSign(now, c.peerAlone); !got.Equal(c.want) {
			t.Errorf("%s: silent from %s after the heartbeat", name, got.Sub(now))
		}
	}
}

// impatient is a site whose mirror has a shorter timeout than the default.
type impatient struct{ *site }

func (s impatient) ToMirror(core.MirrorName) shell.Target[mirror.Command] {
	return shell.Route[mirror.Command]{System: &shell.System{}, Send: func(_ core.RequestID, _ mirror.Command, reply func(any)) {
		reply(mirror.BeatBegun{Exists: true, Source: s.peer, Timeout: timeout / 4, Alone: true})
	}}
}

func TestControllerThatStartsInIsolationUsesTheMirrorsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &pair{linkDown: time.Now()}
		east := &site{id: "east", peer: "west", pair: p, cutOff: true}
		go New(Options{Site: impatient{east}, Mirror: "dr", Store: east, Log: slog.New(slog.DiscardHandler)}).Run(t.Context())
		p.after(timeout/2, func() {
			if east.contact != image.Isolated {
				t.Errorf("after twice the timeout the contact is %v", east.contact)
			}
		})
	})
}

func TestNewControllerCountsFromTheLastReport(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.linkDown, p.east.cutOff = time.Now(), true })
		p.after(timeout*3/4, func() {})
		p.restart(t, p.east, func() {})
		p.after(timeout/4+time.Second, func() {
			if p.east.contact != image.Isolated {
				t.Errorf("a timeout after the last report the contact is %v", p.east.contact)
			}
		})
	})
}

func TestIsolatedNodeThatLosesItsControllerClosesInTime(t *testing.T) {
	runWithSentries(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.linkDown, p.east.cutOff = time.Now(), true })
		p.after(timeout/3, func() { p.east.headlessSince = time.Now() })
		p.after(timeout*2/3+time.Second, func() {
			if p.east.closed == "" {
				t.Error("the listener is open when the standby takes over")
			}
		})
	})
}

// unmirrored is a site whose mirror was deleted.
type unmirrored struct{ *site }

func (unmirrored) ToMirror(core.MirrorName) shell.Target[mirror.Command] {
	return shell.Route[mirror.Command]{System: &shell.System{}, Send: func(_ core.RequestID, _ mirror.Command, reply func(any)) { reply(mirror.BeatBegun{}) }}
}

// unpaired is a site whose journal has never had a registration.
type unpaired struct{ unmirrored }

func (unpaired) Registrations() registration.Ledger { return registration.Ledger{} }

func (s unpaired) Newest() *image.Image {
	img := s.site.Newest()
	img.Patterns = nil
	return img
}

func TestLoneWriterRestoredToATimeWithoutItsMirrorIsBehind(t *testing.T) { // V21
	for registered, want := range map[core.RegistrationEpoch]bool{1: false, 2: true} {
		east := &site{id: "east", peer: "west", pair: &pair{}, alone: true, Coordinator: memory.NewCoordinator(shell.Env{})}
		east.lastEpoch, east.selector = 1, pattern.Selection{Rules: []pattern.Rule{{Pattern: ".*", Action: pattern.Sync}}}.Compile()
		service := New(Options{Site: unmirrored{east}, Mirror: "dr", Store: east, Log: slog.New(slog.DiscardHandler)})
		l := newLoop(service.newTerm(t.Context()))
		l.compareUnpaired(orders.WitnessEntry{Site: "old", History: orders.WitnessHistory{Registered: registered}}, orders.WitnessEntry{Peer: "old"})
		// It stays so when --pair creates the mirror again.
		l.noteSuccessor(observation{})
		if l.unpaired.behind != want || l.history.outlived != want {
			t.Errorf("its entry has registration %d: behind %t, and with a new mirror %t", registered, l.unpaired.behind, l.history.outlived)
		}
	}
}

func TestSiteRestoredToBeforeThePairingIsBehind(t *testing.T) { // V21
	for peersPeer, want := range map[string]bool{"old": true, "stranger": false} {
		east := &site{id: "east", peer: "west", pair: &pair{}, Coordinator: memory.NewCoordinator(shell.Env{})}
		own := orders.WitnessEntry{Site: "old", Source: orders.WitnessClaim{Settled: true}, History: orders.WitnessHistory{Registered: 1}}
		for key, entry := range map[string]orders.WitnessEntry{entryKey("dr", "east", "west"): own, entryKey("dr", "west", "east"): {Peer: peersPeer}} {
			value, _ := json.Marshal(entry)
			if _, err := east.Txn(t.Context(), journal.Txn{Puts: []journal.Put{{Key: key, Value: value}}}); err != nil {
				t.Fatal(err)
			}
		}
		service := New(Options{Site: unpaired{unmirrored{east}}, Mirror: "dr", Store: east, Log: slog.New(slog.DiscardHandler)})
		service.term = service.newTerm(t.Context())
		if err := newLoop(service.term).step(nil); service.IsBehind() != want || (service.WithholdsChanges() != "") != want {
			t.Errorf("the other entry names the peer %q: behind %t, its feed gets %q, %v", peersPeer, service.IsBehind(), service.WithholdsChanges(), err)
		}
	}
}

// wiped is a site that has nothing.
type wiped struct{ unpaired }

func (w wiped) Newest() *image.Image {
	img := w.unpaired.Newest()
	clear(img.Topics)
	return img
}

func TestWipedSourceIsBehindIfItsStandbyIsRunning(t *testing.T) { // V21
	for _, running := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			east := &site{id: "east", peer: "west", pair: &pair{}, Coordinator: memory.NewCoordinator(shell.Env{})}
			east.putEntry(t, "east", "west", orders.WitnessEntry{Site: "old", Source: orders.WitnessClaim{Settled: true}})
			standby := orders.WitnessEntry{Peer: "old", TimeoutMs: timeout.Milliseconds()}
			service := New(Options{Site: wiped{unpaired{unmirrored{east}}}, Mirror: "dr", Store: east, Log: slog.New(slog.DiscardHandler)})
			service.term = service.newTerm(t.Context())
			l := newLoop(service.term)
			for range 6 {
				if running {
					standby.Beat++
				}
				east.putEntry(t, "west", "east", standby)
				_ = l.step(nil) // it fails for lack of a mirror
				east.pair.after(period(timeout), func() {})
			}
			if refusal := service.RefuseTakeover("third", "north", true); service.IsBehind() != running || (l.doubt == "") == running || refusal == "" {
				t.Errorf("the standby is running: %t; behind: %t, doubt %q; a takeover from a third site: %q", running, service.IsBehind(), l.doubt, refusal)
			}
		})
	}
}

func TestWipedSourceThatCannotReadTheWitnessHearsOfTheFailover(t *testing.T) { // V21
	for _, told := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			east := &site{id: "east", peer: "west", pair: &pair{}, cutOff: true}
			service := New(Options{Site: wiped{unpaired{unmirrored{east}}}, Mirror: "dr", Store: east, Log: slog.New(slog.DiscardHandler)})
			go service.Run(t.Context())
			east.pair.after(time.Second, func() {})
			unknown := []messages.SupersedeMirrorTopicsRequestTopicState{{TopicId: orders1}}
			if service.NoteFailover(core.MirrorKey{Cluster: "west", Mirror: "other"}, unknown) || service.NoteFailover(east.key(), nil) ||
				told && !service.NoteFailover(east.key(), unknown) {
				t.Error("only a failover of an unknown topic by the pair's mirror shows a wipe")
			}
			east.pair.after(time.Minute, func() {
				if east.behind != told || (east.contact == image.InContact) == told {
					t.Errorf("told of a failover: %t; its nodes hear that it is behind: %t, and the contact %d", told, east.behind, east.contact)
				}
			})
			// Another node has no term, and knows only the image.
			node, img := New(service.Options), image.Empty()
			east.pair.after(time.Minute, func() { img.Behind = east.behind })
			if node.SuspectsRestore(img) != told {
				t.Errorf("told of a failover: %t; another node suspects a restore: %t", told, !told)
			}
		})
	}
}

func TestSourceWithoutAMirrorUsesTheStandbysTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, p, log := memory.NewCoordinator(shell.Env{}), &pair{}, slog.New(slog.DiscardHandler)
		east, west := &site{id: "east", peer: "west", pair: p, Coordinator: store}, &site{id: "west", peer: "east", pair: p, Coordinator: store}
		go New(Options{Site: unmirrored{east}, Mirror: "dr", Store: east, Log: log}).Run(t.Context())
		go New(Options{Site: impatient{west}, Mirror: "dr", Store: west, Log: log}).Run(t.Context())
		p.after(timeout, func() { p.linkDown, east.cutOff = time.Now(), true })
		p.after(timeout/2, func() {
			if east.contact != image.Isolated {
				t.Errorf("after twice the standby's timeout the contact is %v", east.contact)
			}
		})
	})
}

// withImpatientStandby is a site whose standby has registered a shorter timeout than the default.
type withImpatientStandby struct{ unmirrored }

func (s withImpatientStandby) Newest() *image.Image {
	img := s.site.Newest()
	img.Patterns[0].FailoverTimeoutMs = timeout.Milliseconds() / 4
	return img
}

func TestSourceThatStartsWithoutMirrorAndWitnessUsesTheRegisteredTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &pair{linkDown: time.Now()}
		east := &site{id: "east", peer: "west", pair: p}
		service := New(Options{Site: withImpatientStandby{unmirrored{east}}, Mirror: "dr", Log: slog.New(slog.DiscardHandler)})
		go service.Run(t.Context())
		p.after(timeout/2, func() {
			if east.contact != image.Isolated {
				t.Errorf("after twice the standby's timeout the contact is %v", east.contact)
			}
		})
		watcher := sentry{Service: service, ctx: t.Context()}
		if watcher.learnSettings(nil); watcher.timeout != timeout/4 {
			t.Errorf("a node without the controller role has the timeout %s", watcher.timeout)
		}
	})
}

func TestStandbyWithoutTopicsStaysClosedIfTheWriterIsGivenPatterns(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		async := pattern.Selection{Rules: []pattern.Rule{{Pattern: ".*", Action: pattern.Async}}}
		p.after(0, func() { p.west.selector, p.west.empty = async.Compile(), true })
		wantClosed := func() {
			if p.west.contact != image.Isolated {
				t.Errorf("the standby's contact is %v", p.west.contact)
			}
		}
		p.after(time.Second, wantClosed)
		p.restart(t, p.west, func() {})
		p.after(time.Second, wantClosed)
		p.after(0, func() { p.west.alone = true })
		p.after(2*time.Second, func() {
			if p.west.contact != image.InContact {
				t.Errorf("after it has stopped following, its contact is %v", p.west.contact)
			}
		})
	})
}

// distant is a witness with a long round trip.
type distant struct {
	journal.Coordinator
	roundTrip time.Duration
}

func (d distant) Txn(ctx context.Context, txn journal.Txn) (journal.TxnResult, error) {
	shell.Env{}.WaitFor(d.roundTrip/2, ctx.Done())
	defer shell.Env{}.WaitFor(d.roundTrip/2, ctx.Done())
	return d.Coordinator.Txn(ctx, txn)
}

func TestSlowWitnessIsNamedAsTheCause(t *testing.T) {
	for _, roundTrip := range []time.Duration{maxLatency, 1200 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			store, p := memory.NewCoordinator(shell.Env{}), &pair{}
			p.east, p.west = &site{id: "east", peer: "west"}, &site{id: "west", peer: "east"}
			for _, s := range []*site{p.east, p.west} {
				s.pair, s.Coordinator = p, store
				s.Service = New(Options{Site: s, Mirror: "dr", Store: distant{s, roundTrip}, Log: slog.New(slog.DiscardHandler)})
				go s.Run(t.Context())
				p.after(170*time.Millisecond, func() {})
			}
			p.after(timeout, func() {})
			unready := 0
			for range 60 {
				p.wantNoDecision(t, time.Second)
				for _, s := range []*site{p.east, p.west} {
					if status, _ := s.Status(); !status.Ready {
						unready++
						wantReason(t, s, "the witness takes 1.2s to respond, and the limit is 250ms")
					}
				}
			}
			if slow := roundTrip > maxLatency; slow != (unready > 0) {
				t.Errorf("at a round trip of %s, a site was not ready %d times", roundTrip, unready)
			}
		})
	}
}

func TestLateReportsDoNotReopenUnderANewController(t *testing.T) {
	for want, change := range map[image.Contact]func(*pair){
		image.Isolated:       func(p *pair) { p.west.alone = true },
		image.ContactUnknown: func(p *pair) { p.east.cutOff, p.east.ids = true, &mirror.Pairing{Site: "e", Peer: "w"} },
	} {
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { p.east.stop(); change(p) })
			p.after(time.Second, func() { p.east.contact = image.ContactUnknown })
			p.east.start(t)
			p.after(timeout/2, func() {
				if p.east.contact != want {
					t.Errorf("with reports that may predate a takeover, the contact is %v, want %v", p.east.contact, want)
				}
			})
		})
	}
}

func TestSourceWaitsForItsNodeLeaseBeforeItReleases(t *testing.T) { // V30
	run(t, func(t *testing.T, p *pair) {
		p.east.stop()
		go New(Options{Site: p.east, Store: p.east, Mirror: "dr", NodeLease: 2 * timeout, Log: slog.New(slog.DiscardHandler)}).Run(t.Context())
		p.after(timeout/2, func() { p.linkDown = time.Now() })
		for _, released := range []bool{false, true} {
			p.after(timeout*3/2, func() {
				if p.east.alone != released {
					t.Errorf("released after %s: %t", time.Since(p.linkDown), p.east.alone)
				}
			})
		}
	})
}

func TestEntryFromBeforeAWipeShowsNoRestore(t *testing.T) { // V21
	for writtenMs, restored := range map[int64]bool{10: false, 30: true} {
		s := &site{pair: &pair{}, id: "east", peer: "west", alone: true}
		s.selector = everything.Compile()
		l := newLoop(New(Options{Site: s, Mirror: "dr"}).newTerm(t.Context()))
		l.noteJournal()
		var b observation
		l.pairing.Peer, b.mirror.ClaimedMs = "west", 20
		b.own.Peer, b.own.WrittenMs, b.own.History.Registered = "west", writtenMs, 4
		if l.noteSuccessor(b); l.history.outlived != restored {
			t.Errorf("after an entry from %d ms and a claim at 20 ms, the site counts as restored: %t", writtenMs, !restored)
		}
	}
}

func TestWriterWhoseEntryWasOverwrittenFindsTheLaterWriter(t *testing.T) { // V21
	for peerClaimedMs, want := range map[int64]string{10: "", 30: behindText} {
		s := &site{pair: &pair{}, id: "east", peer: "west", alone: true}
		s.selector = everything.Compile()
		l := newLoop(New(Options{Site: s, Store: s, Mirror: "dr"}).newTerm(t.Context()))
		l.pairing.Site, l.pairing.Peer = "east", "west"
		b := observation{read: true}
		b.own.Site, b.mirror.ClaimedMs = "staging", 20
		b.peer.Site, b.peer.ClaimedMs, b.peer.Destination.Alone = "west", peerClaimedMs, true
		if l.skipComparison(b); l.doubt != want {
			t.Errorf("with its own T at 20 ms and the other's at %d ms, the doubt is %q, want %q", peerClaimedMs, l.doubt, want)
		}
	}
}

package witness

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/heartbeat"
	"lockstep/journal"
	"lockstep/journal/memory"
	"lockstep/protocol/admin"
)

// trouble is what a scripted site suffers short of being lost.
type trouble struct {
	hungSince, headlessSince time.Time
	full                     bool
	settings                 map[string]string
	closed                   string // why its sentry keeps the listener closed
}

func (s *site) Fenced() error { return nil }

func (s *site) Confirm(reply func(broker.Stamp, error)) {
	unlock := s.locked()
	headless := !s.headlessSince.IsZero()
	unlock()
	if headless {
		reply(broker.Stamp{}, errors.New("no controller"))
	} else {
		reply(broker.Stamp{}, nil)
	}
}

func (s *site) HungVolume(limit time.Duration) error {
	defer s.locked()()
	if !s.hungSince.IsZero() && time.Since(s.hungSince) >= limit {
		return errors.New("the disk hangs")
	}
	return nil
}

func (s *site) BlockedByFullVolume(image.Partition) error {
	defer s.locked()()
	if s.full {
		return errors.New("full")
	}
	return nil
}

// unconfirmed is how long east has given no evidence.
func (p *pair) unconfirmed() time.Duration {
	if since := p.east.headlessSince; !since.IsZero() {
		return time.Since(since)
	}
	return time.Since(p.lastContact())
}

// runWithSentries starts the test once both processes count as steady.
func runWithSentries(t *testing.T, test func(*testing.T, *pair)) {
	run(t, func(t *testing.T, p *pair) {
		for _, s := range []*site{p.east, p.west} {
			s.CloseListener = func(reason string) { defer s.locked()(); s.closed = reason }
			s.Start()
			defer s.Close()
		}
		p.after(timeout, func() {})
		test(t, p)
	})
}

func (p *pair) wantNoDecision(t *testing.T, after time.Duration) {
	t.Helper()
	p.after(after, func() {
		if p.east.alone || p.west.alone {
			t.Errorf("east released: %v; west took over: %v", p.east.alone, p.west.alone)
		}
	})
}

func wantReason(t *testing.T, s *site, reason string) {
	t.Helper()
	if status, _ := s.Status(); status.Ready || !strings.Contains(status.Reason, reason) {
		t.Errorf("%s shows %+v, want the reason %q", s.id, status, reason)
	}
}

func TestUnfitSourceClosesAndIsReplaced(t *testing.T) {
	for name, fail := range map[string]func(*pair){
		"hung disk":     func(p *pair) { p.east.hungSince, p.stalled = time.Now(), time.Now() },
		"full disk":     func(p *pair) { p.east.full = true },
		"no controller": func(p *pair) { p.east.headlessSince, p.east.readOnly = time.Now(), true },
	} {
		t.Run(name, func(t *testing.T) {
			runWithSentries(t, func(t *testing.T, p *pair) {
				p.after(0, func() { fail(p) })
				p.wantNoDecision(t, timeout+2*time.Second)
				wantReason(t, p.west, "cluster east ")
				for done, began := false, time.Now(); !done; {
					p.after(100*time.Millisecond, func() {
						if done = p.west.alone; done && p.east.closed == "" || p.east.alone || time.Since(began) > 13*time.Second {
							t.Fatalf("after %s, east released: %v, and is closed for %q; west took over: %v", time.Since(began), p.east.alone, p.east.closed, done)
						}
					})
				}
			})
		})
	}
}

func TestUnfitSourceClosesBeforeItHearsOfTheTakeover(t *testing.T) {
	runWithSentries(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.east.full = true })
		p.wantNoDecision(t, timeout+2*time.Second)
		p.after(0, func() { p.east.cutOff = true })
		p.after(timeout, func() {
			if !strings.Contains(p.east.closed, "leaves the writes") {
				t.Errorf("east is closed for %q", p.east.closed)
			}
		})
	})
}

func TestUnfitSourceStaysClosedIfTheWitnessLosesTheTakeover(t *testing.T) { // V32
	runWithSentries(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.east.hungSince, p.stalled = time.Now(), time.Now() })
		p.after(time.Minute, func() { p.west.cutOff = true })
		_, err := p.east.Coordinator.Txn(t.Context(), journal.Txn{Deletes: []journal.KeyRange{journal.SingleKey(entryKey("dr", "west", "east"))}})
		p.after(timeout, func() {
			if err != nil || p.east.closed != takenOver {
				t.Errorf("east is closed for %q (%v)", p.east.closed, err)
			}
		})
	})
}

func TestPassingTroubleMovesNothing(t *testing.T) {
	runWithSentries(t, func(t *testing.T, p *pair) {
		for range 5 {
			p.after(3*time.Second, func() { p.east.hungSince = time.Now() })
			p.after(17*time.Second, func() { p.east.hungSince = time.Time{} })
		}
		p.after(3*time.Second, func() { p.east.cutOff = true })
		p.wantNoDecision(t, time.Hour)
	})
}

func TestUnfitSourceStaysIfThatIsTurnedOffAtEitherSite(t *testing.T) {
	for i := range 2 {
		runWithSentries(t, func(t *testing.T, p *pair) {
			p.after(0, func() {
				[]*site{p.east, p.west}[i].settings, p.east.full = map[string]string{mirror.ReplaceUnfitSetting: "false"}, true
			})
			p.wantNoDecision(t, time.Minute)
			wantReason(t, p.west, "run --failover at cluster west")
			if p.east.closed != "" {
				t.Errorf("east is closed: %s", p.east.closed)
			}
		})
	}
}

func TestSourceThatKeepsRestartingIsReplaced(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.east.cutOff = true })
		for range 9 {
			again := &site{id: "east", peer: "west", pair: p, Coordinator: p.east.Coordinator}
			again.Service = New(Options{Site: again, Mirror: "dr", Store: again, Log: p.east.Log})
			go again.Run(t.Context())
			p.after(2500*time.Millisecond, func() { again.cutOff = true })
		}
		if p.after(0, func() {}); !p.west.alone {
			t.Error("west has not taken over")
		}
	})
}

func TestUnfitSourceIsReplacedOnlyTwiceInARow(t *testing.T) {
	runWithSentries(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.east.full = true })
		for range 2 {
			p.after(25*time.Second, func() {
				if !p.west.alone {
					t.Fatal("west has not taken over")
				}
				p.west.alone = false // the writes have moved back
			})
		}
		p.after(0, func() { p.east.full = false })
		p.after(3*time.Second, func() {})
		wantReason(t, p.east, "twice within 10m0s")
		p.after(0, func() { p.east.full = true })
		p.wantNoDecision(t, 8*time.Minute)
		p.after(2*time.Minute, func() {
			if !p.west.alone {
				t.Error("west has not taken over after its rest")
			}
		})
	})
}

func TestLateReportsDoNotKeepTheListenerOpen(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		late := &site{id: "east", peer: "west", pair: p, Coordinator: p.east.Coordinator, cutOff: true}
		late.Service = New(Options{Site: late, Mirror: "dr", Store: late, Log: p.east.Log, Heartbeats: heartbeat.NewRegistry(late.Env())})
		go late.Run(t.Context())
		if _, err := late.Heartbeats.Handle(t.Context(), late.key(), heartbeat.Beat{Run: [16]byte{1}}); err != nil {
			t.Fatal(err)
		}
		for _, want := range []image.Contact{image.InContact, image.Isolated} {
			p.after(7*time.Second, func() {
				if late.contact != want {
					t.Errorf("the contact is %v, want %v", late.contact, want)
				}
			})
		}
	})
}

func TestWitnessDoesNotVouchForTheFailbackMirror(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.east.gatedBy = "dr-failback" })
		p.after(timeout, func() {
			if p.linkDown = time.Now(); p.east.contact != image.InContact {
				t.Errorf("while the mirror reports, the contact is %v", p.east.contact)
			}
		})
		p.after(timeout+time.Second, func() {
			if p.east.contact != image.Isolated {
				t.Errorf("after the reports have ended, the contact is %v", p.east.contact)
			}
		})
	})
}

func TestSuspensionHoldsAtBothSitesAndEnds(t *testing.T) {
	suspend := func(s *site, d time.Duration) {
		s.settings = map[string]string{admin.SuspensionSetting: admin.Suspension{From: time.Now(), Until: time.Now().Add(d)}.String()}
	}
	for _, resumed := range []bool{false, true} {
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { suspend(p.east, time.Hour) })
			p.after(3*time.Second, func() { p.linkDown, p.east.cutOff = time.Now(), true })
			p.wantNoDecision(t, 59*time.Minute)
			wantReason(t, p.west, "suspended it until")
			wait := time.Minute
			if resumed {
				wait = 2 * time.Second
				p.after(0, func() { suspend(p.west, 0) })
			}
			p.after(wait, func() {
				if !p.west.alone {
					t.Errorf("west has not taken over (resumed: %v)", resumed)
				}
			})
		})
	}
}

func TestSuspensionOutlastsARestore(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		suspend := func(s *site, from time.Time, d time.Duration) {
			s.settings = map[string]string{admin.SuspensionSetting: admin.Suspension{From: from, Until: from.Add(d)}.String()}
		}
		p.after(0, func() { suspend(p.west, time.Now(), time.Hour) })
		p.after(3*time.Second, func() {})
		p.restart(t, p.west, func() { p.west.settings, p.west.Coordinator = nil, memory.NewCoordinator(shell.Env{}) })
		p.after(0, func() { p.east.Coordinator = p.west.Coordinator })
		p.after(timeout, func() {})
		wantReason(t, p.east, "suspended it until")
		wantReason(t, p.west, "suspended it until")

		t.Log("a resumption ends it, and also one that was dated in the future")
		p.after(0, func() { suspend(p.west, time.Now().Add(time.Hour), time.Hour) })
		p.after(3*time.Second, func() { suspend(p.west, time.Now(), 0) })
		p.after(3*time.Second, func() {})
		for _, s := range []*site{p.east, p.west} {
			if status, _ := s.Status(); !status.Ready {
				t.Errorf("%s shows %+v", s.id, status)
			}
		}
	})
}

func TestNewTopicDoesNotWaitForAStandbyThatKeepsRestarting(t *testing.T) {
	for restarts, releases := range map[int]bool{1: false, 10: true} {
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { p.east.selector = everything.Compile() })
			for range restarts {
				p.restart(t, p.west, func() {})
				p.after(timeout/4, func() {})
			}
			p.after(2*timeout, func() {
				if p.east.alone != releases {
					t.Errorf("after %d restarts, east released: %v", restarts, p.east.alone)
				}
			})
		})
	}
}

// waitingChange is a source whose oldest admin change has waited since a given time.
type waitingChange struct {
	slowStandby
	since func() time.Time
}

func (c waitingChange) WaitingSince() time.Time                                  { return c.since() }
func (waitingChange) NoteBeats(int64)                                            {}
func (waitingChange) StoredBeats() int64                                         { return 0 }
func (waitingChange) HoldsChanges() bool                                         { return false }
func (waitingChange) NoteRestoredSource(int64)                                   {}
func (waitingChange) NoteSettledSource(time.Time)                                {}
func (waitingChange) CountChanges(context.Context) (atStart, now int64, _ error) { return 0, 0, nil }

func TestNothingWaitsForAStandbyThatHangs(t *testing.T) { // V6
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.east.selector, p.west.cutOff = everything.Compile(), true })
		p.after(2*timeout, func() {
			if !p.east.alone {
				t.Error("a new topic still waits")
			}
		})
	})
	for confirmed, releases := range map[bool]bool{true: false, false: true} {
		run(t, func(t *testing.T, p *pair) {
			began := time.Now()
			p.restart(t, p.east, func() {
				p.east.metadata = waitingChange{since: func() time.Time {
					if confirmed { // and the next one is already waiting
						return time.Now()
					}
					return began
				}}
			})
			p.after(timeout, func() { p.west.cutOff = true })
			p.after(2*timeout, func() {
				if p.east.alone != releases {
					t.Errorf("changes are confirmed: %v; east released: %v", confirmed, p.east.alone)
				}
			})
		})
	}
}

func TestTopicThatAwaitsAThirdSiteIsNamed(t *testing.T) {
	pair, third, img := core.MirrorKey{Cluster: "west", Mirror: "dr"}, core.MirrorKey{Cluster: "north", Mirror: "archive"}, image.Empty()
	img.Topics[orders1] = &image.Topic{ID: orders1, Name: "orders"}
	img.Sync[orders1] = image.Registrations{Gates: []image.Gate{{Key: pair}}, Settled: []core.MirrorKey{pair}}
	for _, released := range []bool{false, true} {
		img.Patterns = []image.MirrorPatterns{{Key: third, Released: released, Selector: everything.Compile()}}
		if got := (&Service{Mirror: "dr"}).otherGate(img); strings.Contains(got, "archive") == released {
			t.Errorf("with the third site released: %v, the reason is %q", released, got)
		}
	}
}

func TestThirdSiteThatANewTopicWouldAwaitIsNamed(t *testing.T) {
	pair, third := core.MirrorKey{Cluster: "west", Mirror: "dr"}, core.MirrorKey{Cluster: "north", Mirror: "archive"}
	s, img := &Service{Mirror: "dr"}, image.Empty()
	for _, released := range []bool{true, false} {
		img.Patterns = []image.MirrorPatterns{{Key: pair, Selector: everything.Compile()}, {Key: third, Released: released, Selector: everything.Compile()}}
		if got := s.otherGate(img); strings.Contains(got, "a new topic") == released {
			t.Errorf("with the third site released: %v, the reason is %q", released, got)
		}
	}
	img.Topics[orders1] = &image.Topic{ID: orders1, Name: "orders"}
	if got := s.otherGate(img); !strings.Contains(got, `topic "orders"`) {
		t.Errorf("before either mirror has registered the topic, the reason is %q", got)
	}
}

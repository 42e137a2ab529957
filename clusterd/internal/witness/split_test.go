package witness

import (
	"strings"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/journal/memory"
	"lockstep/protocol/messages"
)

// stoppedBy describes a mirror with one SYNC pattern and the stopped topic "moved".
func stoppedBy(verb mirror.Verb, selected string) (d mirror.Description) {
	d.Patterns.Rules = []pattern.Rule{{Pattern: selected, Action: pattern.Sync}}
	d.Topics = []mirror.TopicDescription{{Topic: core.TopicID{2}, Name: "moved", Phase: mirror.Stopped, Verb: verb}}
	return d
}

func TestStandbyRepeatsAnInterruptedSwitchover(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.east.handedOver, p.west.described = true, stoppedBy(mirror.VerbSwitchover, "orders") })
		p.after(timeout, func() {
			if p.west.switchovers != 0 {
				t.Error("west went on with a switchover that was meant for one topic")
			}
			p.west.described, p.west.unready = stoppedBy(mirror.VerbSwitchover, ".*"), "a topic is catching up"
		})
		p.after(timeout, func() {
			if p.west.switchovers != 0 {
				t.Error("west switched over before it was SYNC")
			}
			p.west.unready = ""
		})
		p.after(4*timeout, func() {
			if p.west.switchovers != 3 {
				t.Errorf("west tried %d times, want at once, after one timeout and after two more", p.west.switchovers)
			}
		})
		for _, s := range []*site{p.east, p.west} {
			if status, _ := s.Status(); status.Ready || !strings.Contains(status.Reason, `has moved topic "moved" to cluster west`) {
				t.Errorf("%s shows %+v", s.id, status)
			}
		}
	})
}

func TestStandbyFinishesASwitchoverThatItsSourceHasReleased(t *testing.T) { // V24
	var settling orders.WitnessSettling
	l := newLoop(New(Options{Site: &site{}}).newTerm(t.Context()))
	for _, released := range []bool{true, false} {
		source := orders.WitnessEntry{Run: "east", Source: orders.WitnessClaim{Alone: released, Handover: true}}
		source.Destination.Alone = true
		settling.Settle(orders.WitnessEntry{}, &source, orders.SettlingFacts{HasSyncPattern: true, HoldsChanges: true})
		l.peerSeen, l.series.Confirmed = l.env.Now(), 1
		if may := l.mayFinishSwitchover(orders.WitnessEntry{}, source, time.Hour); may == released || !source.Source.Alone {
			t.Errorf("the source says %+v, and the standby may finish: %t", source.Source, may)
		}
	}
}

func TestSourceIsNotReadyFromTheMomentThatItHandsOver(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.east.handedOver = true })
		if status, _ := p.east.Status(); status.Ready || !strings.Contains(status.Reason, "a switchover to cluster west is under way") {
			t.Errorf("before its next beat, east shows %+v", status)
		}
	})
}

func TestSourceHandsOverOnlyAfterItHasShownThatItIsNotReady(t *testing.T) { // V24
	run(t, func(t *testing.T, p *pair) {
		request := []messages.SupersedeMirrorTopicsRequestTopicState{{TopicId: orders1, Generation: 4}}
		for range 2 { // the first announcement expires
			deferred := p.east.DefersSwitchover(p.east.key(), request)
			if status, _ := p.east.Status(); !deferred || status.Ready {
				t.Errorf("the first request is deferred: %v, and east shows %+v", deferred, status)
			}
			p.after(0, func() {}) // the beat that records it
			if p.east.DefersSwitchover(p.east.key(), request) {
				t.Error("the repeated request is deferred")
			}
			p.after(timeout, func() {})
			if status, _ := p.east.Status(); !status.Ready {
				t.Errorf("after the standby has stopped asking, east shows %+v", status)
			}
		}
	})
}

func TestSourceThatRestartsInASwitchoverAwaitsItsStandby(t *testing.T) { // V24
	run(t, func(t *testing.T, p *pair) {
		p.east.DefersSwitchover(p.east.key(), []messages.SupersedeMirrorTopicsRequestTopicState{{TopicId: orders1, Generation: 4}})
		p.after(0, func() { p.west.cutOff, p.east.unheard, p.linkDown = true, true, time.Now() })
		for range 2 {
			p.restart(t, p.east, func() {})
			p.after(2*timeout, func() {})
		}
		if status, _ := p.east.Status(); p.east.alone || status.Decides || !strings.Contains(status.Reason, "during a switchover") {
			t.Errorf("east has released: %t, and shows %+v", p.east.alone, status)
		}
		p.after(0, func() { p.west.cutOff = false })
		p.after(timeout, func() {
			if !p.east.alone {
				t.Error("east has not released a standby whose entry shows that it has not taken over")
			}
		})
	})
}

func TestSwitchoverWaitsOnlyBrieflyForTheWitness(t *testing.T) { // V24
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.east.cutOff = true })
		request := []messages.SupersedeMirrorTopicsRequestTopicState{{TopicId: orders1, Generation: 4}}
		for i, want := range []bool{true, true, false} {
			if p.east.DefersSwitchover(p.east.key(), request) != want {
				t.Errorf("request %d is deferred: %t", i+1, !want)
			}
			p.after(recordPatience/2, func() {})
		}
	})
}

func TestSiteTakesNothingFromAThirdOneWhileItsPeerWritesAlone(t *testing.T) { // V26
	run(t, func(t *testing.T, p *pair) {
		if refusal := p.west.RefuseTakeover("third", "north", true); refusal != "" {
			t.Errorf("while east waits for west: %s", refusal)
		}
		p.after(0, func() { p.east.alone, p.east.selector = true, everything.Compile() })
		p.after(timeout, func() {})
		if refusal := p.west.RefuseTakeover("third", "north", true); !strings.Contains(refusal, "run --pair --mirror dr at cluster east first") {
			t.Errorf("while east writes alone: %q", refusal)
		}
		if refusal := p.west.RefuseTakeover("third", "north", false) + p.west.RefuseTakeover("dr-failback", "east", true); refusal != "" {
			t.Errorf("other topics, or those of east itself: %s", refusal)
		}
		p.after(0, func() { p.west.alone = true })
		p.after(timeout, func() {})
		if p.west.RefuseTakeover("third", "north", false) == "" {
			t.Error("a site whose mirror has neither patterns nor topics assumes that the topics are not the pair's")
		}
	})
}

func TestFailoverIsAnnouncedLikeATakeoverFromAThirdSite(t *testing.T) { // V26
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() {
			p.west.described.Topics = []mirror.TopicDescription{{Topic: orders1, Name: "orders", Phase: mirror.Stopping, Verb: mirror.VerbFailover}}
		})
		if _, err := p.west.FailOver(t.Context(), mirror.StopTopics{Verb: mirror.VerbFailover}, false); err != nil {
			t.Fatal(err)
		}
		if _, err := p.east.TakeOver(t.Context(), core.MirrorKey{Cluster: "north", Mirror: "third"}, mirror.StopTopics{Verb: mirror.VerbSwitchover}); err == nil {
			t.Error("east takes topics from a third site while west opens its own")
		}
	})
}

func TestReleaseIsAnnouncedLikeATakeoverFromAThirdSite(t *testing.T) { // V26
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.east.selector = everything.Compile() })
		if _, err := p.east.Release(t.Context(), registration.ReleaseMirror{Mirror: "dr"}); err != nil {
			t.Fatal(err)
		}
		if _, err := p.west.TakeOver(t.Context(), core.MirrorKey{Cluster: "north", Mirror: "third"}, mirror.StopTopics{Verb: mirror.VerbSwitchover}); err == nil {
			t.Error("west takes topics from a third site just after east has released it")
		}
		// East's next beat may have come first, so the entry of the release is checked too.
		var b observation
		b.own.Run, b.peer.Run = "east", "west"
		entry, refusal := newLoop(New(Options{Site: p.east, Mirror: "dr"}).newTerm(t.Context())).announce(b, &request{kind: release}, core.Consent{})
		if !entry.Source.Writes {
			t.Errorf("the entry of a release does not say that east writes alone; the refusal is %q", refusal)
		}
	})
}

func TestOnlyOneSiteBeginsATakeoverFromAThirdOne(t *testing.T) { // V26
	run(t, func(t *testing.T, p *pair) {
		third, switchover := core.MirrorKey{Cluster: "north", Mirror: "third"}, mirror.StopTopics{Verb: mirror.VerbSwitchover}
		if !p.west.AnnouncesTakeover("north", true) || p.east.AnnouncesTakeover("west", true) {
			t.Fatal("exactly the takeovers from a third site must be announced")
		}
		if !p.east.AnnouncesTakeover("north", false) || p.west.AnnouncesTakeover("north", false) {
			t.Fatal("only a standby can tell that topics are not the pair's")
		}
		p.after(0, func() {
			p.east.described.Topics = []mirror.TopicDescription{{Topic: orders1, Name: "orders", Moving: true}}
		})
		if _, err := p.east.TakeOver(t.Context(), third, switchover); err != nil || p.east.switchovers != 1 {
			t.Fatalf("east began %d switchovers: %v", p.east.switchovers, err)
		}
		for _, wait := range []time.Duration{0, timeout} {
			p.after(wait, func() {})
			if _, err := p.west.TakeOver(t.Context(), third, switchover); err == nil || p.west.switchovers != 0 {
				t.Errorf("%s after east, west began %d switchovers: %v", wait, p.west.switchovers, err)
			}
		}
		p.after(0, func() { p.east.described.Topics = nil })
		p.after(timeout, func() {})
		if _, err := p.west.TakeOver(t.Context(), third, switchover); err != nil || p.west.switchovers != 1 {
			t.Errorf("after east's was aborted, west began %d switchovers: %v", p.west.switchovers, err)
		}
	})
}

func TestSourceClosesAndDoesNotReleaseWhileItsStandbyTakesOverFromAThirdSite(t *testing.T) { // V26
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() {
			p.west.described.Topics = []mirror.TopicDescription{{Topic: orders1, Name: "orders", Moving: true}}
		})
		if _, err := p.west.TakeOver(t.Context(), core.MirrorKey{Cluster: "north", Mirror: "third"}, mirror.StopTopics{Verb: mirror.VerbSwitchover}); err != nil {
			t.Fatal(err)
		}
		for _, wait := range []time.Duration{0, timeout} {
			p.after(wait, func() {})
			if _, err := p.east.Release(t.Context(), registration.ReleaseMirror{Mirror: "dr"}); err == nil {
				t.Errorf("%s after the takeover began, east released the mirror", wait)
			}
		}
		p.after(0, func() { p.linkDown = time.Now() })
		p.after(2*timeout, func() {
			if p.east.contact == image.InContact {
				t.Error("east's writes to the witness keep its service listener open")
			}
		})
	})
}

func TestOnlyAFailoverAfterTheReleaseOverrulesTheSource(t *testing.T) {
	for name, row := range map[string]struct {
		verb         mirror.Verb
		releaseFirst bool
		want         image.Contact
	}{
		"forced failover": {mirror.VerbFailover, true, image.Overruled},
		"stop":            {mirror.VerbStop, true, image.InContact},
		"forced release":  {mirror.VerbFailover, false, image.InContact},
	} {
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { p.east.alone = row.releaseFirst })
			p.after(3*time.Second, func() { p.west.alone, p.west.described = true, stoppedBy(row.verb, "") })
			p.after(3*time.Second, func() { p.east.alone = true })
			p.after(3*time.Second, func() {
				if p.east.contact != row.want || p.west.contact != image.InContact {
					t.Errorf("%s: east's contact is %v and west's %v, want %v at east", name, p.east.contact, p.west.contact, row.want)
				}
			})
		})
	}
}

func TestCopyThatWasMovedAsideDoesNotHideAForcedFailover(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		described, old := stoppedBy(mirror.VerbFailover, ""), core.TopicID{9}
		described.Topics = append(described.Topics, mirror.TopicDescription{Topic: old, Name: core.OldCopyName("orders", old), Phase: mirror.Orphaned})
		p.after(0, func() { p.east.alone = true })
		p.after(3*time.Second, func() { p.west.alone, p.west.described = true, described })
		p.after(3*time.Second, func() {
			if p.east.contact != image.Overruled {
				t.Errorf("east's contact is %v, so both sites serve the clients", p.east.contact)
			}
		})
	})
}

func TestFailoverOverrulesASiteThatTakesOverFromAThirdOne(t *testing.T) {
	for name, west := range map[string]struct {
		described    mirror.Description
		actingWriter bool
		want         image.Contact
	}{
		"with a topic":                  {stoppedBy(mirror.VerbFailover, ""), false, image.InContact},
		"as the acting writer":          {stoppedBy(mirror.VerbFailover, ""), true, image.TookOverEmpty},
		"after all topics were deleted": {mirror.Description{}, true, image.TookOverEmpty},
	} {
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { p.west.alone, p.west.actingWriter, p.west.described = true, west.actingWriter, west.described })
			p.after(3*time.Second, func() { p.east.copiesThird = true })
			p.after(3*time.Second, func() { p.east.copiesThird = false })
			p.after(3*time.Second, func() {
				if p.east.contact != image.Overruled || p.west.contact != west.want {
					t.Errorf("%s: east's contact is %v and west's %v", name, p.east.contact, p.west.contact)
				}
			})
		})
	}
}

func TestForcedFailoverOverrulesTheSourceAtAnEmptiedWitness(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.east.alone = true })
		p.after(3*time.Second, func() {
			emptied := memory.NewCoordinator(shell.Env{})
			p.east.Coordinator, p.west.Coordinator = emptied, emptied
			p.west.alone, p.west.described = true, stoppedBy(mirror.VerbFailover, "")
		})
		p.after(5*time.Second, func() {
			if p.east.contact != image.Overruled {
				t.Errorf("east's contact is %v, so both sites serve the clients", p.east.contact)
			}
		})
	})
}

func TestSourceClosesOnceTheWitnessShowsAFailover(t *testing.T) { // V15
	for verb, want := range map[mirror.Verb]image.Contact{mirror.VerbFailover: image.Isolated, mirror.VerbStop: image.InContact} {
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { p.linkDown, p.west.alone, p.west.described = time.Now(), true, stoppedBy(verb, ".*") })
			p.after(timeout/2, func() {
				if p.east.contact != want {
					t.Errorf("after a %s, the source's contact is %v", verb, p.east.contact)
				}
			})
		})
	}
}

func TestSourceKnowsOfATakeoverDuringAndAfterIt(t *testing.T) {
	for name, c := range map[string]struct {
		peer     orders.WitnessClaim
		replaced bool
	}{
		"it has begun":          {orders.WitnessClaim{TakesOverBy: "dr"}, true},
		"its topics are open":   {orders.WitnessClaim{Writes: true}, true},
		"it only stops copying": {},
	} {
		s := &site{pair: &pair{}, id: "east", peer: "west"}
		l := newLoop(New(Options{Site: s, Store: s, Mirror: "dr"}).newTerm(t.Context()))
		l.resolveSplit(orders.WitnessEntry{}, orders.WitnessEntry{Source: c.peer, Destination: orders.WitnessClaim{Alone: true}}, timeout)
		if l.replacedSince.IsZero() == c.replaced {
			t.Errorf("%s: the source counts itself as replaced: %t", name, !c.replaced)
		}
	}
}

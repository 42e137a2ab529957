package witness

import (
	"strings"
	"testing"
	"time"

	"lockstep/actors/core/mirror"
)

func TestPairIsNotReadyAfterItsLastTopicWasStopped(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() {
			p.west.stopped = true
			p.west.described.Topics = []mirror.TopicDescription{{Topic: orders1, Name: "orders", Phase: mirror.Stopped, Verb: mirror.VerbStop}}
		})
		p.after(3*time.Second, func() {})
		for _, s := range []*site{p.east, p.west} {
			wantReason(t, s, `topic "orders" was stopped`)
		}
	})
}

func TestRestoredStandbyWithholdsAStoppedTopicThatThePairProtectsAgain(t *testing.T) { // V21
	for name, c := range map[string]struct {
		backup    disk
		withholds bool
	}{
		"protected again": {disk{claimedMs: 1, reselected: true}, true},
		"still stopped":   {disk{claimedMs: 1}, false},
		"only restarted":  {disk{claimedMs: 2, reselected: true}, false},
	} {
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { p.west.claimedMs = 2 })
			p.after(2*time.Second, func() {})
			p.restart(t, p.west, func() {
				p.west.disk = c.backup
				p.west.stopped, p.west.hasSecond = true, true
				p.west.described.Topics = []mirror.TopicDescription{{Topic: orders1, Name: "orders", Phase: mirror.Stopped, Verb: mirror.VerbStop}}
			})
			p.after(timeout, func() { p.west.claimedMs = 3 })
			p.after(timeout, func() {})
			p.restart(t, p.west, func() {})
			img := p.west.Newest()
			if p.west.Withholds(img, orders1) == "" {
				t.Errorf("%s: it accepts writes before it has read the witness", name)
			}
			p.after(3*timeout, func() { img.Contact = p.west.contact })
			if why := p.west.Withholds(img, orders1); (why != "") != c.withholds {
				t.Errorf("%s: it withholds writes: %q", name, why)
			}
			if status, _ := p.west.Status(); strings.Contains(status.Reason, "protected it again") != c.withholds || status.Decides && c.withholds {
				t.Errorf("%s: its status is %+v", name, status)
			}
		})
	}
}

func TestGateFromTheBackupOfTheSourceDoesNotPreventATakeover(t *testing.T) { // C18
	for name, c := range map[string]struct{ wasReady, sourceRestored, prevents bool }{
		"the source was restored":       {true, true, false},
		"the source was not restored":   {true, false, true},
		"the standby has restarted too": {false, true, true},
	} {
		l := newLoop(New(Options{Site: &site{pair: &pair{}}}).newTerm(t.Context()))
		var b observation
		if b.mirror.Heard = true; c.wasReady {
			l.unknownGate(b)
		}
		b.peer.Source.Unselected, b.peer.History.Behind = "orders", c.sourceRestored
		if got := l.unknownGate(b); (got != "") != c.prevents {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestStandbyFromBeforeAWipeWithholdsItsStoppedTopic(t *testing.T) { // V21
	for _, stopped := range []bool{true, false} {
		s := &site{pair: &pair{}, id: "west", peer: "east"}
		s.stopped, s.hasSecond = stopped, true
		l := newLoop(New(Options{Site: s, Store: s, Mirror: "dr"}).newTerm(t.Context()))
		l.pairing = mirror.Pairing{Site: "before the wipe", Peer: "east"}
		b := observation{read: true}
		b.own.Site, b.own.Peer = "after it", "east"
		if l.skipComparison(b); (l.doubt != "") != stopped {
			t.Errorf("it has a stopped topic: %t; its doubt is %q", stopped, l.doubt)
		}
	}
}

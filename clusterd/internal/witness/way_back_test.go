package witness

import (
	"errors"
	"strings"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/pattern"
)

func TestWriterWarnsThatItCouldNotRejoin(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		for _, problem := range []string{"", "invalid password", ""} {
			p.after(0, func() {
				if p.east.loginErr = nil; problem != "" {
					p.east.loginErr = errors.New(problem)
				}
			})
			p.after((wayBackInterval+2)*timeout, func() {})
			if status, _ := p.east.Status(); !status.Ready || status.NoWayBack != problem {
				t.Errorf("with the problem %q: %+v", problem, status)
			}
		}
	})
}

func TestPatternsDoNotChangeWhileAFailoverIsDue(t *testing.T) { // V8
	run(t, func(t *testing.T, p *pair) {
		if why := p.west.RefusePatterns(t.Context(), nil); why != "" {
			t.Errorf("with a source that responds: %s", why)
		}
		p.after(0, func() { p.west.loginErr = errors.New("no route") })
		if why := p.west.RefusePatterns(t.Context(), nil); !strings.Contains(why, "cluster east does not respond (no route)") {
			t.Errorf("with a lost source: %q", why)
		}
		p.after(0, func() { p.west.unready = "topic orders is paused" })
		p.after(2*time.Second, func() {})
		if why := p.west.RefusePatterns(t.Context(), nil); why != "" {
			t.Errorf("at a standby that would not take over: %s", why)
		}
	})
}

func TestStandbyIsNotReadyOnceACopyIsMadeWritable(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(timeout, func() {})
		before, _ := p.west.Status()
		p.west.NoteStop("dr")
		if after, _ := p.west.Status(); !before.Ready || after.Ready {
			t.Errorf("before: %+v; after: %+v", before, after)
		}
	})
}

func TestCommandOutwaitsTheOtherSitesReadiness(t *testing.T) { // V10
	run(t, func(t *testing.T, p *pair) {
		p.after(timeout, func() {})
		before, _ := p.west.Status()
		p.after(0, func() { p.west.unready, p.west.cutOff = "topic orders is stopped", true })
		p.west.OutwaitReady(t.Context(), before)
		if source, _ := p.east.Status(); !before.Ready || source.Ready {
			t.Errorf("the standby before: %+v; the source after: %+v", before, source)
		}
	})
}

func TestCommandWaitsWheneverTheOtherSiteMayBeReady(t *testing.T) { // V10
	for silence, want := range map[time.Duration]bool{0: true, timeout: false} {
		s := &site{pair: &pair{}, id: "west", peer: "east"}
		l := newLoop(New(Options{Site: s, Store: s, Mirror: "dr"}).newTerm(t.Context()))
		l.peerID, l.peerSeen = "east", time.Now().Add(-silence)
		var own, source orders.WitnessEntry
		own.Trusts, own.Destination.Patterns = true, "digest"
		source.Run, source.Source.Patterns = "run", "digest" // its next beat will trust the witness
		if status := l.assess(own, source, timeout); status.Ready || status.MayBeReadyAtPeer() != want {
			t.Errorf("the source has been silent for %s: %+v", silence, status)
		}
	}
}

func (s *site) PatternsChangedAt(core.MirrorName) int64 {
	defer s.locked()()
	return s.patternsChangedAt
}

func TestNeitherSiteIsReadyJustAfterThePatternsHaveChanged(t *testing.T) { // V8
	run(t, func(t *testing.T, p *pair) {
		excluding := pattern.Selection{Exclude: []string{"scratch"}}
		p.after(time.Millisecond, func() { p.west.patternsChangedAt, p.east.selector.Selection = p.west.Now().Mono, excluding })
		wantReason(t, p.west, "have just changed")
		wantReason(t, p.east, "have just changed")
		p.after(0, func() { p.east.selector = pattern.Selector{} })
		p.after(2*period(timeout), func() {})
		if status, _ := p.west.Status(); !status.Ready {
			t.Errorf("after its next beat: %+v", status)
		}
	})
}

func TestStandbyIsNotReadyOnceItHasHeardOfARelease(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.west.unclaimedAt = p.west.Now().Mono })
		if status, _ := p.west.Status(); status.Ready {
			t.Errorf("before its next beat: %+v", status)
		}
		p.after(timeout, func() {})
		if status, _ := p.west.Status(); !status.Ready {
			t.Errorf("after its beats have shown no obstacle: %+v", status)
		}
	})
}

func TestWriterChecksItsWayBackAsSoonAsThePairIsReady(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(timeout, func() { p.west.unready, p.east.loginErr = "it is catching up", errors.New("invalid password") })
		p.after(timeout/2, func() { p.west.unready = "" })
		p.after(timeout, func() {})
		if status, _ := p.east.Status(); status.NoWayBack != "invalid password" {
			t.Errorf("got %+v", status)
		}
	})
}

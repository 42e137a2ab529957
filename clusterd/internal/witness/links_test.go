package witness

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"lockstep/actors/core/image"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/journal/memory"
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

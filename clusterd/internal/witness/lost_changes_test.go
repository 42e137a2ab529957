package witness

import (
	"context"
	"io"
	"log/slog"
	"testing"

	"lockstep/actors/core/orders"
	"lockstep/actors/shell"
	"lockstep/journal/memory"
)

func TestStandbyShowsChangesThatTheWitnessHasMissed(t *testing.T) { // V21
	for _, settled := range []bool{true, false} {
		s := &Service{Site: &site{}, Store: memory.NewCoordinator(shell.Env{})}
		s.term = s.newTerm(t.Context())
		l := newLoop(s.term)
		beat := func() (withheld bool) {
			var b observation
			if err := l.countChanges(t.Context(), &b); err != nil {
				t.Fatal(err)
			}
			l.compareWithStandby(b, orders.WitnessEntry{Source: orders.WitnessClaim{Settled: settled}})
			l.watchChanges(b)
			return s.WithholdsChanges() != ""
		}
		beat()
		if s.NoteStandbyHasMore(); s.WithholdsChanges() == "" {
			t.Fatal("the standby can copy the older state before the next beat")
		}
		if withheld := beat(); withheld != settled || l.history.Behind != settled {
			t.Errorf("settled: %t; the site withholds its changes: %t, and is behind: %t", settled, withheld, l.history.Behind)
		}
		l.history.Behind = false // an operator has released the mirror
		if s.NoteStandbyHasMore(); beat() {
			t.Error("the same count shows a second restore")
		}
	}
}

// loading is the metadata sync of a controller that has not read its checkpoints yet.
type loading struct{ Metadata }

func (loading) CountChanges(context.Context) (atStart, now int64, _ error) { return 0, 0, io.EOF }

func TestSlowStartDoesNotRuleOutARestore(t *testing.T) { // V21
	run(t, func(t *testing.T, p *pair) {
		p.east.stop()
		s := New(Options{Site: p.east, Mirror: "dr", Store: p.east, Metadata: loading{}, Log: slog.New(slog.DiscardHandler)})
		s.term = s.newTerm(t.Context())
		if err := newLoop(s.term).step(nil); err == nil || s.hasCompared() || s.WithholdsChanges() == "" {
			t.Errorf("after a beat that failed with %v, the doubt is %q and the feed gets %q", err, s.term.doubt, s.WithholdsChanges())
		}
	})
}

func TestBackupWithTheSameRegistrationsKeepsOnlyASettledClaim(t *testing.T) { // V21
	for _, c := range []struct{ settled, served, want bool }{{settled: true, want: true}, {settled: true, served: true}, {}} {
		h := history{Behind: true, claim: orders.WitnessClaim{Settled: c.settled}, served: c.served}
		if got := h.keepsClaim(); got != c.want {
			t.Errorf("%+v: keepsClaim = %t", c, got)
		}
	}
}

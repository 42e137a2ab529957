package witness

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/protocol/admin"
)

// due returns the automatic decision whose timeout has passed, if any, and the reason.
func (l *loop) due(b observation, timeout time.Duration) (*request, string) {
	if !l.suspendedUntil(b.next.Fitness, b.peer.Fitness).IsZero() && suspensionStopsDecisions {
		return nil, ""
	}
	var overdue string
	l.locked(func() { overdue = l.overdue })
	handsOver := orders.HandoverStalls(b.next, b.peer.WitnessEntry) && l.env.Since(l.peerSeen) <= staleAfter(timeout) && handoverKeepsGate
	if overdue != "" && !l.awaitsTakeover(b, timeout) && !handsOver {
		return &request{kind: release, act: l.release}, overdue
	}
	// The margin lets an isolated source close its service listener first (V7, V15).
	wait := timeout + 2*period(timeout)
	if !b.mirror.Alone && b.mirror.Silence >= wait && (l.env.Since(l.quietSince) >= wait || !failoverNeedsQuiet) {
		return &request{kind: failover, act: l.failOver}, fmt.Sprintf("cluster %s has neither responded nor written to the witness for %s", l.peerID, wait)
	}
	if b.mirror.Silence >= wait && orders.HandoverStalls(b.peer.WitnessEntry, b.next) && stalledHandoverFailsOver {
		return &request{kind: failover, act: l.failOver}, fmt.Sprintf("cluster %s has handed topics over, and has not responded for %s", l.peerID, wait)
	}
	if reason := l.lostSource(b, wait); reason != "" {
		return &request{kind: failover, act: l.failOver}, reason
	}
	if reason := l.unfitSource(b, timeout); reason != "" && unfitSourceIsReplaced {
		return &request{kind: failover, replacesUnfit: true, act: l.failOver}, reason
	}
	return nil, ""
}

func (l *loop) release(ctx context.Context, consent core.Consent) error {
	answer, err := shell.Call(ctx, l.env, l.Site.ToRegistration(), registration.ReleaseMirror{Mirror: l.Mirror, Consent: consent})
	l.locked(func() { l.overdue = "" })
	return cmp.Or(err, admin.Refusal(int16(answer.Code), &answer.Text))
}

func (l *loop) failOver(ctx context.Context, consent core.Consent) error {
	answer, err := shell.Call(ctx, l.env, l.Site.ToMirror(l.Mirror), mirror.StopTopics{Verb: mirror.VerbFailover, Consent: consent})
	return cmp.Or(err, admin.Refusal(int16(answer.Code), &answer.Text))
}

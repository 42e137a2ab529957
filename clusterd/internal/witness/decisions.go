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

// decision is what a site can do alone.
type decision int8

const (
	release decision = iota + 1
	failover
	takeover // from a third site
)

func (d decision) String() string {
	return [...]string{release: "release", failover: "failover", takeover: "takeover"}[d]
}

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

// announce returns the entry to write, with the site's bit set unless the decision is refused.
func (l *loop) announce(b observation, wanted *request, consent core.Consent) (entry orders.WitnessEntry, refusal string) {
	entry = b.next
	view := l.view(b)
	switch {
	case wanted == nil:
	case b.stranger != nil:
		refusal = b.stranger.Error()
	case wanted.kind == release:
		if refusal = view.RefuseRelease(consent.Automatic); consent.Automatic {
			refusal = cmp.Or(refusal, l.history.refuseRelease())
		}
		if refusal == "" && entry.History.MayHaveHandedOver {
			refusal = "this site " + mayHaveHandedOverText
		} else if refusal == "" {
			refusal = l.refuseAfterTakeover(b)
		}
		if refusal == "" {
			entry.Source.Alone, entry.Source.Problem = true, "the mirror was released: "+consent.Reason
			entry.Source.AloneFirst, entry.Source.Settling = true, false
			entry.Source.Writes = entry.Source.Writes || !entry.Source.Empty && releaseCountsAsWriting
		}
	case wanted.kind == takeover:
		if refusal = l.RefuseTakeover(wanted.third.Mirror, wanted.third.Cluster, true); refusal == "" {
			entry.Source.TakesOverBy = wanted.third.Mirror
			forbidRelease(&entry.Destination)
		}
	default:
		refusal = view.RefuseFailover(consent.Automatic, b.mirror.Patterns)
		partlyRejoined := len(l.topicsFromBackup(l.history.Behind)) > 0 && partialRejoinDoesNotFailOver
		if consent.Automatic && !entry.History.TakesOver || entry.Restored || b.lacks != "" || partlyRejoined {
			refusal = cmp.Or(refusal, entry.Destination.Problem)
		}
		if refusal = cmp.Or(refusal, l.refuseEmptyMove(b, wanted.planned)); refusal == "" {
			refusal = l.refuseBesideTurnedOff(b)
			entry.PeerTurnedOff = l.peerTurnedOff
		}
		entry.Destination.Alone = entry.Destination.Alone || refusal == ""
		// A diverged standby counts as following, which it no longer does once it may take over.
		entry.Destination.Diverged = entry.Destination.Diverged && refusal != ""
		entry.Destination.TookOverEmpty = entry.Destination.TookOverEmpty || refusal == "" && b.mirror.Empty
		if refusal == "" && failoverCountsAsWriting {
			entry.Source.TakesOverBy = cmp.Or(entry.Source.TakesOverBy, l.Mirror)
		}
		if wanted.replacesUnfit && refusal == "" {
			entry.Fitness.TakeoversMs = [2]int64{l.env.Now().UnixMilli(), entry.Fitness.TakeoversMs[0]}
		}
	}
	return entry, refusal
}

// refused tells an operator, or logs once why an automatic decision that is due has not been made.
func (l *loop) refused(wanted *request, consent core.Consent, refusal string) error {
	if wanted != nil && wanted.kind == takeover {
		return Refusal(refusal) // it names its own remedy
	}
	if wanted != nil && !consent.Automatic {
		return Refusal(fmt.Sprintf("no %s with cluster %s: %s. Check status at both sites; --force skips the witness, and can lose acknowledged records", wanted.kind, l.peerID, refusal))
	}
	if refusal != "" && refusal != l.refusal {
		l.Log.Error("an automatic decision is due but was refused", "decision", wanted.kind.String(), "mirror", string(l.Mirror), "cause", consent.Reason, "reason", refusal)
	}
	l.refusal = refusal
	return nil
}

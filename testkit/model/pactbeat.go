package model

import (
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/registration"
	"lockstep/protocol/perr"
)

// beginBeat reads both entries and asks the machine. One step is enough: if an entry changed in between, the write fails.
func (p *pact) beginBeat(i int, announce bool) {
	w := &p.witness
	l := &w.loops[i]
	w.beats[l.side]++
	l.write = write{side: l.side, own: w.entries[l.side], peer: w.entries[1-l.side]}
	view, pairing, entry := orders.WitnessView{Own: l.write.own}, l.side.pairing(), &l.write.entry
	if l.write.peer.IsPeerOf(pairing) {
		view.Peer = l.write.peer
	}
	l.series = l.series.Read(view.Own).Next()
	if !view.Own.IsOf(pairing) {
		view.Own = orders.WitnessEntry{}
	}
	*entry = orders.WitnessEntry{WitnessBeat: l.series.Sent, Site: pairing.Site, Peer: pairing.Peer}
	consent := core.Consent{Ticket: fmt.Sprint(entry.WitnessBeat), Automatic: !p.bounds.Witness.Operators}
	var claim *orders.WitnessClaim
	if l.side == sourceSide {
		p.tellLedger(registration.BeginBeat{Key: pactKey, Ticket: consent.Ticket})
		entry.Source, claim = orders.SourceClaim(p.sourceImage(), p.ledger, pactKey), &entry.Source
		entry.Destination.Alone = true // its own mirror follows nothing
		p.resume(l, &view, entry)
		p.compareHistory(l, view, entry)
		p.settle(l, view.Own, entry)
		announce = announce && view.RefuseRelease(consent.Automatic) == "" && (!consent.Automatic || l.history.MayRelease())
		if p.mayMove(forcedFailover) {
			entry.Source.AloneFirst = announce || view.AloneFirst(*entry, true, l.aloneFirst)
		}
	} else {
		state := p.tellMirror(mirror.BeginBeat{Ticket: consent.Ticket, SourceSettled: view.Peer.Source.IsSettled(), SourceBehind: view.Peer.History.Behind})[0].(mirror.BeatBegun)
		entry.Destination, claim = orders.WitnessClaim{Alone: state.Alone, Diverged: state.Diverged, Handover: state.Handover, Patterns: state.Patterns}, &entry.Destination
		if claim.FailedOver = view.Peer.Source.AloneFirst && p.takenOver(); p.bounds.Witness.Ready {
			claim.Problem = state.Unready
		}
		p.resume(l, &view, entry)
		if p.bounds.Restores > 0 {
			l.inherited.Keep(view.Own, entry, false, state.Contacted)
		}
		consent.Resumed = l.series.Resumed
		ready := state.Unready == "" ||
			(state.Unprotected == "" || state.SourceLost && consent.Automatic) && (state.Heard || !consent.Automatic || consent.Resumed)
		announce = announce && ready && view.RefuseFailover(consent.Automatic, state.Patterns) == ""
	}
	if announce {
		claim.Alone, l.consent = true, consent
	}
	p.say("loop %s reads the witness and prepares beat %d: alone %t, announces a decision %t", entry.Run, entry.Beat, claim.Alone, announce)
}

// resume compares the site's entry with the one that it is about to write.
func (p *pact) resume(l *loop, view *orders.WitnessView, entry *orders.WitnessEntry) {
	if p.bounds.Witness.Resumes {
		if l.side == sourceSide {
			entry.History.Registered = p.ledger.LastEpoch
		}
		l.series = l.series.Resume(view.Own, *entry)
		entry.Trusts = l.series.Trusts(view.Peer)
	}
	view.Series = l.series
}

func (p *pact) finishBeat(i int, responds bool) {
	w := &p.witness
	l := &w.loops[i]
	p.say("loop %s writes beat %d", l.write.entry.Run, l.write.entry.Beat)
	if !responds {
		p.say("   it gets no response")
		w.late = append(slices.Clone(w.late), l.write)
	} else if p.commit(l.write) {
		l.series, l.inBackup, l.aloneFirst = l.series.Confirm(l.write.peer), false, l.write.entry.Source.AloneFirst
	}
	if l.consent.Ticket != "" && l.series.MayAct() {
		if w.decisions[l.side] = l.consent; l.side == sourceSide {
			p.beforeRelease(l)
		} else if p.bounds.Witness.OlderSource {
			w.changes.cleans = orders.WitnessView{Series: l.series, Peer: l.write.peer}.HasSettings(orders.WitnessEntry{})
		}
	}
	l.write, l.consent = write{}, core.Consent{}
}

func (p *pact) beforeRelease(l *loop) {
	if l.cleared = p.bounds.Witness.SrcRestores > 0; p.bounds.Witness.Settles {
		l.settling.ActsAlone()
	}
}

// commit is the transaction at the witness.
func (p *pact) commit(txn write) bool {
	entries := &p.witness.entries
	own, peer := orders.WitnessSeries{}.Unchanged()
	if own && entries[txn.side] != txn.own || peer && entries[1-txn.side] != txn.peer {
		p.say("   an entry has changed, so the write fails")
		return false
	}
	entries[txn.side] = txn.entry
	return true
}

func (p *pact) act(s side) {
	consent := p.witness.decisions[s]
	p.witness.decisions[s] = core.Consent{}
	p.say("the %s's machine gets the decision of beat %q", s, consent.Ticket)
	if s == destinationSide {
		effects := p.tellMirror(mirror.StopTopics{Topics: []core.TopicID{pactTopic}, Verb: mirror.VerbFailover, Consent: consent})
		if !p.bounds.hasTopic() && slices.ContainsFunc(effects, isAcceptance) {
			p.noteTakeover()
		}
		return
	}
	release := registration.ReleaseMirror{Mirror: pactKey.Mirror, Lease: pactLease, Consent: consent}
	if consent.Ticket != "" && !consent.Automatic && !p.bounds.Whole {
		release.Topics = []core.TopicID{pactTopic}
	}
	p.tellLedger(release)
}

func isAcceptance(e mirror.Effect) bool {
	answer, ok := e.(mirror.TopicsAnswered)
	return ok && answer.Code == perr.None
}

package model

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
)

// The source of a pact can come back from a backup or without its disks (V18, V21, V22, V46).

// sourceDisks is the source's newest backup.
type sourceDisks struct {
	journal           []byte
	records           []int8
	hw                int8
	release, answered core.ReleaseNumber
	setting           int8
	epochs            []partition.EpochStart // of the log in use, since the start or the restore
	// noticeable is set by a restore that has lost no acknowledged record beyond what the source's entry shows.
	noticeable bool
}

// recollection is what a loop has made of the entry of its site's earlier run.
type recollection struct {
	compared  bool
	history   orders.WitnessHistory
	claim     orders.WitnessClaim
	inherited orders.InheritedBits
	cleared   bool // it has found that it was not restored, or has released
	reported  bool // the mirror has, in this run
}

func (p *pact) backUp() {
	if p.bounds.Witness.SrcRestores > 0 {
		d := &p.witness.disks
		d.journal, d.records, d.hw, d.release, d.answered = ledgers.Snapshot(p.src), p.leader.records, p.leader.hw, p.release, p.answered
		d.setting = p.witness.changes.made
	}
}

func (p *pact) restoreSource() {
	d, entry := &p.witness.disks, p.witness.entries[sourceSide]
	d.noticeable = !entry.Source.Alone && entry.History.Committed.End == core.Offset(p.leader.hw)
	p.leader.records, p.leader.hw, p.release, p.answered = d.records, d.hw, d.release, d.answered
	d.epochs, p.witness.changes.made = nil, d.setting
	p.restartLoop(sourceSide)
	p.restartSource(d.journal)
}

// compareHistory feeds the decisions of package orders as the loop of package witness does. A site that is behind stays so.
func (p *pact) compareHistory(l *loop, view orders.WitnessView, entry *orders.WitnessEntry) {
	if p.bounds.Witness.SrcRestores == 0 {
		return
	}
	h, gated := &l.history, p.leader.gate.on
	log := partition.View{Epoch: p.leader.epoch, HW: core.Offset(p.leader.hw), LEO: core.Offset(len(p.leader.records)), Epochs: p.witness.disks.epochs}
	if !l.compared {
		if l.compared, l.claim, *h = true, view.Own.Source, view.Own.Recall(*entry); gated {
			h.CompareLog(log)
		}
	}
	if !h.Behind {
		l.cleared = true
		if h.Committed = (orders.WitnessOffset{}); gated {
			h.Committed = orders.CommittedIn(pactPart, log)
		}
	}
	if h.Rewound && !l.cleared {
		entry.Source = l.claim
	} else if !h.Rewound {
		h.Registered = p.ledger.LastEpoch
	}
	entry.History = *h
	l.inherited.Keep(view.Own, entry, l.reported || !gated, false)
}

func (p *pact) withholds() bool {
	b := p.bounds.Witness
	return b != nil && b.SrcRestores > 0 && !p.witness.loops[sourceSide].cleared && orders.Withholds(p.sourceImage(), pactTopic, pactKey.Mirror)
}

// checkReuse fails if a restored source that could have known better acknowledges an offset for the second time.
func (p *pact) checkReuse(at int8) {
	record := p.leader.records[at]
	if p.witness.disks.noticeable && slices.ContainsFunc(p.acked, func(a promise) bool { return a.at == at && a.record != record }) {
		p.found("I04", "the restored source acknowledged record %d at offset %d, where the destination has another that was acknowledged", record, at)
	}
}

// connect begins a contact of the sites. A record that only the source had is gone with its restore, and from then on no
// reason to refuse a failover.
func (p *pact) connect() {
	if p.takenOver() {
		return
	}
	if !p.bounds.Witness.SecondTopic && p.sourceImage().PatternsOf(pactKey).Released {
		p.exchangePatterns()
	}
	if p.used[siteRestore] > 0 {
		drop(&p.acked, func(a promise) bool {
			return !slices.Contains(p.leader.records, a.record) && !slices.Contains(p.copied.records, a.record)
		})
	}
}

// startWithoutDisks checks that a standby that could have taken over before still can.
func (p *pact) startWithoutDisks(sameName bool) {
	ready := p.canTakeOver()
	p.tellMirror(mirror.ReportSourceTopicGone{Topic: pactTopic})
	if sameName {
		p.tellMirror(mirror.ObserveSource{Topics: []mirror.StartTopic{{
			Source: mirror.SourceTopic{ID: secondID, Name: "t", Partitions: 1}, Type: mirror.TypeSync,
			Local: mirror.LocalTopic{Exists: true, ID: pactTopic, Name: "t", Records: 1, Mirror: pactKey.Mirror, State: image.MirrorMirroring, Replaceable: true},
		}}})
	}
	if ready && !p.canTakeOver() {
		p.found("I65", "the destination was ready, and cannot take over from a source that has lost its disks")
	}
	p.restartLoop(sourceSide)
	p.restartSource(ledgers.Snapshot(p.src))
}

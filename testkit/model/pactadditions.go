package model

import (
	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
)

// A source acknowledges more than the records of its first topic: admin changes, and records of a new one (V41, V43).

// adminChanges numbers them. The change feed is not a machine, so V40 is assumed here and not checked.
type adminChanges struct{ acked, stored int8 }

// changeSetting is acknowledged only by a released source. A change that waits for the standby cannot be lost.
func (p *pact) changeSetting() {
	if p.sourceImage().PatternsOf(pactKey).Released || !p.leader.gate.on {
		p.witness.changes.acked = p.used[adminChange]
		p.say("   it is ACKED")
	}
}

// confirm copies the changes, and answers the source's question if every selected topic is SYNC.
func (p *pact) confirm() {
	w := &p.witness
	w.changes.stored = w.changes.acked
	if d, _ := p.described(); d.Phase == mirror.Sync && (!w.second.exists || !w.second.selected) {
		w.loops[sourceSide].confirmed = w.loops[sourceSide].settling.Asking
	}
}

func (p *pact) settle(l *loop, own orders.WitnessEntry, entry *orders.WitnessEntry) {
	if p.bounds.Witness.Settles {
		l.settling.Settle(own, entry, orders.SettlingFacts{
			HasSyncPattern: true, HoldsChanges: true, KeepsClaim: l.history.Rewound && !l.cleared, Answered: l.confirmed, Confirmed: l.confirmed,
		})
		l.confirmed = false
	}
}

// findSecondTopic starts the topic and fetches once, which shows the source's high watermark and copies nothing.
func (p *pact) findSecondTopic() {
	second := &p.witness.second
	second.exists = true
	p.tellMirror(mirror.ObserveSource{Topics: []mirror.StartTopic{{
		Source: mirror.SourceTopic{ID: secondID, Name: "u", Partitions: 1}, Type: mirror.TypeSync, Fresh: p.draw(),
	}}})
	p.tellMirror(mirror.ReportProgress{
		ID: core.PartitionID{Topic: secondID}, Session: second.session, Asked: p.now, SourceEpoch: 1, Adopted: 1,
		SourceHW: core.Offset(flag(second.acked)), LocalEpoch: 10, ISRSize: 2, MinISR: 1, Rate: 1 << 20,
	})
	p.tellMirror(mirror.Tick{})
}

package model

import (
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
)

// A source acknowledges more than the records of its first topic: admin changes, and records of a new one (V40 to V45).

// adminChanges numbers the values of one setting. A read of the change feed, storing it and confirming it are one step.
type adminChanges struct {
	made, acked, stored int8
	restartedMs         int64 // of the source, until the standby trusts it again
	cleans              bool  // the failover lets retention go on
}

// changeSetting changes a setting of the first topic, or one of the cluster if the mirror has no topic.
func (p *pact) changeSetting() {
	c, img := &p.witness.changes, p.sourceImage()
	c.made = p.used[adminChange]
	if p.bounds.Witness.OlderSource || !orders.MayHoldChanges(img) || p.bounds.hasTopic() && orders.AcknowledgesAlone(img, pactKey, "t") {
		c.acked = c.made
		p.say("   it is ACKED")
	}
}

// confirm copies the setting, and answers the source's question if every selected topic is SYNC.
func (p *pact) confirm() {
	w, c := &p.witness, &p.witness.changes
	d, _ := p.described()
	if c.restartedMs != 0 {
		if err := orders.DoubtAboutSource([]mirror.TopicDescription{d}, time.UnixMilli(c.restartedMs), time.UnixMilli(p.clock().Wall)); err != nil {
			p.say("   it copies nothing from the source: %v", err)
			return
		}
	}
	c.stored, c.acked, c.restartedMs = c.made, max(c.acked, c.made), 0
	if (d.Phase == mirror.Sync || !p.bounds.hasTopic()) && (!w.second.exists || !w.second.selected) {
		w.loops[sourceSide].confirmed = w.loops[sourceSide].settling.Asking
	}
}

// checkChanges runs after a takeover. It may lack a change of an older source, but must then delete no record.
func (p *pact) checkChanges() {
	switch c := p.witness.changes; {
	case c.acked <= c.stored:
	case !p.bounds.Witness.OlderSource:
		p.found("I03", "the destination has taken over without admin change %d, which was acknowledged", c.acked)
	case c.cleans:
		p.found("I03", "retention goes on without admin change %d, which was acknowledged", c.acked)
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

// findSecondTopic starts the topic and fetches once, which shows the source's high watermark. It copies the record only
// if a restore can take it away again.
func (p *pact) findSecondTopic() {
	second := &p.witness.second
	second.exists = true
	p.tellMirror(mirror.ObserveSource{Topics: []mirror.StartTopic{{
		Source: mirror.SourceTopic{ID: secondID, Name: "u", Partitions: 1}, Type: mirror.TypeSync, Fresh: p.draw(),
	}}})
	p.tellMirror(mirror.ReportProgress{
		ID: core.PartitionID{Topic: secondID}, Session: second.session, Asked: p.now, SourceEpoch: 1, Adopted: 1,
		SourceHW: core.Offset(flag(second.acked)), LEO: core.Offset(flag(second.acked && p.bounds.Restores > 0)),
		LocalEpoch: 10, ISRSize: 2, MinISR: 1, Rate: 1 << 20,
	})
	p.tellMirror(mirror.Tick{})
}

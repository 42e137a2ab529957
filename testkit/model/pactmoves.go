package model

import (
	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/registration"
)

// An operator of the destination can take the writes without the witness's consent: by a stop, a switchover or force
// (V19, V23 to V25).

// move is such a command. The search of a switchover ends only with Exchanges instead of Commands, because the ledger keeps each repeat of
// its request.
type move struct {
	verb  mirror.Verb
	force bool
}

var (
	plainStop      = &move{verb: mirror.VerbStop}
	switchover     = &move{verb: mirror.VerbSwitchover}
	forcedFailover = &move{verb: mirror.VerbFailover, force: true}
)

func (m *move) String() string {
	if m.force {
		return "a forced " + m.verb.String()
	}
	return "a " + m.verb.String()
}

const switchoverPatience = 5 * pactSecond

// mayMove reports whether the bounds allow m.
func (p *pact) mayMove(m *move) bool { return p.bounds.Witness != nil && p.bounds.Witness.move == m }

func (p *pact) noteTakeover() {
	if !p.takenOver() {
		p.ackedAtTakeover = int8(len(p.acked))
	}
}

// noteOpening counts a copy that has become writable as a takeover, unless the site leaves the clients at the source.
func (p *pact) noteOpening(t image.MirrorTopic) {
	if t.State == image.MirrorStopped && !t.Standby {
		p.say("   the destination serves the clients")
		p.noteTakeover()
	}
}

// runStopStep does at once what a stop asks of the partition. A failover counts from its first event, and needs none of it.
func (p *pact) runStopStep(reply mirror.Command) {
	if !p.takenOver() {
		p.tellMirror(reply)
	}
}

func (p *pact) sendSupersede(e mirror.SendSupersede) {
	if e.Failover {
		return // the source never hears of it
	}
	p.send(message{toSource: registration.SupersedeTopic{
		Ref: core.RequestID(e.Generation), Key: pactKey, Topic: e.Topic, Name: e.Name, Generation: e.Generation, Mode: registration.ModeSwitchover,
		Era: e.Era, Patience: switchoverPatience, Source: registration.Source{Known: true, Name: e.Name, Partitions: 1},
	}})
}

func (p *pact) sendOutcome(e registration.SupersedeAnswered) {
	c := mirror.SupersedeAnswered{Topic: e.Topic, Generation: core.Generation(e.Ref), Code: e.Code, Outcome: mirror.Outcome(e.Outcome), Era: e.Era, Newest: e.Newest}
	for _, end := range e.Ends {
		c.Ends = append(c.Ends, mirror.End{Partition: end.Partition, LEO: end.LEO, LogStart: end.LogStart})
	}
	p.send(message{toMirror: c})
}

func (l *leader) fenced() bool { return l.gates.Fence.Number != 0 }

func (p *pact) reportFence() {
	l := &p.leader
	if !l.fenced() {
		return
	}
	report := registration.ReportFenced{ID: pactPart, Number: l.gates.Fence.Number, LeaderEpoch: l.epoch, LEO: core.Offset(len(l.records))}
	if l.gate.on {
		report.Floors = []registration.GateFloor{{Key: pactKey, Epoch: l.gate.gate.Epoch, Floor: l.gate.floor}}
	}
	p.tellLedger(report)
}

func (p *pact) writesAlone() bool { return !p.leader.gate.on && !p.leader.fenced() && !p.withholds() }

// checkForced requires that only one site serves once both have written to the witness. Records may be lost.
func (p *pact) checkForced() {
	q := p.fork()
	q.beatInTurn()
	if entries := q.witness.entries; q.writesAlone() && !entries[sourceSide].IsOverruledBy(entries[destinationSide]) {
		p.found("I46", "both sites have written to the witness after the forced failover, and both serve the clients")
	}
}

// checkReady lets both sites write to the witness. If the pair is then ready, each must be able to go on without the other.
func (p *pact) checkReady() {
	q := p.fork()
	q.beatInTurn()
	source, standby := q.witness.entries[sourceSide], q.witness.entries[destinationSide]
	switch {
	case !standby.Destination.Follows() || orders.ObstacleTo(source, standby, false) != orders.NoObstacle:
	case !q.canTakeOver():
		p.found("I65", "the pair is ready, and the destination cannot take over")
	case !q.canRelease():
		p.found("I65", "the pair is ready, and the source cannot go on without the destination")
	default:
		q.decide(destinationSide)
		q.checkTakeover()
		p.keep(q.violation)
	}
}

// decide is a beat that announces the site's decision, and the decision if that was allowed.
func (p *pact) decide(s side) {
	p.beginBeat(int(s), true)
	p.finishBeat(int(s), true)
	p.act(s)
}

func (p *pact) canTakeOver() bool {
	q := p.fork()
	q.decide(destinationSide)
	return q.takenOver()
}

func (p *pact) canRelease() bool {
	q := p.fork()
	q.decide(sourceSide)
	q.now += switchoverPatience
	q.ledgerLooks()
	q.hearAll()
	return q.writesAlone()
}

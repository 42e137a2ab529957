package model

import (
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/registration"
)

type side int8

const (
	sourceSide side = iota
	destinationSide
)

func (s side) String() string { return [...]string{"source", "destination"}[s] }

func (s side) pairing() mirror.Pairing {
	return mirror.Pairing{Site: s.String(), Peer: (1 - s).String()}
}

// witness is the etcd, the loops that write to it, and the requests on their way.
type witness struct {
	entries, backup [2]orders.WitnessEntry // by side
	loops           [3]loop                // by side, and then a deposed one
	late            []write
	decisions       [2]core.Consent // by side; each may reach its machine at any time, or never
	beats           [2]int8
	second          secondTopic
	disks           sourceDisks
	changes         adminChanges
}

type loop struct {
	side       side
	series     orders.WitnessSeries
	write      write // zero between beats
	consent    core.Consent
	inBackup   bool // the backup has its newest confirmed beat
	aloneFirst bool // as written last
	recollection
	settling  orders.WitnessSettling
	confirmed bool // the standby has answered its question
}

type write struct {
	side             side
	own, peer, entry orders.WitnessEntry // as read, and as it is to be
}

// secondTopic has records only at the source.
type secondTopic struct {
	exists, acked bool
	selected      bool // by the destination's patterns, before any failover
	gates         image.Registrations
	session       core.MirrorSession
}

const deposedLoop = 2

var secondID = core.TopicID{2}

// startWitness registers the patterns, and has both sites beat until they trust the witness.
func (p *pact) startWitness() {
	b, w := p.bounds.Witness, &p.witness
	include := "other"
	if !b.NoTopics {
		include += "|t"
	}
	if w.second.selected = !b.Widened; w.second.selected {
		include += "|u"
	}
	p.tellMirror(mirror.AlterPatterns{Include: []string{include}, Type: mirror.TypeSync})
	p.exchangePatterns()
	for _, s := range []side{sourceSide, destinationSide} {
		w.loops[s] = p.newLoop(s)
	}
	p.beatInTurn()
	w.backup = w.entries
	p.backUp()
	for _, step := range b.opening.steps {
		p.do(action{kind: actionKind(step)})
	}
	p.used, w.beats = [pactActions]int8{pactProduce: p.used[pactProduce]}, [2]int8{}
	for s := range w.entries {
		w.loops[s].inBackup = b.Restores > 0 && w.entries[s] == w.backup[s]
	}
}

func (p *pact) beatInTurn() {
	for i := range 4 {
		p.beginBeat(i%2, false)
		p.finishBeat(i%2, true)
		p.confirm()
	}
}

func (p *pact) newLoop(s side) loop {
	run := fmt.Sprint(s, p.used[pactSrcRestart+pactStep(s)]+p.used[[...]pactStep{siteRestore, pactRestore}[s]]+p.used[siteWithoutDisks]*int8(1-s))
	return loop{side: s, series: orders.WitnessSeries{Sent: orders.WitnessBeat{Run: run}}}
}

func (p *pact) restartLoop(s side) {
	if b := p.bounds.Witness; b != nil {
		if b.Deposed {
			p.witness.loops[deposedLoop] = p.witness.loops[s]
		}
		if p.witness.loops[s] = p.newLoop(s); s == sourceSide && b.AdminChanges > 0 {
			p.witness.changes.restartedMs = p.clock().Wall + 1 // after all evidence so far
		}
	}
}

func (p *pact) witnessSteps(add func(step pactStep, a int)) {
	b, w := p.bounds.Witness, &p.witness
	limited := func(step pactStep, most int, a int) {
		if int(p.used[step]) < most {
			add(step, a)
		}
	}
	for i, l := range w.loops {
		switch {
		case l.write.entry.Run != "":
			add(witnessWrite, i)
			limited(witnessTimeout, b.Timeouts, i)
		case l.series.Sent.Run != "" && int(w.beats[l.side]) < [...]int{b.SrcBeats, b.DstBeats}[l.side]:
			add(witnessBeat, i)
			add(witnessAnnounce, i)
		}
	}
	for i := range w.late {
		add(witnessLateWrite, i)
	}
	for s, consent := range w.decisions {
		if consent.Ticket != "" || b.Unwitnessed {
			add(witnessAct, s)
		}
	}
	limited(witnessWipe, b.Wipes, 0)
	if b.SrcRestores == 0 || p.used[siteRestore] == 0 && !p.takenOver() { // or it could take the whole minute
		limited(witnessRecovery, b.Recoveries, 0)
	}
	limited(witnessStranger, b.Strangers, 0)
	limited(siteBackup, b.Backups, 0)
	limited(siteRestore, b.SrcRestores, 0)
	limited(adminChange, b.AdminChanges, 0)
	if !p.takenOver() {
		limited(sitesExchange, b.Exchanges, 0)
		limited(siteWithoutDisks, b.LostDisks, 0)
		limited(siteWithoutDisks, b.LostDisks, 1)
		if b.Discovers && w.second.selected {
			limited(standbyFindsTopic, 1, 0)
		}
		if b.move != nil {
			limited(operatorMoves, 1, 0)
		}
		if b.Settles || b.OlderSource {
			add(standbyConfirms, 0)
		}
	}
	// No loop can detect the return of a backup that has its newest beat.
	if !slices.ContainsFunc(w.loops[:], func(l loop) bool { return l.inBackup }) {
		limited(witnessRestore, b.Restores, 0)
	}
	if b.SecondTopic {
		add(witnessSecondTopic, 0)
	}
	if b.SecondTopic && !p.takenOver() {
		add(witnessPatterns, 0)
		if !w.second.selected {
			add(witnessWiden, 0)
		}
	}
}

func (p *pact) doWitnessStep(step pactStep, a int) {
	w := &p.witness
	switch step {
	case witnessBeat, witnessAnnounce:
		p.beginBeat(a, step == witnessAnnounce)
	case witnessWrite, witnessTimeout:
		p.finishBeat(a, step == witnessWrite)
	case witnessLateWrite:
		p.say("a late write of the %s arrives", w.late[a].side)
		p.commit(w.late[a])
		w.late = slices.Delete(slices.Clone(w.late), a, a+1)
	case witnessAct:
		p.act(side(a))
	case witnessWipe:
		p.say("the witness is emptied")
		w.entries = [2]orders.WitnessEntry{}
	case witnessRestore:
		p.say("the witness is restored")
		w.entries = w.backup
	case witnessRecovery:
		p.say("the sites are in contact until the topic is SYNC")
		p.connect()
		p.runWithoutFaults()
	case witnessSecondTopic:
		p.say("a producer writes to topic u")
		w.second.exists = true
		w.second.acked = w.second.acked || len(w.second.gates.Gates)+len(p.sourceImage().Awaited(secondID)) == 0
	case witnessPatterns:
		p.say("the destination registers its patterns")
		p.exchangePatterns()
	case witnessWiden:
		p.say("the destination's operator includes topic u")
		p.tellMirror(mirror.AlterPatterns{Include: []string{"u.*"}, Type: mirror.TypeSync})
		w.second.selected = true
	case witnessBeatInTurn:
		p.beatInTurn()
	case witnessStranger:
		p.say("the source of another pair with the same names writes its beat")
		w.entries[sourceSide] = w.backup[sourceSide]
		e := &w.entries[sourceSide]
		e.Run, e.Site, e.Peer = "stranger", "another source", "another destination"
	case siteBackup:
		p.say("the source is backed up")
		p.backUp()
	case siteRestore:
		p.say("the source is restored")
		p.restoreSource()
	case siteWithoutDisks:
		p.say("the source responds without its disks (another topic t: %t), and starts again with them", a == 1)
		p.startWithoutDisks(a == 1)
	case sitesExchange:
		p.say("the sites exchange what is due")
		p.connect()
		p.exchange()
	case adminChange:
		p.say("an admin changes a setting")
		p.changeSetting()
	case standbyConfirms:
		p.say("the standby reads the change feed")
		p.confirm()
	case standbyFindsTopic:
		p.say("the destination finds topic u")
		p.findSecondTopic()
	case operatorMoves:
		m := p.bounds.Witness.move
		p.say("the destination's operator asks for %s", m)
		p.tellMirror(mirror.StopTopics{Topics: []core.TopicID{pactTopic}, Verb: m.verb, Force: m.force})
	default:
		panic(fmt.Sprintf("model: step %d", step))
	}
}

// sourceImage is what the source's controller has published.
func (p *pact) sourceImage() *image.Image {
	img := &image.Image{Topics: map[core.TopicID]*image.Topic{pactTopic: {ID: pactTopic, Name: "t"}}, Patterns: p.patterns,
		Names: map[string]core.TopicID{"t": pactTopic}, Sync: map[core.TopicID]image.Registrations{pactTopic: p.leader.gates}}
	if queue := p.leader.queue; len(queue) > 0 {
		img.Sync[pactTopic] = queue[len(queue)-1]
	}
	if p.witness.second.exists {
		img.Topics[secondID], img.Sync[secondID] = &image.Topic{ID: secondID, Name: "u"}, p.witness.second.gates
	}
	return img
}

// exchangePatterns registers the mirror's patterns at the source, and reports the response.
func (p *pact) exchangePatterns() {
	c := registration.RegisterPatterns{Key: pactKey, Revision: -1, Selection: p.selection, CanGate: true}
	for id, t := range p.sourceImage().Topics {
		c.Topics = append(c.Topics, registration.NamedTopic{ID: id, Name: t.Name})
	}
	c.Revision = ledgers.Decide(p.src, p.clock(), c).Late[0].(registration.PatternsAnswered).Revision
	p.tellLedger(c)
	p.tellMirror(mirror.ReportPatterns{Selection: c.Selection})
}

func (p *pact) takenOver() bool { return p.ackedAtTakeover >= 0 }

// checkTakeover compares the destination's copy with everything that the source has acknowledged, before or since.
func (p *pact) checkTakeover() {
	if p.claimed = true; p.mayMove(forcedFailover) && p.used[operatorMoves] > 0 {
		p.checkForced()
		return
	}
	for i, a := range p.acked {
		switch {
		case int(a.at) < len(p.copied.records) && p.copied.records[a.at] == a.record:
		case i < int(p.ackedAtTakeover):
			p.found("I03", "the failover lost record %d", a.record)
		default:
			p.found("I46", "the source acknowledged record %d alone after the failover", a.record)
		}
	}
	p.checkChanges()
	if second := p.witness.second; second.acked && second.selected {
		p.found("I03", "the destination has taken over without the acknowledged records of topic u, which its patterns select")
	}
}

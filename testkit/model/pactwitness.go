package model

import (
	"fmt"
	"slices"
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/registration"
)

// WitnessBounds adds a witness to a pact. There are no timeouts: a site may ask for a decision in any beat.
type WitnessBounds struct {
	SrcBeats, DstBeats int
	Timeouts           int  // writes without a response; each is applied later or never
	Operators          bool // decisions are an operator's, and so need no trust
	Deposed            bool // after a restart the old loop goes on beside its successor
	Resumes            bool // a loop that restarts inherits the trust of its entry
	Wipes              int
	Restores           int  // of the backup from the start, once every loop has written or started since
	Unwitnessed        bool // releases and failovers are also tried without the witness
	SecondTopic        bool // the source gets a topic that the destination has not copied yet
	Widened            bool // the patterns select that topic only after a change
	Recoveries         int  // periods without faults, in which a released topic becomes SYNC again
}

func (b WitnessBounds) String() string {
	p := phrases{fmt.Sprintf("a witness: %d beats of the source, %d of the destination", b.SrcBeats, b.DstBeats)}
	p.when(b.Timeouts > 0, "late and lost writes")
	p.when(b.Operators, "operators decide")
	p.when(b.Deposed, "a deposed loop")
	p.when(b.Resumes, "trust outlasts a restart")
	p.when(b.Wipes > 0, "it is emptied")
	p.when(b.Restores > 0, "it is restored")
	p.when(b.Unwitnessed, "commands that bypass it")
	p.when(b.SecondTopic, "a second topic")
	p.when(b.Widened, "a wider pattern")
	p.when(b.Recoveries > 0, "SYNC returns")
	return strings.Join(p, ", ")
}

type side int8

const (
	sourceSide side = iota
	destinationSide
)

func (s side) String() string { return [...]string{"source", "destination"}[s] }

// witness is the etcd, the loops that write to it, and the requests on their way.
type witness struct {
	entries, backup [2]orders.WitnessEntry // by side
	loops           [3]loop                // by side, and then a deposed one
	late            []write
	decisions       [2]core.Consent // by side; each may reach its machine at any time, or never
	beats           [2]int8
	second          secondTopic
}

type loop struct {
	side     side
	series   orders.WitnessSeries
	write    write // zero between beats
	consent  core.Consent
	inBackup bool // the backup has its newest confirmed beat
}

type write struct {
	side             side
	own, peer, entry orders.WitnessEntry // as read, and as it is to be
}

// secondTopic exists only at the source.
type secondTopic struct {
	exists, acked bool
	selected      bool // by the destination's patterns, before any failover
}

const deposedLoop = 2

var secondID = core.TopicID{2}

// startWitness registers the patterns, and has both sites beat until they trust the witness.
func (p *pact) startWitness() {
	include := "t|u"
	if p.bounds.Witness.Widened {
		include = "t"
	}
	p.tellMirror(mirror.AlterPatterns{Include: []string{include}, Type: mirror.TypeSync})
	p.exchangePatterns()
	w := &p.witness
	for _, s := range []side{sourceSide, destinationSide} {
		w.loops[s] = p.newLoop(s)
	}
	for i := range 4 {
		p.beginBeat(i%2, false)
		p.finishBeat(i%2, true)
	}
	w.backup, w.beats, w.second.selected = w.entries, [2]int8{}, !p.bounds.Witness.Widened
	w.loops[sourceSide].inBackup = p.bounds.Witness.Restores > 0
	w.loops[destinationSide].inBackup = p.bounds.Witness.Restores > 0
}

func (p *pact) newLoop(s side) loop {
	run := fmt.Sprint(s, p.used[pactSrcRestart+pactStep(s)])
	return loop{side: s, series: orders.WitnessSeries{Sent: orders.WitnessBeat{Run: run}}}
}

func (p *pact) restartLoop(s side) {
	if b := p.bounds.Witness; b != nil {
		if b.Deposed {
			p.witness.loops[deposedLoop] = p.witness.loops[s]
		}
		p.witness.loops[s] = p.newLoop(s)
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
	limited(witnessRecovery, b.Recoveries, 0)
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
		p.runWithoutFaults()
	case witnessSecondTopic:
		p.say("a producer writes to topic u")
		w.second.exists = true
		w.second.acked = w.second.acked || len(p.sourceImage().Awaited(secondID)) == 0
	case witnessPatterns:
		p.say("the destination registers its patterns")
		p.exchangePatterns()
	case witnessWiden:
		p.say("the destination's operator includes topic u")
		p.tellMirror(mirror.AlterPatterns{Include: []string{"u.*"}, Type: mirror.TypeSync})
		w.second.selected = true
	default:
		panic(fmt.Sprintf("model: step %d", step))
	}
}

// beginBeat reads both entries and asks the machine. One step is enough: if an entry changed in between, the write fails.
func (p *pact) beginBeat(i int, announce bool) {
	w := &p.witness
	l := &w.loops[i]
	w.beats[l.side]++
	view := orders.WitnessView{Own: w.entries[l.side], Peer: w.entries[1-l.side]}
	view.Series = l.series.Read(view.Own)
	l.series = view.Series.Next()
	entry := orders.WitnessEntry{WitnessBeat: l.series.Sent}
	consent := core.Consent{Ticket: fmt.Sprint(entry.WitnessBeat), Automatic: !p.bounds.Witness.Operators}
	var claim *orders.WitnessClaim
	if l.side == sourceSide {
		p.tellLedger(registration.BeginBeat{Key: pactKey, Ticket: consent.Ticket})
		entry.Source, claim = orders.SourceClaim(p.sourceImage(), p.ledger, pactKey), &entry.Source
		p.resume(l, &view, &entry)
		announce = announce && view.RefuseRelease(consent.Automatic) == ""
	} else {
		state := p.tellMirror(mirror.BeginBeat{Ticket: consent.Ticket})[0].(mirror.BeatBegun)
		entry.Destination, claim = orders.WitnessClaim{Alone: state.Alone, Patterns: state.Patterns}, &entry.Destination
		p.resume(l, &view, &entry)
		consent.Resumed = l.series.Resumed
		ready := state.Unprotected == "" && (state.Unready == "" || !consent.Automatic || consent.Resumed)
		announce = announce && ready && view.RefuseFailover(consent.Automatic, state.Patterns) == ""
	}
	if announce {
		claim.Alone, l.consent = true, consent
	}
	l.write = write{side: l.side, own: view.Own, peer: view.Peer, entry: entry}
	p.say("loop %s reads the witness and prepares beat %d: alone %t, announces a decision %t", entry.Run, entry.Beat, claim.Alone, announce)
}

// resume compares the site's entry with the one that it is about to write.
func (p *pact) resume(l *loop, view *orders.WitnessView, entry *orders.WitnessEntry) {
	if !p.bounds.Witness.Resumes {
		return
	}
	if l.side == sourceSide {
		entry.History.Registered = p.ledger.LastEpoch
	}
	l.series = l.series.Resume(view.Own, *entry)
	view.Series, entry.Trusts = l.series, l.series.Trusts(view.Peer)
}

func (p *pact) finishBeat(i int, responds bool) {
	w := &p.witness
	l := &w.loops[i]
	p.say("loop %s writes beat %d", l.write.entry.Run, l.write.entry.Beat)
	if !responds {
		p.say("   it gets no response")
		w.late = append(slices.Clone(w.late), l.write)
	} else if p.commit(l.write) {
		l.series, l.inBackup = l.series.Confirm(l.write.peer), false
	}
	if l.consent.Ticket != "" && l.series.MayAct() {
		w.decisions[l.side] = l.consent
	}
	l.write, l.consent = write{}, core.Consent{}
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
		p.tellMirror(mirror.StopTopics{Topics: []core.TopicID{pactTopic}, Verb: mirror.VerbFailover, Consent: consent})
		return
	}
	release := registration.ReleaseMirror{Mirror: pactKey.Mirror, Lease: pactLease, Consent: consent}
	if consent.Ticket != "" && !consent.Automatic && !p.bounds.Whole {
		release.Topics = []core.TopicID{pactTopic}
	}
	p.tellLedger(release)
}

// sourceImage is what the source's controller has published.
func (p *pact) sourceImage() *image.Image {
	img := &image.Image{Topics: map[core.TopicID]*image.Topic{pactTopic: {ID: pactTopic, Name: "t"}}, Patterns: p.patterns,
		Sync: map[core.TopicID]image.Registrations{pactTopic: p.leader.gates}}
	if queue := p.leader.queue; len(queue) > 0 {
		img.Sync[pactTopic] = queue[len(queue)-1]
	}
	if p.witness.second.exists {
		img.Topics[secondID] = &image.Topic{ID: secondID, Name: "u"}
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
	p.claimed = true
	for i, a := range p.acked {
		switch {
		case int(a.at) < len(p.copied.records) && p.copied.records[a.at] == a.record:
		case i < int(p.ackedAtTakeover):
			p.found("I03", "the failover lost record %d", a.record)
		default:
			p.found("I46", "the source acknowledged record %d alone after the failover", a.record)
		}
	}
	if second := p.witness.second; second.acked && second.selected {
		p.found("I03", "the destination has taken over without the acknowledged records of topic u, which its patterns select")
	}
}

package model

import (
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
)

// PactBounds is what may happen between a source's ledger and a destination's mirror, and how often.
type PactBounds struct {
	Records       int
	Messages      int // commands, answers and notices on their way; each may arrive late, never, or again and again, until the newest pushes out the oldest
	Evidence      int // evidence on its way, likewise
	Releases      int
	Changes       int // of the operator's mind at the destination: ASYNC, SYNC, ASYNC, …
	Elections     int // of the source's leader
	SrcRestarts   int
	DstRestarts   int
	Ticks         int  // steps of the clock by 700 ms: back-off ends, an answer is no longer fresh
	Commands      int  // numbered commands of the destination; nothing is explored beyond. With 0 the link is down.
	LongTicks     int  // steps by 31 s: a claim is unconfirmed, refusals were long enough
	Lag           bool // the leader hears of the ledger as a step of its own
	Whole         bool // releases are of the whole mirror
	Torn          bool // a restart of the destination may come in the middle of a decision
	Restores      int  // the destination comes back with the journal it had at the start, and all of its data
	AfterLease    bool // releases wait for the claim lease, and evidence promises so
	StartsClaimed bool
	Rest          bool // where nothing more is asked, a minute without faults must bring what is wanted
	Witness       *WitnessBounds
}

func (b PactBounds) String() string {
	var p phrases
	p.count(b.Records, "records")
	p.count(b.Messages, "messages in flight")
	p.count(b.Evidence, "evidence in flight")
	p.count(b.Releases, "releases")
	p.count(b.Changes, "changes of mind")
	p.count(b.Elections, "elections")
	p.count(b.SrcRestarts, "source restarts")
	p.count(b.DstRestarts, "destination restarts")
	p.count(b.Restores, "returns of an older journal")
	p.count(b.Ticks, "clock steps")
	p.count(b.LongTicks, "long clock steps")
	p.count(b.Commands, "commands")
	p.when(b.Lag, "the leader's image lags")
	p.when(b.Whole, "releases of the whole mirror")
	p.when(b.AfterLease, "releases after the lease")
	p.when(b.Torn, "decisions are torn")
	p.when(b.Rest, "comes to rest")
	p.when(b.StartsClaimed, "starts with SYNC claimed")
	if b.Witness != nil {
		p = append(p, b.Witness.String())
	}
	return strings.Join(p, ", ")
}

func (b PactBounds) hasTopic() bool { return b.Witness == nil || !b.Witness.NoTopics }

// pact is one state of the control plane: the shipped ledger, the shipped mirror of one topic with one
// partition, the leader between them, and the network.
type pact struct {
	bounds *PactBounds
	forms  *pactForms
	now    int64 // mono ns of both sides

	src    *registration.State
	ledger registration.Ledger
	leader leader
	dst    *mirror.State
	copied copied
	net    []message
	proofs []message // evidence

	witness         witness
	selection       pattern.Selection      // what the destination's fetcher was told
	patterns        []image.MirrorPatterns // what the ledger has published
	ackedAtTakeover int8                   // -1 until the destination takes over

	acked    []promise
	release  core.ReleaseNumber // newest in the ledger
	answered core.ReleaseNumber // newest that an admission echoed
	told     int64              // since when the release is in force
	fresh    byte
	first    []byte // the destination's journal at the start
	used     [pactActions]int8
	commands int
	tear     int8 // of the step under way: the mirror dies with tear-1 events of its next decision on disk
	claimed  bool

	// The machines that the sums name.
	srcNamed       *registration.State
	dstNamed       *mirror.State
	srcSum, dstSum sum

	findings
}

// leader is the source's partition: it waits for its gate's floor, and its image may lag behind the ledger.
type leader struct {
	epoch   core.LeaderEpoch
	records []int8
	hw      int8
	queue   []image.Registrations
	gates   image.Registrations
	gate    gateHeld
}

type gateHeld struct {
	on    bool
	gate  image.Gate
	start core.Offset
	floor core.Offset
}

// copied is the destination's partition and what its fetcher was told.
type copied struct {
	records     []int8
	adopted     core.LeaderEpoch
	mode        mirror.FetchMode
	session     core.MirrorSession
	reporting   bool
	epoch       core.RegistrationEpoch
	incarnation core.Incarnation
}

// message is on the network. Exactly one of the two is set.
type message struct {
	toSource registration.Command
	toMirror mirror.Command
}

// promise is one acknowledged record, and the source's clock when it was acknowledged.
type promise struct {
	at     int8
	record int8
	clock  int64
}

const (
	pactSecond = int64(1e9)
	pactSkewMs = -500_000 // of the source's clock: taking the destination's for it would claim too much (G4)
	pactLease  = 10 * pactSecond
)

var (
	ledgers   = registration.Machine()
	mirrors   = mirror.Machine()
	pactTopic = core.TopicID{1}
	pactKey   = core.MirrorKey{Cluster: "dst", Mirror: "m"}
	pactPart  = core.PartitionID{Topic: pactTopic}
)

func newPact(b *PactBounds, log func(string, ...any)) *pact {
	p := &pact{bounds: b, forms: newPactForms(), now: 1000 * pactSecond, src: ledgers.Init("src"), dst: mirrors.Init("m"), ackedAtTakeover: -1}
	p.leader.epoch, p.copied.adopted = 1, core.NoEpoch
	p.tellMirror(mirror.CreateMirror{Mirror: "m", SourceCluster: "src", Config: map[string]string{"bootstrap.servers": "x:1"}})
	if b.hasTopic() {
		p.tellMirror(mirror.StartTopics{Topics: []mirror.StartTopic{{
			Source: mirror.SourceTopic{ID: pactTopic, Name: "t", Partitions: 1}, Type: mirror.TypeSync, Fresh: p.draw(),
		}}})
	}
	if b.StartsClaimed {
		for range 6 {
			p.fetch()
			p.tellMirror(mirror.Tick{})
			for _, m := range append(append([]message{}, p.net...), p.proofs...) {
				p.deliver(m)
			}
			p.hearAll()
		}
		p.net, p.proofs = nil, nil
	}
	if b.Witness != nil {
		p.startWitness()
	}
	p.first = mirrors.Snapshot(p.dst)
	p.log = log
	return p
}

func (p *pact) draw() core.Incarnation {
	p.fresh++
	return core.Incarnation{p.fresh}
}

func (p *pact) clock() core.Now { return core.Now{Mono: p.now, Wall: p.now / 1e6} }

// sourceClock moves with every acknowledgement, so that evidence is before or after each of them.
func (p *pact) sourceClock() int64 { return p.now/1e6 + pactSkewMs + int64(len(p.acked)) }

func (p *pact) fork() *pact {
	n := *p
	n.log = nil
	return &n
}

// promised reports whether SYNC is shown beside a record that was acknowledged before T, or the destination has taken over.
func (p *pact) promised() bool { return p.claimed }

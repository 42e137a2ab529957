package sim

import (
	"fmt"
	"slices"
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/registration"
)

// scenario is a fixed sequence of faults that random search would take too long to find. The seed decides the timing.
type scenario struct {
	play       func(script)
	east, west bool // which sites are multi-node
	story      bool // it has the clients and checks of a story instead of those of a replication run
}

var scenarios = map[string]scenario{
	"isolated-leader":    {play: script.isolateLeader, east: true},
	"silent-release":     {play: script.releaseNodes, west: true},
	"new-controller":     {play: script.releaseAfterElection, east: true},
	"late-batch":         {play: script.delayVerifiedBatch, east: true, story: true},
	"power-loss":         {play: script.rollBackAfterPowerLoss, east: true},
	"restored-disk":      {play: script.restoreOneDisk, east: true},
	"late-proposal":      {play: script.delayProposal, east: true},
	"deposed-controller": {play: script.deposeController, east: true, story: true},
	"revoked-lease":      {play: script.revokeLeaderEarly, east: true},
	"rolling-restart":    {play: script.restartBothSites, east: true, west: true},
	"lost-push":          {play: script.losePush, east: true},
	"lost-watermark":     {play: script.loseHighWatermark, east: true},
	"restored-source":    {play: script.restoreSource, east: true, story: true},
	"lost-ledger":        {play: script.auditWithoutLeader, east: true},
	"reused-address":     {play: script.reuseAddress, east: true, west: true},
}

func checkScenario(name string) error {
	if _, known := scenarios[name]; !known && name != "" {
		return fmt.Errorf("unknown scenario %q: use one of %s", name, strings.Join(sortedKeys(scenarios), ", "))
	}
	return nil
}

func scenarioOptions(name string, seed uint64) Options {
	s, r := scenarios[name], stream(seed, "options")
	o := Options{
		Scenario: name, Destinations: 1, Brokers: []int{1, 1}, MultiNode: []bool{s.east, s.west}, Drift: []int64{0, 0}, Offset: []int64{0, 0},
		RTT: []int64{logUniform(r, ms, 50*ms)}, Scheduler: r.IntN(3), FetchWindow: pick(r, []int64{1, 32}), SnapshotEvery: 50,
		Lease: 2 * sec, NodeLease: 2 * sec, DialTimeout: 2 * sec, Skew: 100 * ms, PromiseRelease: true,
	}
	for i, multi := range o.MultiNode {
		if multi {
			o.Brokers[i] = 3
		}
	}
	if n := o.Brokers[0]; s.story {
		o.Story = storySteady
	} else {
		o.Topics = []TopicOptions{{Partitions: 1, Replication: int16(n), MinISR: int32(min(n, 2)), Producers: 2}}
	}
	return o
}

// script is the operator of a scenario. It starts once the topic is SYNC.
type script struct {
	*story
	id core.PartitionID
}

// forever is the duration of a fault that the script, or its end, will undo.
const forever = 3600 * sec

func (w *world) playScenario() {
	s, played := script{w.newStory(), core.PartitionID{Topic: topicID(0)}}, false
	if w.options.Story != "" {
		w.story = s.story
	}
	s.Go(func() {
		s.prepare()
		scenarios[w.options.Scenario].play(s)
		if played = true; w.story != nil && !s.done {
			s.conclude()
		}
	})
	for ; !played && w.violation == nil; w.run(w.now + 100*ms) {
		if w.now > settleTime {
			w.found("I65", "the scenario is still waiting for %s; %s", s.waitingFor, w.unsettled())
		}
	}
}

func (s *script) prepare() {
	w := s.world
	if w.story != nil {
		s.setUp()
		s.awaitPhase(mirror.Sync)
		s.id = s.logs[0].partition(0)
		return
	}
	w.createTopic(0, s.id.Topic, w.options.Topics[0])
	w.createMirror(s.west)
	w.watchClaims()
	s.until("RPO 0", func() bool {
		w.wantSync(s.west, s.id.Topic)
		topics := s.west.proc.mirrored()
		return len(topics) > 0 && topics[0].ZeroRPO
	})
	for i, p := range w.load.producers {
		p.acks, p.think, p.timeout = []int16{-1, 1}[i], 100*ms, sec
	}
	s.awaitAck()
}

func (s script) partition() image.Partition {
	p, _ := s.east.proc.newest.Partition(s.id)
	return p
}

func (s script) leader() *machine { return s.east.machines[s.partition().Leader-1] }

func (s script) settle() {
	s.until("the sites to settle", func() bool { return s.world.unsettled() == "" })
}

// awaitAck waits for the next acks=all.
func (s script) awaitAck() {
	t := s.world.oracle.truth(s.id)
	s.waitingFor = "an ack"
	for n := len(t.acks); !slices.ContainsFunc(t.acks[n:], func(a ackTruth) bool { return a.acks == -1 }); {
		s.sleep(10 * ms)
	}
}

func (s script) release() {
	s.until("a controller", func() bool { return s.east.serving() != nil })
	order(s.east.proc.cluster.ToRegistration(), registration.ReleaseMirror{Mirror: mirrorName(s.west)})
}

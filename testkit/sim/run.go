package sim

import (
	"fmt"
	"os"
	"runtime/debug"
	"strconv"
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/core/invariants"
	"lockstep/actors/core/mirror"
)

// Replay is all that a run is a function of, beside the code.
type Replay struct {
	Seed    uint64
	Ticks   int64    `json:",omitempty"` // ms of the phase with faults
	Dropped []string `json:",omitempty"` // faults left out, by kind or by name, and the parts of an operator run

	MultiNode bool   `json:",omitempty"`
	Scenario  string `json:",omitempty"` // implies MultiNode, and decides how long the faults last

	Operator bool   `json:",omitempty"` // an operator run, whose seed also decides the kinds of site
	Risky    bool   `json:",omitempty"` // it prefers the actions that most failures need
	Failure  string `json:",omitempty"` // the kind of failure that it must show
	Timing   uint64 `json:",omitempty"` // another schedule for the same sites and steps
	Steps    []Step `json:",omitzero"`  // what its operator does; nil draws them from the seed

	until     int64   // shrinking gives up on the failure after this instant
	alteredBy *uint64 // the seed from which alteredRun made it
}

// flags are the arguments of `testkit sim` that select the run.
func (r Replay) flags() string {
	switch {
	case r.Scenario != "":
		return fmt.Sprintf("--seed %#x --scenario %s", r.Seed, r.Scenario)
	case r.alteredBy != nil:
		return fmt.Sprintf("--operator --altered --seed %d", *r.alteredBy)
	case r.Risky:
		return fmt.Sprintf("--operator --risky --seed %d", r.Seed)
	case r.Operator:
		return fmt.Sprintf("--operator --seed %d", r.Seed)
	case r.MultiNode:
		return fmt.Sprintf("--seed %#x --ticks %d --multi-node", r.Seed, r.Ticks)
	}
	return fmt.Sprintf("--seed %#x --ticks %d", r.Seed, r.Ticks)
}

func (r Replay) options() Options {
	if r.Scenario != "" {
		return scenarioOptions(r.Scenario, r.Seed)
	}
	if r.Operator {
		o := drawOperatorRun(r.Seed)
		if r.Risky {
			o.takeRisks(r.Seed)
		}
		o.leaveOut(r.Dropped)
		return o
	}
	o := draw(r.Seed)
	if r.MultiNode {
		o.drawNodes(r.Seed)
	}
	return o
}

// Result is what a run came to.
type Result struct {
	Replay
	Options   Options
	Violation *invariants.Violation
	At        int64 // ns when it ended
	Simulated int64 // ns; an operator run can go on after its violation
	Trace     uint64
	Steps     int64
	Counts    Counts
	Coverage  [len(coverageNames)]int
	Faults    map[string]int
	Plan      []planned
	Narrative []string
	Failures  []failure // of an operator run
	Excused   [len(exemptions)]bool
	Played    []playedStep // of an operator run, with the remedies at its end
}

func itoa(n int64) string { return strconv.FormatInt(n, 10) }

// Run plays one seed: faults for Ticks ms, then none, and everything that should work must.
func Run(r Replay, narrate bool) (result Result) {
	w := &world{seed: r.Seed, timing: r.Timing, options: r.options(), sched: stream(r.Seed+r.Timing, "scheduler"), tells: narrate, holds: map[int]bool{}, wanted: r.Failure}
	result = Result{Replay: r, Options: w.options}
	w.oracle = newOracle(w)
	w.net = newNetwork(w)
	w.load = &workload{world: w}
	for i, n := range w.options.Brokers {
		s := newSite(w, i, n)
		s.machines[0].drift, s.machines[0].offset = w.options.Drift[i], w.options.Offset[i]
		if w.options.MultiNode != nil && w.options.MultiNode[i] {
			s.splitIntoNodes()
		}
		w.sites = append(w.sites, s)
		for peer := range i {
			if o := w.options; peer == 0 || r.Operator {
				name := string(s.id) + strings.Repeat("+", peer)
				w.net.links = append(w.net.links, &link{world: w, from: s, random: stream(w.seed, "net/%s", name), rtt: o.RTT[i-1], loss: o.Loss, twice: o.Twice, late: o.Late})
			}
		}
	}
	until := r.Ticks * ms
	if r.Operator {
		w.ops, until = newOperatorRun(w), operatorFaultsEnd
	}
	w.faults = newFaults(w, until, r.Dropped)
	defer func() {
		if p := recover(); p != nil {
			w.found("I55", "panic: %v\n%s", p, debug.Stack())
		}
		result.Violation, result.At, result.Trace, result.Steps = w.violation, w.now, w.trace, w.steps
		result.Counts, result.Faults, result.Plan, result.Narrative = w.oracle.counts, w.faults.done, w.faults.plan, w.narrative
		result.Coverage, result.Simulated, w.tells = w.coverage, w.now, false
		if w.ops != nil {
			result.Played, result.Failures, result.Excused = w.ops.played, w.failures, w.ops.model.excused
			result.judge()
			_ = os.RemoveAll(w.ops.dir) // a leftover file does no harm
		}
		w.endTasks()
	}()
	for _, s := range w.sites {
		s.boot()
	}
	switch {
	case r.Operator:
		w.ops.play(r.Steps, r.until)
		return result
	case r.Scenario != "":
		w.playScenario()
	case w.options.Story != "":
		w.startStory(until)
		w.run(until)
	default:
		w.setUp()
		w.run(until)
	}
	w.heal()
	return result
}

const (
	settleTime = 240 * sec // a mirror that was refused over and over waits up to a minute before it asks again
	settleStep = 2 * sec
)

func (w *world) endFaults() {
	w.say("all faults end")
	w.healed = true
	for _, l := range w.net.links {
		l.loss, l.late, l.twice = 0, 0, 0
	}
	w.endOutages()
}

func (w *world) endOutages() {
	for _, l := range w.net.links {
		l.hole, l.cutUntil, l.natsDown = [2]int64{}, 0, min(l.natsDown, w.now+2*sec)
	}
	if e := w.witness; e != nil {
		e.cutUntil, e.slowUntil, e.flakyUntil, e.downUntil = [2]int64{}, 0, 0, min(e.downUntil, w.now)
	}
	for _, s := range w.sites {
		for _, d := range s.volumes {
			d.slow, d.hung, d.full = 0, false, false
		}
		if s.multiNode() {
			s.etcd.downUntil = min(s.etcd.downUntil, w.now)
		}
		s.boot()
		s.reconnect()
		for _, m := range s.machines {
			for _, b := range m.proc.boxes {
				b.slow, b.stuck = 0, 0
			}
		}
	}
}

// heal ends all faults and demands that everything comes to its end (I65).
func (w *world) heal() {
	if w.violation != nil {
		return
	}
	w.endFaults()
	if w.story != nil {
		w.story.finish()
		return
	}
	for _, d := range w.sites[1:] {
		w.unhold(d)
	}
	if w.sites[0].gone { // whatever was promised is shown by opening every copy
		for _, d := range w.sites[1:] {
			w.after(0, func() { w.open(d, false, mirror.VerbStop) })
		}
	}
	end := w.now + settleTime
	why := "-"
	for w.violation == nil {
		w.run(w.now + settleStep)
		if w.violation != nil {
			return
		}
		if why = w.unsettled(); why == "" {
			break
		}
		if w.now >= end {
			w.found("I65", "%d s after all faults ended: %s", settleTime/sec, why)
			return
		}
	}
	w.drain()
}

// unsettled says what is not yet as it should be, "" if everything is.
func (w *world) unsettled() string {
	for _, s := range w.sites {
		if s.gone {
			continue
		}
		p := s.serving()
		if p == nil {
			return fmt.Sprintf("%s does not serve", s.id)
		}
		if w.faults.running(p) < len(p.brokers) {
			return fmt.Sprintf("%s has a broker that does not start", s.id)
		}
		for _, id := range sortedTopics(p.newest.Topics) {
			t := p.newest.Topics[id]
			for i, part := range t.Partitions {
				if len(part.Adding)+len(part.Removing) > 0 || len(part.ISR) != len(part.Replicas) || part.Leader == core.NoReplica {
					return fmt.Sprintf("%s: ISR of %s/%d is %v of %v", s.id, id, i, part.ISR, part.Replicas)
				}
			}
		}
		for _, name := range sortedKeys(p.mirrors) {
			for _, t := range describe(p.mirrors[name], p).Topics {
				want := mirror.Sync
				if t.Phase == mirror.Stopped {
					continue
				}
				if t.Desired != mirror.TypeSync {
					want = mirror.Async
				}
				if source := w.sites[0].serving(); source != nil {
					if _, there := source.newest.Topic(t.Topic); !there || source.newest.Sync[t.Topic].Fence.Moved {
						continue
					}
				}
				if t.Phase != want || want == mirror.Sync && (t.Partial || t.Unconfirmed) {
					return fmt.Sprintf("%s: topic %s is %s (%s)", s.id, t.Topic, t.State, t.ErrorMessage)
				}
			}
		}
	}
	return ""
}

// drain lets producers finish what they have and consumers see it, then compares everything.
func (w *world) drain() {
	w.load.stopped = true
	end := w.now + 180*sec
	for w.violation == nil {
		w.run(w.now + settleStep)
		left := w.waiting()
		if left == "" {
			break
		}
		if w.now > end {
			w.found("I65", "three minutes after all faults ended %s", left)
		}
	}
	if w.violation != nil {
		return
	}
	w.oracle.claims()
	for _, s := range w.sites {
		if s.gone {
			continue
		}
		w.oracle.checkSite(s, "the end of the run")
		s.checkReplays()
	}
	w.oracle.orphans()
	w.oracle.audit()
	for _, leader := range w.oracle.leaders() {
		w.oracle.weaklyCounted(leader)
		w.oracle.duplicates(leader)
	}
}

// waiting says who has not got what is theirs, "" if everybody has.
func (w *world) waiting() string {
	for _, p := range w.load.producers {
		if len(p.inFlight) > 0 && !p.target.gone {
			return fmt.Sprintf("producer %d still waits for an answer of %s", p.index, p.target.id)
		}
	}
	for _, s := range w.sites {
		if s.gone {
			continue
		}
		if left := w.oracle.unseen(s); left != "" {
			return left
		}
	}
	return ""
}

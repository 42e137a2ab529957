package sim

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
)

//go:embed testdata/fixed_failures.json
var fixedFailuresFile []byte

// fixedFailure is a run that once failed.
type fixedFailure struct {
	Sees   string // what a user saw
	Replay Replay
}

var fixedFailures = sync.OnceValue(func() (list []fixedFailure) {
	if err := json.Unmarshal(fixedFailuresFile, &list); err != nil {
		panic(fmt.Sprintf("testdata/fixed_failures.json: %v", err))
	}
	return list
})

// Short replays play quickly, and one change matters more in them.
const minAlteredSteps, maxAlteredSteps = 2, 16

// alteredRun changes a few steps of a run that once failed. A fix often misses a similar case, and
// such cases are rare among random steps.
func alteredRun(seed uint64) Replay {
	random := stream(seed, "altered")
	short := slices.DeleteFunc(slices.Clone(fixedFailures()), func(f fixedFailure) bool {
		return len(f.Replay.Steps) < minAlteredSteps || len(f.Replay.Steps) > maxAlteredSteps
	})
	draw := func() Replay { return pick(random, short).Replay }
	r := draw()
	r.Failure, r.Timing, r.Steps, r.alteredBy = "", uint64(random.IntN(1000)), slices.Clone(r.Steps), &seed
	// Shrinking has left most replays with one broker per site, no faults and no applications.
	if other := (Replay{Seed: random.Uint64() >> 20, Operator: true, Risky: true}); chance(random, 0.5) {
		if options := other.options(); !slices.ContainsFunc(r.Steps, func(s Step) bool { return !options.allows(s) }) {
			r.Seed, r.Risky, r.Dropped = other.Seed, other.Risky, nil
		}
	}
	options := r.options()
	borrow := func() []Step {
		for {
			steps := slices.DeleteFunc(slices.Clone(draw().Steps), func(s Step) bool { return !options.allows(s) })
			if len(steps) > 0 {
				return steps
			}
		}
	}
	for range 1 + random.IntN(3) {
		if chance(random, 0.4) {
			// The last steps are usually those that the fix was about.
			i := max(random.IntN(len(r.Steps)), random.IntN(len(r.Steps)))
			r.Steps[i] = similarStep(random, options.Operator.repertoire(), r.Steps[i])
		} else {
			r.Steps = alterSteps(random, r.Steps, borrow())
		}
	}
	if drill := (Step{Action: "lose-site", Site: random.IntN(2), Variant: "kill", Drill: true}); options.allows(drill) && chance(random, 0.3) {
		r.Steps = append(r.Steps, drill) // it checks a "ready" that the last steps have left
	}
	return r
}

// alterSteps makes one change, which may use the steps of another run.
func alterSteps(random *rand.Rand, steps, other []Step) []Step {
	i, j := random.IntN(len(steps)), random.IntN(len(steps))
	switch random.IntN(7) {
	case 0, 1:
		return slices.Insert(steps, i, pick(random, other))
	case 2:
		steps[i] = pick(random, other)
	case 3:
		return append(steps, other[max(len(other)-1-random.IntN(4), 0):]...)
	case 4:
		return slices.Insert(steps, j+1, steps[i])
	case 5:
		steps[i], steps[j] = steps[j], steps[i]
	default:
		steps[i].PauseMs = pick(random, stepPauses)
	}
	return steps
}

// similarActions take the same arguments, and often need the same guard.
var similarActions = [][]string{
	{"switchover", "failover", "force-failover", "stop", "failback", "failback-cut-short", "duel"},
	{"create-topic", "grow-topic", "delete-topic", "recreate-topic"},
	{"password", "permission", "quota", "group-setting"},
	{"kill-site", "lose-site", "pause-site", "break-site", "restart", "restore-site", "wipe-site"},
}

// similarStep keeps the arguments of a step, and gives it a similar action or another variant.
func similarStep(random *rand.Rand, repertoire []action, s Step) Step {
	if s.Site > 1 {
		repertoire = actions // the third site has no witness
	}
	names := []string{s.Action}
	if i := slices.IndexFunc(similarActions, func(group []string) bool { return slices.Contains(group, s.Action) }); i >= 0 {
		names = similarActions[i]
	}
	a := pick(random, slices.DeleteFunc(slices.Clone(repertoire), func(a action) bool { return !slices.Contains(names, a.name) }))
	if s.Action, s.Variant = a.name, ""; len(a.variants) > 0 {
		s.Variant = pick(random, a.variants)
	}
	s.Drill = s.Drill && slices.Contains(singleFaults, a.name)
	return s
}

// allows reports whether a run has the sites and the action that a step names.
func (o Options) allows(s Step) bool {
	return min(s.Site, s.Peer) >= 0 && max(s.Site, s.Peer) < len(o.Brokers) &&
		slices.ContainsFunc(o.Operator.repertoire(), func(a action) bool { return a.name == s.Action })
}

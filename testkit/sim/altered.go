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
		r.Steps = alterSteps(random, r.Steps, borrow())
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

// allows reports whether a run has the sites and the action that a step names.
func (o Options) allows(s Step) bool {
	return min(s.Site, s.Peer) >= 0 && max(s.Site, s.Peer) < len(o.Brokers) &&
		slices.ContainsFunc(o.Operator.repertoire(), func(a action) bool { return a.name == s.Action })
}

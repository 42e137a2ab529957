package sim

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
)

// shrinkRuns bounds how often a failing run is tried again.
const shrinkRuns = 150

// shrink leaves out what a violation does not need: kinds of faults first, then single ones, then time. What
// is left violates the same invariant.
func shrink(failed Result) Result {
	if failed.Scenario != "" {
		return failed
	}
	runs := 0
	best := failed
	if failed.Operator {
		best.Replay.Steps, best.Failure = drawnSteps(failed.Played, failed.At), failed.Violation.ID
	}
	try := func(r Replay) bool {
		if runs >= shrinkRuns {
			return false
		}
		runs++
		r.until = best.At + 3*sec
		again := play(r)
		again.until = 0
		if again.Violation == nil || again.Violation.ID != failed.Violation.ID {
			return false
		}
		best = again
		return true
	}
	without := func(name string) Replay {
		r := best.Replay
		r.Dropped = append(slices.Clone(r.Dropped), name)
		return r
	}
	for _, kind := range Kinds {
		if slices.ContainsFunc(best.Plan, func(p planned) bool { return p.Kind == kind }) {
			try(without(kind))
		}
	}
	if failed.Operator {
		for _, some := range [][]string{{"third-site", "nodes"}, slices.Concat(parts, failed.Options.Operator.Apps)} { // the dearest first
			for _, part := range some {
				if smaller := without(part); !reflect.DeepEqual(smaller.options(), best.Replay.options()) {
					try(smaller)
				}
			}
			shrinkSteps(&best, try)
		}
		return best
	}
	shorten := func() {
		for _, part := range []int64{2, 4} {
			r := best.Replay
			if r.Ticks = best.At / ms; r.Ticks < best.Replay.Ticks {
				try(r)
			}
			r = best.Replay
			r.Ticks -= r.Ticks / part
			try(r)
		}
	}
	shorten()
	for _, p := range slices.Backward(best.Plan) {
		if p.At <= best.At {
			try(without(p.Name))
		}
	}
	shorten()
	return best
}

// explain prints a failing run and writes the file that replays it.
func explain(out io.Writer, r Result, whole bool) error {
	fmt.Fprintf(out, "%s: %s\n", r.flags(), r.Violation)
	fmt.Fprintf(out, "  %s\n", r.Options)
	var lines []string
	if r.Operator && !whole {
		lines = transcript(r)
	} else if lines = Run(r.Replay, true).Narrative; len(lines) > 60 && !whole {
		n := len(lines)
		fmt.Fprintf(out, "  … %d lines before\n", n-60)
		lines = lines[n-60:]
	}
	for _, line := range lines {
		fmt.Fprintln(out, line)
	}
	name := fmt.Sprintf("sim-%x.json", r.Seed)
	if r.Operator { // one seed can fail in several ways
		r.Replay.Steps, r.Failure = drawnSteps(r.Played, r.At), r.Violation.ID
		name = fmt.Sprintf("sim-%x-%04x.json", r.Seed, uint16(hashName(r.Violation.ID)))
	}
	data, err := json.MarshalIndent(r.Replay, "", "  ")
	if err != nil {
		return err
	}
	if err := os.WriteFile(name, append(data, '\n'), 0o644); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	fmt.Fprintf(out, "replay with: go run ./testkit sim --replay %s\n", name)
	return nil
}

func readReplay(name string) (r Replay, err error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return r, err
	}
	if err := json.Unmarshal(data, &r); err != nil {
		return r, fmt.Errorf("%s is no replay file: %w", name, err)
	}
	return r, nil
}

// play is Run without a narrative.
func play(r Replay) Result { return Run(r, false) }

package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/debug"
	"time"
)

// Command is `testkit sim`.
type Command struct {
	One      oneCommand      `cmd:"" default:"withargs" help:"Run one seed or a replay file."`
	Smoke    smokeCommand    `cmd:"" help:"Run the fixed seeds and the scenarios (about a minute of CPU)."`
	Operator operatorCommand `cmd:"" help:"Run operator seeds derived from the current commit, and print the failure rate and which checks were in force."`
	Night    nightCommand    `cmd:"" help:"Run random seeds on all cores and print a summary."`
}

type oneCommand struct {
	Seed      string `help:"Seed, decimal or 0x… By default a random seed is picked and printed."`
	Ticks     int64  `default:"60000" help:"Simulated ms with faults; healing comes after."`
	MultiNode bool   `help:"Make one or more of the sites multi-node."`
	Operator  bool   `help:"Play a random sequence of operator actions. The seed decides its length and the kinds of site."`
	Risky     bool   `help:"With --operator, play the seed as sim operator --risky does."`
	Altered   bool   `help:"With --operator, play the seed as sim operator --altered does."`
	Failure   string `placeholder:"KIND" help:"With --operator, look for this kind of failure instead of the first."`
	Scenario  string `help:"Play this scripted scenario instead of random faults."`
	Replay    string `help:"Play this file instead." type:"existingfile"`
	Shrink    bool   `help:"With --replay, shrink its failure further."`
	Whole     bool   `help:"Print the full trace of a violation instead of its last 60 lines."`
	Quiet     bool   `help:"Do not print the trace of a passing run."`
	Off       string `help:"Switch this rule off first, as in requireMirrorTerm. Only in a build with -tags mutants."`
}

type smokeCommand struct {
	Off      string        `help:"Disable this rule and search for a failing seed. Requires a build with -tags mutants."`
	Scenario string        `help:"Play only this scenario, with many seeds."`
	Seeds    int           `default:"0" help:"Number of seeds; 0 runs the fixed seeds, or 2000 with --off."`
	For      time.Duration `default:"5m" help:"With --off: time limit for the search."`
}

type nightCommand struct {
	Minutes int    `default:"60" help:"Duration in wall-clock minutes."`
	Ticks   int64  `default:"60000" help:"Simulated ms with faults, per seed."`
	Mode    string `default:"both" enum:"both,single-process,multi-node" help:"Kinds of site: ${enum}."`
	Workers int    `default:"0" help:"Parallel runs; 0 for one per core."`
	From    uint64 `help:"Base seed printed by an earlier run. Random by default."`
}

var errViolated = errors.New("an invariant does not hold")

// tune trades memory for time: a run keeps little, and throws away much.
func tune() {
	debug.SetGCPercent(800)
	runtime.MemProfileRate = 0
}

// Run plays one seed and tells what happened.
func (c *oneCommand) Run() error {
	tune()
	if again, err := withRuleOff(c.Off); again || err != nil {
		return err
	}
	r := Replay{Ticks: c.Ticks, MultiNode: c.MultiNode, Scenario: c.Scenario, Operator: c.Operator, Risky: c.Risky, Failure: c.Failure}
	switch {
	case c.Replay != "":
		var err error
		if r, err = readReplay(c.Replay); err != nil {
			return err
		}
	case c.Seed == "":
		r.Seed = rand.Uint64()
	default:
		if _, err := fmt.Sscan(c.Seed, &r.Seed); err != nil {
			return fmt.Errorf("--seed=%q is not a number", c.Seed)
		}
	}
	if (c.Failure != "" || c.Risky || c.Altered) && !c.Operator {
		return errors.New("--failure, --risky and --altered need --operator")
	}
	if c.Altered {
		if c.Risky || c.Replay != "" {
			return errors.New("--altered picks its own replay: leave out --risky and --replay")
		}
		r = alteredRun(r.Seed)
		r.Failure = c.Failure
	}
	if c.Operator && (c.MultiNode || c.Scenario != "") {
		return errors.New("--operator draws its own sites and actions: leave out --multi-node and --scenario")
	}
	if err := checkScenario(r.Scenario); err != nil {
		return err
	}
	fmt.Printf("seed %#x, %d ticks, %s %s/%s\n", r.Seed, r.Ticks, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	result := reproduce(r)
	fmt.Printf("%s\n", result.Options)
	if result.Violation != nil {
		if c.Replay == "" || c.Shrink {
			result = shrink(result)
		}
		if err := explain(os.Stdout, result, c.Whole); err != nil {
			return err
		}
		return errViolated
	}
	if !c.Quiet {
		for _, line := range Run(r, true).Narrative {
			fmt.Println(line)
		}
	}
	for _, f := range result.Failures {
		fmt.Printf("another failure than the replay's, at %.2fs: %s\n", float64(f.at)/1e9, &f.Violation)
	}
	if len(result.Failures) > 0 {
		return errViolated
	}
	fmt.Printf("no violation in %s simulated, %d acked batches, trace %016x\n", time.Duration(result.At), result.Counts.Acked, result.Trace)
	return nil
}

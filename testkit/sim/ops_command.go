package sim

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

type operatorCommand struct {
	Runs    int           `default:"1000" help:"Number of seeds."`
	From    uint64        `help:"First seed. By default it is derived from the hash of the current commit."`
	For     time.Duration `default:"24h" help:"Stop after this long."`
	Off     string        `help:"Disable this rule. Requires a build with -tags mutants."`
	Shrink  bool          `help:"Shrink the run that is shown for each kind of failure."`
	Witness bool          `help:"Play only seeds that have a witness, which are the even ones."`
	Risky   bool          `help:"Prefer restores, wipes and moves, which most faults need. The failure rate then says nothing about ordinary use."`
	Altered bool          `help:"Play the stored runs that once failed, each with a few changed steps. This finds the most faults per run."`
	Workers int           `default:"0" help:"Parallel runs; 0 for one per core."`
}

// Run plays consecutive seeds.
func (c *operatorCommand) Run() error {
	tune()
	if again, err := withRuleOff(c.Off); again || err != nil {
		return err
	}
	if c.Altered && (c.Risky || c.Witness) {
		return errors.New("--altered picks its own runs: leave out --risky and --witness")
	}
	if c.From == 0 {
		commit, err := exec.Command("git", "rev-parse", "HEAD").Output()
		if err != nil {
			return fmt.Errorf("read the current commit: %w; run this in a checkout, or pass --from", err)
		}
		c.From = splitmix(hashName(strings.TrimSpace(string(commit)))) >> 20
		fmt.Printf("commit %.8s: --from %d\n", commit, c.From)
	}
	t := newTally(c.For)
	t.most, t.tell = c.Runs, true
	stop := t.showProgress(15 * time.Second)
	t.play(workers(c.Workers), func(i int) (Replay, bool) {
		if c.Altered {
			return alteredRun(c.seed(i)), i < c.Runs
		}
		return Replay{Seed: c.seed(i), Operator: true, Risky: c.Risky}, i < c.Runs
	})
	stop()
	fmt.Println(t.line())
	for _, kind := range sortedKeys(t.operators.kinds) {
		first := t.operators.kinds[kind].first
		first.Failure = kind
		if first.judge(); c.Shrink {
			first = shrink(first)
		}
		if err := explain(os.Stdout, first, false); err != nil {
			return err
		}
	}
	if t.operators.print(os.Stdout); len(t.violations) > 0 {
		return errViolated
	}
	return t.verdict()
}

func (c *operatorCommand) seed(i int) uint64 {
	if c.Witness {
		return ((c.From+witnessShare-1)/witnessShare + uint64(i)) * witnessShare
	}
	return c.From + uint64(i)
}

// operatorTally counts runs: those that failed, and those in which each check and each exemption applied.
type operatorTally struct {
	runs, failed   int
	steps, records []int
	checked        [len(coverageNames)]int
	excused        [len(exemptions)]int
	kinds          map[string]*kindTally
}

type kindTally struct {
	runs  int
	first Result // the run that showed it soonest
	at    int64
}

func (t *operatorTally) add(r Result) {
	if !r.Operator {
		return
	}
	t.runs, t.failed = t.runs+1, t.failed+min(len(r.Failures), 1)
	t.steps, t.records = append(t.steps, len(drawnSteps(r.Played, operatorDeadline))), append(t.records, r.Counts.Acked)
	for i, n := range r.Coverage {
		t.checked[i] += min(n, 1)
	}
	for i, used := range r.Excused {
		if used {
			t.excused[i]++
		}
	}
	if t.kinds == nil {
		t.kinds = map[string]*kindTally{}
	}
	for _, f := range r.Failures {
		k := cmp.Or(t.kinds[f.ID], &kindTally{first: r, at: f.at})
		if t.kinds[f.ID], k.runs = k, k.runs+1; f.at < k.at {
			k.first, k.at = r, f.at
		}
	}
}

func (t *operatorTally) print(out io.Writer) {
	if t.runs == 0 {
		return
	}
	var b strings.Builder
	row := func(n int, text string) {
		fmt.Fprintf(&b, "%6d %5.1f%%  %s\n", n, 100*float64(n)/float64(t.runs), text)
	}
	median := func(list []int) int { return slices.Sorted(slices.Values(list))[len(list)/2] }
	b.WriteString("\nRuns in which a check was in force\n")
	for i, n := range t.checked {
		if n > 0 || feature(i) >= coverWitness {
			row(n, coverageNames[i])
		}
	}
	b.WriteString("\nRuns that used an exemption\n")
	for i, n := range t.excused {
		row(n, exemptions[i].name)
	}
	b.WriteString("\nRuns that failed, by kind\n")
	for _, kind := range sortedKeys(t.kinds) {
		row(t.kinds[kind].runs, fmt.Sprintf("%s (%s)", kind, t.kinds[kind].first.flags()))
	}
	fmt.Fprintf(&b, "\n%d operator runs; the median has %d steps and %d acknowledged records\n", t.runs, median(t.steps), median(t.records))
	row(t.failed, "failed")
	_, _ = io.WriteString(out, b.String())
}

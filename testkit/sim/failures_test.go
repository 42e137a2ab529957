package sim

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"lockstep/testkit/testenv"
)

// These faults need so many steps that no smaller test shows them.
func TestFixedFailuresStayFixed(t *testing.T) {
	testenv.Long(t)
	tune()
	for _, f := range fixedFailures() {
		t.Run(f.Replay.Failure, func(t *testing.T) {
			t.Parallel()
			if result := play(f.Replay); len(result.Failures) > 0 {
				t.Errorf("%s\n%s", f.Sees, strings.Join(transcript(result), "\n"))
			}
		})
	}
}

func TestAlteredRunsAreValidRepeatableAndMostlyNew(t *testing.T) {
	const runs = 200
	unchanged := 0
	for seed := range uint64(runs) {
		r := alteredRun(seed)
		if !reflect.DeepEqual(r, alteredRun(seed)) {
			t.Errorf("seed %d gives two different runs", seed)
		}
		options := r.options()
		if i := slices.IndexFunc(r.Steps, func(s Step) bool { return !options.allows(s) }); i >= 0 {
			t.Errorf("seed %d cannot play its step %+v", seed, r.Steps[i])
		}
		if slices.ContainsFunc(fixedFailures(), func(f fixedFailure) bool { return slices.Equal(f.Replay.Steps, r.Steps) }) {
			unchanged++
		}
	}
	if unchanged > runs/10 {
		t.Errorf("%d of %d runs have the steps of a stored one", unchanged, runs)
	}
}

func TestEveryExemptionQuotesTheGuarantees(t *testing.T) {
	page, err := os.ReadFile("../../docs/guarantees.md")
	testenv.Must(t, err)
	text := strings.Join(strings.Fields(string(page)), " ")
	for _, e := range exemptions {
		if e.sentence == "" || !strings.Contains(text, e.sentence) {
			t.Errorf("the exemption %q quotes %q, which docs/guarantees.md does not say", e.name, e.sentence)
		}
	}
}

func BenchmarkOperatorRuns(b *testing.B) {
	tune()
	for seed := uint64(1); b.Loop(); seed++ {
		play(Replay{Seed: seed, Operator: true})
	}
}

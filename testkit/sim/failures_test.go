package sim

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"lockstep/testkit/testenv"
)

// A fix must remove its failure from the list, or the list would hide its return.
func TestOpenFailuresStillFail(t *testing.T) {
	testenv.Long(t)
	for _, f := range openFailures {
		t.Run(f.Replay.Failure, func(t *testing.T) {
			t.Parallel()
			if reproduce(f.Replay).Violation == nil || f.Sees == "" {
				t.Errorf("the replay passes: %q. Remove it from open_failures.json if that is fixed. "+
					"If only the timing has changed, remove it too, and get a new replay from `testkit sim operator --shrink`", f.Sees)
			}
		})
	}
}

// These faults need so many steps that no smaller test shows them.
func TestFixedFailuresStayFixed(t *testing.T) {
	testenv.Long(t)
	file, err := os.ReadFile("testdata/fixed_failures.json")
	testenv.Must(t, err)
	var fixed []openFailure
	testenv.Must(t, json.Unmarshal(file, &fixed))
	for _, f := range fixed {
		t.Run(f.Replay.Failure, func(t *testing.T) {
			t.Parallel()
			if result := play(f.Replay); len(result.Failures) > 0 {
				t.Errorf("%s\n%s", f.Sees, strings.Join(transcript(result), "\n"))
			}
		})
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

func TestOnlyAnUnlistedFailureFailsARun(t *testing.T) {
	listed := openFailures
	t.Cleanup(func() { openFailures = listed })
	openFailures = []openFailure{{Replay: Replay{Failure: "a listed kind"}}}
	var w world
	w.fail("a listed kind", "listed")
	r := Result{Failures: w.failures}
	if r.judge(); r.Violation != nil {
		t.Errorf("an open failure gives %s", r.Violation)
	}
	w.fail("a new kind", "not listed")
	r.Failures = w.failures
	if r.judge(); r.Violation == nil || r.Violation.ID != "a new kind" {
		t.Errorf("a failure that is not listed gives %v", r.Violation)
	}
}

func BenchmarkOperatorRuns(b *testing.B) {
	tune()
	for seed := uint64(1); b.Loop(); seed++ {
		play(Replay{Seed: seed, Operator: true})
	}
}

package sim

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"lockstep/testkit/testenv"
)

// These faults need so many steps that no smaller test shows them.
func TestFixedFailuresStayFixed(t *testing.T) {
	testenv.Long(t)
	file, err := os.ReadFile("testdata/fixed_failures.json")
	testenv.Must(t, err)
	var fixed []struct {
		Sees   string // what a user saw
		Replay Replay
	}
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

func BenchmarkOperatorRuns(b *testing.B) {
	tune()
	for seed := uint64(1); b.Loop(); seed++ {
		play(Replay{Seed: seed, Operator: true})
	}
}

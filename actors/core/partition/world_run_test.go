package partition

import (
	"strings"
	"testing"

	"lockstep/testkit/testenv"
)

// A thousand short lives of a mirrored partition, with elections, crashes and lost, doubled and late
// messages, never lose an acknowledged record. This is the test that finds R2 to R5 switched off.
func TestNoScheduleLosesAnAcknowledgedRecord(t *testing.T) {
	acks := 0
	var seeds []int64
	for seed := int64(1); seed <= testenv.QuickOr[int64](250, 900); seed++ {
		seeds = append(seeds, seed)
	}
	// The rare schedule in which a caught-up replica below the floor asks to join (R5, F06) is among these.
	for seed := int64(20100); seed <= 20150; seed++ {
		seeds = append(seeds, seed)
	}
	for _, seed := range seeds {
		w := newWorld(seed)
		for i := 0; i < 260 && w.violation == nil; i++ {
			w.step()
		}
		if w.violation != nil {
			t.Fatalf("seed %d: %s\n%s", seed, w.violation, strings.Join(replayed(seed), "\n"))
		}
		acks += len(w.acked)
	}
	if acks < testenv.QuickOr(100, 500) {
		t.Fatalf("the worlds acknowledged only %d records: they prove nothing", acks)
	}
}

func replayed(seed int64) []string {
	w := newWorld(seed)
	w.tracing = true
	for i := 0; i < 260 && w.violation == nil; i++ {
		w.step()
	}
	return w.trace
}

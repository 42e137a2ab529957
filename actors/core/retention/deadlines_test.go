package retention

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"lockstep/actors/core"
)

// A log that is checked only when its deadlines say so gives the same results as one that is checked all the time.
func TestNothingChangesBeforeADeadline(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		age := func() int64 { return []int64{0, random.Int64N(100), Never}[random.IntN(3)] }
		rules, lag := Rules{Ms: age(), Bytes: -1, SegmentMs: 20, SegmentBytes: 3}, Lag{LeastMs: age(), MostMs: age(), Ratio: 0.5}
		var log Log
		for at := range core.Offset(8) {
			log.Add(Batch{Base: at, Last: at, MaxTimestamp: max(random.Int64N(100)-20, -1), Bytes: 1}, rules)
		}
		var idle Idle
		after := 32 + random.Int64N(50)
		idle.Note(0, after, 3)
		for name, check := range map[string]func(now int64) (result string, wait int64){
			"retention": func(now int64) (string, int64) {
				return fmt.Sprint(log.Expired(rules, now, 8)), log.UntilExpired(rules, now)
			},
			"compaction": func(now int64) (string, int64) {
				return fmt.Sprint(log.Dirty(2, lag, now, 8)), log.UntilDirty(2, lag, now)
			},
			"producers": func(now int64) (string, int64) {
				idle.Note(now, after, 8)
				return fmt.Sprint(idle.Before(now, after)), idle.Until(now, after, 8)
			},
		} {
			last, left := check(0)
			for now := int64(1); now < 200; now++ {
				result, wait := check(now)
				if left--; left <= 0 {
					last, left = result, wait
				} else if result != last {
					t.Fatalf("seed %d: %s changes from %s to %s at %d, %d before its deadline", seed, name, last, result, now, left)
				}
			}
		}
	}
}

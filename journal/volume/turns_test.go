package volume

import (
	"runtime"
	"testing"
	"time"

	"lockstep/journal"
	"lockstep/journal/journaltest"
	"lockstep/testkit/testenv"
)

// holdAll takes every turn until the test ends, like volumes whose disks hang.
func holdAll(t *testing.T, held turns) {
	t.Helper()
	for range cap(held) {
		held <- struct{}{}
		t.Cleanup(held.end)
	}
}

func TestOnlyAnUrgentSnapshotIsIndexedWithoutATurn(t *testing.T) {
	urgencies := map[string]func(*testing.T, *Volume){
		"replay": func(t *testing.T, v *Volume) {
			if n := replayed(t, v, func(uint64) {}); n != 10 {
				t.Errorf("replayed up to %d, want 10", n)
			}
		},
		"close": func(t *testing.T, v *Volume) { testenv.Must(t, v.Close()) },
		"backlog": func(t *testing.T, v *Volume) {
			for n := uint64(11); n < 2*behindMax; n += 1000 {
				appendCount(t, v, n, n+999)
			}
		},
	}
	holdAll(t, snapshotTurns)
	for name, urgency := range urgencies {
		t.Run(name, func(t *testing.T) {
			v := (&dir{t.TempDir(), 1 << 20}).Open(t)
			appendCount(t, v, 1, 10)
			testenv.Must(t, v.behind.drain())
			before, _ := v.index.Covered()
			journaltest.Settle(t, func(done journal.Done) { v.Snapshot(countStream, count(10), done) })
			// Only an indexer that waits for a turn pauses again and again without new groups.
			for pauses := 0; pauses < 10; runtime.Gosched() {
				select {
				case v.behind.hurry <- struct{}{}:
					pauses++
				default:
				}
				if covered, _ := v.index.Covered(); covered != before {
					t.Fatal("the snapshot was indexed without a turn")
				}
			}
			urgency(t, v)
			if covered, _ := v.index.Covered(); covered == before {
				t.Error("the snapshot still waits for a turn")
			}
		})
	}
}

func TestCleaningWaitsOneIntervalForATurn(t *testing.T) {
	v, _, o := faulty(t)
	o.Retention = time.Hour
	v = reopenWith(t, v, o)
	cleansAfter := func(elapsed time.Duration) bool {
		last := time.Now().Add(-elapsed)
		testenv.Must(t, v.cleanIfDue(&last))
		return time.Since(last) < elapsed
	}
	holdAll(t, cleaningTurns)
	if cleansAfter(90 * time.Minute) {
		t.Error("a pass that was due started without a turn")
	}
	if !cleansAfter(2 * time.Hour) {
		t.Error("an overdue pass still waits for a turn")
	}
}

package node

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/shell"
)

func TestSnapshotRequestsDuringARoundAddOneMoreRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const replicas = snapshotsPerStep + 5
		var pacer snapshotPacer
		var taken atomic.Int32
		clock := shell.NewManualClock(core.Now{Mono: 1})
		for range 3 {
			pacer.request(&shell.System{Clock: clock}, func() time.Duration { return snapshotStep }, func() []*Replica { return make([]*Replica, replicas) }, func(*Replica) { taken.Add(1) })
		}
		for step, want := range []int32{snapshotsPerStep, replicas, replicas + snapshotsPerStep, 2 * replicas, 2 * replicas} {
			if got := taken.Load(); got != want {
				t.Fatalf("step %d: %d snapshots, want %d", step, got, want)
			}
			clock.Advance(snapshotStep)
			synctest.Wait()
		}
	})
}

package node

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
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

func TestSnapshotsYieldWhileManyPartitionsWake(t *testing.T) {
	var n Node
	n.feed.image.Store(image.Empty())
	for _, step := range []struct {
		wakes int32
		want  time.Duration
	}{{1, snapshotStep}, {manyWakes, yieldingStep}, {0, snapshotStep}} {
		if n.snapshots.wakes.Add(step.wakes); n.snapshotPause() != step.want {
			t.Errorf("the pause after %d wakes is not %s", step.wakes, step.want)
		}
	}
}

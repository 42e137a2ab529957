package main

import (
	"testing"
	"time"
)

func TestHeadroomFollowsTheAllocationRate(t *testing.T) {
	const live = 1536 << 20
	now, allocated := time.Now(), uint64(0)
	pacer := heapPacer{sampled: now}
	for _, step := range []struct {
		name        string
		mibASecond  uint64
		length      time.Duration
		wantPercent uint64
	}{
		{"idle", 5, time.Minute, 40},
		{"the first moment of a failover", 300, heapSample, 100},
		{"a pause in it", 0, 5 * time.Second, 100},
		{"idle again", 5, 15 * time.Second, 40},
	} {
		var room headroom
		for range step.length / heapSample {
			now, allocated = now.Add(heapSample), allocated+step.mibASecond<<20/uint64(time.Second/heapSample)
			room = pacer.choose(now, live, allocated)
		}
		if got := room.gcPercent(live); got != step.wantPercent {
			t.Errorf("%s: the headroom is %d %%, want %d", step.name, got, step.wantPercent)
		}
	}
	if small, huge := idleHeadroom.gcPercent(100<<20), busyHeadroom.gcPercent(10<<30); small != 100 || huge != 40 {
		t.Errorf("GOGC is %d for a small idle heap and %d for a huge busy one, want 100 and 40", small, huge)
	}
}

func TestOnlyAnIdleHeapThatHasGrownIsCollected(t *testing.T) {
	for name, c := range map[string]struct {
		room             headroom
		liveMiB, heldMiB uint64
		want             bool
	}{
		"during a failover": {busyHeadroom, 1700, 3500, false},
		"after a failover":  {idleHeadroom, 1700, 3400, true},
		"after a scrape":    {idleHeadroom, 1700, 1850, false},
		"idle for long":     {idleHeadroom, 1700, 2400, true},
		"a small heap":      {idleHeadroom, 150, 900, false},
	} {
		if got := c.room.needsCollection(c.liveMiB<<20, c.heldMiB<<20); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

package main

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	heapHeadroom = 1 << 30
	minGCPercent = 40
)

// gcPercent lets a small heap double, as Go does by default. A large one is mostly idle partitions, which make no
// garbage and so need no headroom of their own size.
func gcPercent(liveBytes uint64) int {
	return int(max(100*heapHeadroom/max(liveBytes, heapHeadroom), minGCPercent))
}

// limitHeapGrowth applies gcPercent until ctx ends, unless the operator has set GOGC.
func limitHeapGrowth(ctx context.Context) {
	live, current := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}, gcPercent(0)
	for os.Getenv("GOGC") == "" {
		select {
		case <-ctx.Done():
			return
		case <-time.After(2 * time.Second):
		}
		metrics.Read(live)
		if next := gcPercent(live[0].Value.Uint64()); next != current {
			current = next
			debug.SetGCPercent(next)
		}
	}
}

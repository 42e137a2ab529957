package main

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// headroom is how far the heap may grow beyond its live data before it is collected: by bytes, or by minHeadroomPercent if that is more.
type headroom struct{ bytes uint64 }

// A large heap is mostly idle partitions, which make no garbage and so need no headroom of their own size. But its
// collection takes seconds, so a process that is busy, as in a failover, gets more.
var idleHeadroom, busyHeadroom = headroom{160 << 20}, headroom{2 << 30}

const (
	minHeadroomPercent = 40
	// A process is busy if it has lately allocated fast enough to fill its idle headroom within busyTime.
	busyTime   = 10 * time.Second
	heapSample = 250 * time.Millisecond
	// Both headrooms are the same for a small heap, so it need not wake an idle process that often.
	smallHeapSample = 2 * time.Second
)

// gcPercent lets a small heap double, as Go does by default.
func (h headroom) gcPercent(liveBytes uint64) uint64 {
	return max(100*h.bytes/max(liveBytes, h.bytes), minHeadroomPercent)
}

// needsCollection reports whether the heap has outgrown h, and Go would let it grow further.
func (h headroom) needsCollection(liveBytes, heldBytes uint64) bool {
	return h.size(liveBytes) < busyHeadroom.size(liveBytes) && heldBytes > liveBytes+h.size(liveBytes)
}

func (h headroom) size(liveBytes uint64) uint64 { return liveBytes * h.gcPercent(liveBytes) / 100 }

// heapPacer chooses the headroom from samples of the heap.
type heapPacer struct {
	sampled, busyAt time.Time
	allocated       uint64
	rate            float64 // bytes a second, averaged over about a second
}

func (p *heapPacer) choose(now time.Time, liveBytes, allocated uint64) headroom {
	elapsed := now.Sub(p.sampled).Seconds()
	p.rate += (float64(allocated-p.allocated)/elapsed - p.rate) * min(elapsed, 1)
	p.sampled, p.allocated = now, allocated
	if p.rate*busyTime.Seconds() > float64(idleHeadroom.size(liveBytes)) {
		p.busyAt = now
	}
	if now.Sub(p.busyAt) < busyTime {
		return busyHeadroom
	}
	return idleHeadroom
}

func readBytes(metric string) uint64 {
	sample := []metrics.Sample{{Name: metric}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// limitHeapGrowth applies the pacer's choice until ctx ends, unless the operator has set GOGC. Go's own goal is always
// the busy one. With the idle one, a failover would start a collection before the next sample could show it as busy.
func limitHeapGrowth(ctx context.Context) {
	pacer, percent := heapPacer{sampled: time.Now()}, uint64(100)
	for wait := smallHeapSample; os.Getenv("GOGC") == ""; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		live := readBytes("/gc/heap/live:bytes")
		held := readBytes("/memory/classes/heap/objects:bytes") + readBytes("/memory/classes/heap/free:bytes")
		wait = smallHeapSample
		if live > idleHeadroom.bytes {
			wait = heapSample
		}
		if next := busyHeadroom.gcPercent(live); next != percent {
			percent = next
			debug.SetGCPercent(int(next))
		}
		if pacer.choose(time.Now(), live, readBytes("/gc/heap/allocs:bytes")).needsCollection(live, held) {
			debug.FreeOSMemory()
		}
	}
}

// respectMemoryLimit keeps Go's soft limit at 90% of the cgroup's, which can change, unless the operator has set GOMEMLIMIT.
func respectMemoryLimit(ctx context.Context, log *slog.Logger) {
	switch limit, err := memlimit.Set(memlimit.WithRefreshInterval(ctx, time.Minute)); {
	case errors.Is(err, memlimit.ErrNoCgroup), errors.Is(err, memlimit.ErrCgroupsNotSupported):
	case err != nil:
		log.Warn("cannot apply the cgroup's memory limit; set GOMEMLIMIT", "err", err)
	case limit < math.MaxInt64:
		log.Info("the garbage collector has a memory limit", "bytes", limit)
	}
}

package throttle

import (
	"math"
	"testing"
	"time"
)

func TestBucketKeepsToItsRate(t *testing.T) {
	var b Bucket
	for _, step := range []struct {
		name             string
		at               time.Duration
		take, rate, want int64
	}{
		{"starts full", 0, 0, 1000, 1000},
		{"oversized batch", 0, 3000, 1000, -2000},
		{"repays its debt", 2500 * time.Millisecond, 0, 1000, 500},
		{"saves one second at most", time.Minute, 0, 1000, 1000},
		{"stale clock", time.Second, 5000, 1000, -4000},
		{"counts no time twice", time.Minute, 0, 1000, -4000},
		{"unlimited", time.Hour, 0, math.MaxInt64, 1 << 62},
		{"stopped", time.Hour, 0, 0, 0},
	} {
		if got := b.Take(step.take, step.rate, int64(step.at)); got != step.want {
			t.Errorf("%s: %d bytes available, want %d", step.name, got, step.want)
		}
	}
}

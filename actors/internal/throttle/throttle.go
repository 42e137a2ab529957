// Package throttle limits the byte rate of followers and mirrors.
package throttle

import (
	"sync"
	"time"
)

// Bucket is a token bucket that holds one second's worth of bytes. The zero value is full and safe for concurrent use.
//
// A batch is charged after it was read and can be larger than the bucket, which x/time/rate would refuse. Rates are in
// bytes per second and may change between calls. Times are monotonic nanoseconds.
type Bucket struct {
	mu      sync.Mutex
	used    bool
	tokens  float64 // negative while in debt
	updated int64
}

// Available returns how many bytes may be read now. A negative result is the debt that must be repaid first.
func (b *Bucket) Available(rate, now int64) int64 { return b.Take(0, rate, now) }

// Take charges n bytes and returns what is available afterwards.
func (b *Bucket) Take(n, rate, now int64) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	capacity := float64(min(rate, 1<<62)) // MaxInt64, Kafka's "unlimited", would overflow on the way back
	if !b.used {
		b.used, b.tokens, b.updated = true, capacity, now
	}
	now = max(now, b.updated) // callers read the clock before they get the lock
	b.tokens = min(b.tokens+time.Duration(now-b.updated).Seconds()*capacity, capacity) - float64(n)
	b.updated = now
	return int64(b.tokens)
}

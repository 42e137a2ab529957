package fetcher

import (
	"math"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/internal/throttle"
)

// rateLimit is the throttled rate of one mirror, or of one local broker over all mirrors. It holds back only records:
// a throttled partition still sends its floor and receives evidence (F51).
type rateLimit struct {
	bucket *throttle.Bucket
	rate   int64
}

// minThrottleWait keeps a throttled partition from asking without end.
const minThrottleWait = 10 * time.Millisecond

func (f *Fetchers) brokerBucket(id core.ReplicaID) *throttle.Bucket {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.throttles[id] == nil {
		f.throttles[id] = &throttle.Bucket{}
	}
	return f.throttles[id]
}

// limits returns the limits that apply to a partition.
func (f *fetcher) limits(c *cursor) (limits []rateLimit) {
	m := f.mirror
	if rate := m.throttledRate(); rate > 0 {
		limits = append(limits, rateLimit{&m.throttle, rate})
	}
	if rate := m.all.options.ThrottledRate; rate > 0 {
		if local, ok := m.home().Partition(c.ID); ok {
			limits = append(limits, rateLimit{m.all.brokerBucket(local.Leader), rate})
		}
	}
	return limits
}

// room returns how many bytes a partition may read now or, if none, how long it must wait.
func (f *fetcher) room(c *cursor) (bytes int64, wait time.Duration) {
	bytes = math.MaxInt64
	for _, l := range f.limits(c) {
		available := l.bucket.Available(l.rate, f.mono())
		if bytes = min(bytes, max(available, 0)); available <= 0 {
			wait = max(wait, time.Duration(1-available)*time.Second/time.Duration(l.rate), minThrottleWait)
		}
	}
	return bytes, wait
}

func (f *fetcher) charge(c *cursor, bytes int64) {
	if bytes == 0 || !throttleReads {
		return
	}
	for _, l := range f.limits(c) {
		l.bucket.Take(bytes, l.rate, f.mono())
		f.charged = c
	}
}

// nextTurn returns the index in sorted at which the next fetch begins. The first partition can use up a throttle, so the
// turn passes from the one that got records last. Counting the fetches in between could favour the same one every time.
func (f *fetcher) nextTurn(sorted []*cursor) int {
	if f.charged == nil {
		return f.turn + 1
	}
	if room, _ := f.room(f.charged); room == 0 {
		return f.turn + 1
	}
	at, found := slices.BinarySearchFunc(sorted, f.charged, compareCursors)
	if f.charged = nil; found {
		at++
	}
	return at
}

package fetcher

import (
	"fmt"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

// maxThrottle bounds the pause that one response can ask for.
const maxThrottle = 5 * time.Minute

// quotaPause is what a quota at the source demands of a fetcher (KIP-219).
type quotaPause struct {
	until time.Time
	// binding is set if the source served a SYNC partition and throttled all the same, so that it would not exempt the next fetch.
	binding bool
}

// obeyThrottle pauses the fetcher. It runs after the response has been processed, so that a long pause is reported with its reason.
func (f *fetcher) obeyThrottle(m fetched, now time.Time) {
	pause := min(time.Duration(m.resp.ThrottleTimeMs)*time.Millisecond, maxThrottle)
	if pause <= 0 {
		return
	}
	f.quota, f.noStreamUntil = quotaPause{until: now.Add(pause)}, now.Add(pause+streamRetry)
	f.mirror.count.throttled.Add(1)
	// A stream's response may be to a request from before the partition became SYNC.
	f.quota.binding = f.stream == nil && servedSync(m)
	if pause < silenceLimit {
		return
	}
	text := fmt.Sprintf("the source throttles this mirror for %s: raise its consumer_byte_rate quota there", pause)
	for id, q := range m.flight.asked {
		f.mirror.reports.failed(id, q.session, q.sent, perr.ThrottlingQuotaExceeded, text)
	}
}

// servedSync is false for a fetch that overtook its registration, which the source refuses and does not exempt.
func servedSync(m fetched) bool {
	for _, t := range m.resp.Responses {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.ErrorCode == 0 && m.flight.asked[core.PartitionID{Topic: t.TopicId, Index: p.PartitionIndex}].sync {
				return true
			}
		}
	}
	return false
}

// waitsForQuota ends a pause early when a partition has become SYNC: acks wait for its next fetch, which is exempt (F51).
func (f *fetcher) waitsForQuota(now time.Time) bool {
	if !now.Before(f.quota.until) {
		return false
	}
	if f.quota.binding || !slices.ContainsFunc(f.ready(now), func(c *cursor) bool { return c.readsSync(now) }) {
		return true
	}
	f.quota, f.noStreamUntil = quotaPause{}, time.Time{}
	f.data.leaveMuted(now)
	return false
}

func (f *fetcher) hasSync() bool {
	for _, c := range f.cursors {
		if c.Sync {
			return true
		}
	}
	return false
}

// leaveMuted closes a connection from which the source reads nothing until its pause is over.
func (l *line) leaveMuted(now time.Time) {
	if l.conn != nil && now.Before(l.conn.mutedUntil) {
		l.close()
	}
}

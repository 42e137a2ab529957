package fetcher

import (
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/protocol/messages"
)

// A stream says nothing about a partition without new records. Its claim, its lag and the detection of stalls depend
// on recent responses, so the fetcher asks for a refresh of each partition that has been quiet for a while.
const (
	refreshTick = 50 * time.Millisecond
	// refreshCost stretches the interval of a large stream: beyond 500 partitions it exceeds a second.
	refreshCost = 2 * time.Millisecond
	// maxRefreshInterval is well below the time after which a partition is shown as stalled.
	maxRefreshInterval = 3 * time.Second
	// refreshStride is the distance in ticks between the groups of topics that are refreshed together.
	refreshStride = 5
	// refreshGroup is how many consecutive partitions of a topic are refreshed in the same tick.
	refreshGroup = 128
)

// ImageSource is an optional interface of a Destination. It tells fetchers the claim lease of each topic, and saves
// them from polling idle partitions for new leaders.
type ImageSource interface {
	// Image returns the newest image, and the same pointer until it changes.
	Image() *image.Image
}

// image returns nil if the destination is no ImageSource.
func (m *mirrorRun) image() *image.Image {
	if source, ok := m.home().(ImageSource); ok {
		return source.Image()
	}
	return nil
}

// refreshSchedule is a timing wheel. An entry counts only if it matches its subscription's due tick.
type refreshSchedule struct {
	start time.Time
	done  int64 // the last tick that due has returned
	ticks map[int64][]*subscription
}

func newRefreshSchedule(now time.Time) refreshSchedule {
	// All streams count from the same instants, so that a topic's T moves, and is journaled, once per interval.
	elapsed := now.Sub(now.Truncate(maxRefreshInterval))
	return refreshSchedule{start: now.Add(-elapsed), done: int64(elapsed / refreshTick), ticks: map[int64][]*subscription{}}
}

func (r *refreshSchedule) tick(now time.Time) int64 { return int64(now.Sub(r.start) / refreshTick) }

func (r *refreshSchedule) nextTick() time.Time {
	return r.start.Add(time.Duration(r.done+1) * refreshTick)
}

func (r *refreshSchedule) set(sub *subscription, tick int64) {
	if sub.due != tick {
		sub.due, r.ticks[tick] = tick, append(r.ticks[tick], sub)
	}
}

func (r *refreshSchedule) due(now time.Time) (subs []*subscription) {
	for r.done < r.tick(now) {
		r.done++
		list := r.ticks[r.done]
		if subs == nil {
			subs = list[:0] // filtered in place, as a large stream has thousands in every tick
		}
		for _, sub := range list {
			if sub.due == r.done && sub.active() {
				sub.due, subs = 0, append(subs, sub)
			}
		}
		delete(r.ticks, r.done)
	}
	return subs
}

// scheduleRefresh follows every response. A partition that still expects its high watermark or its floor to be
// confirmed is refreshed soon. The others are spread over their interval by topic, so that no response is large.
func (f *fetcher) scheduleRefresh(sub *subscription, p *messages.FetchResponsePartition, now time.Time) {
	c, e, schedule := sub.cursor, p.Evidence, &f.stream.schedule
	confirmed := !sub.asked.sync || e != nil && e.Gating && !e.HasWaiters && core.Offset(e.FloorAccepted) >= c.received
	sub.settled = confirmed && c.tracked >= c.received && c.logStart >= c.trimmed
	tick, interval := schedule.tick(now), max(int64(f.refreshInterval(c, e)/refreshTick), 1)
	f.stream.maxWait = time.Duration(interval) * refreshTick
	wait := interval - (tick+int64(c.ID.Topic[15])*refreshStride+int64(c.ID.Index/refreshGroup))%interval
	if sub.settled || len(p.Records) > 0 {
		sub.backoff = 0
	}
	if !sub.settled {
		sub.backoff = min(max(2*sub.backoff, 2), interval)
		wait = min(wait, sub.backoff)
	}
	schedule.set(sub, tick+wait)
}

func (f *fetcher) refreshInterval(c *cursor, e *messages.PartitionEvidence) time.Duration {
	interval := min(max(f.mirror.config.FetchWait, time.Duration(len(f.cursors))*refreshCost), maxRefreshInterval)
	if c.WantsSync && !c.Sync {
		interval = min(interval, asyncWait)
	}
	// The claim lasts for the shorter of the two clusters' leases.
	if e != nil && e.LeaseMs > 0 {
		interval = min(interval, time.Duration(e.LeaseMs)*time.Millisecond/3)
	}
	if f.image != nil {
		if third := f.image.Mirrors[c.ID.Topic].RepeatNs; third > 0 {
			interval = min(interval, time.Duration(third))
		}
	}
	return interval
}

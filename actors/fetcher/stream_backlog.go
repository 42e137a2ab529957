package fetcher

import "time"

// backlogWindow limits the async bytes in flight while producers wait for sync records. Both kinds share the link and
// the disks, and whatever queues there delays acks. So the window grows only while records arrive without queueing.
type backlogWindow struct {
	least        int64         // keeps a backlog moving when sync records alone cause queues
	extra        int64         // above least
	fastestWrite time.Duration // 0: none seen yet

	// A round lasts as long as a delivery that does not queue.
	roundStart time.Time
	roundBytes int64
	roundDelay time.Duration // the longest
}

// syncActiveFor is how long after the last sync records, of any mirror, backlogs keep yielding.
const syncActiveFor = 2 * time.Second

func (w *backlogWindow) size() int64 { return w.least + w.extra }

// observe takes an async delivery that has been written.
func (w *backlogWindow) observe(d *delivery, rtt time.Duration, now time.Time) {
	write := now.Sub(d.arrived)
	if write <= 0 {
		return // it was discarded
	}
	if w.fastestWrite == 0 || write < w.fastestWrite {
		w.fastestWrite = write
	}
	w.roundBytes, w.roundDelay = w.roundBytes+d.bytes, max(w.roundDelay, d.transit+write)
	unqueued := rtt + w.fastestWrite
	if now.Sub(w.roundStart) < unqueued {
		return
	}
	switch size := w.size(); {
	case w.roundDelay > unqueued*3/2:
		// Deep enough to empty the queue, or the round trip would come to include it.
		w.extra = max(size*3/5-w.least, 0)
	case w.roundBytes >= size/2:
		w.extra += size / 8
	}
	w.roundStart, w.roundBytes, w.roundDelay = now, 0, 0
}

// limitBacklog sets the window of the async lane.
func (f *fetcher) limitBacklog() {
	c := &f.stream.credit
	window := c.lanes[syncLane].window
	if f.mono() < f.mirror.all.syncActiveUntil.Load() {
		window = min(window, c.backlog.size())
	}
	c.lanes[asyncLane].window = window
}

package log

import "time"

// syncGroup makes the group just written durable and records how long the disk took.
func (w *writer) syncGroup() error {
	start := time.Now()
	err := w.active.file.Sync()
	end := time.Now()
	w.load.add(start, end)
	if observe := w.observeSync.Load(); observe != nil {
		(*observe)(end.Sub(start))
	}
	return err
}

const (
	loadWindow = 250 * time.Millisecond
	// A saturating load has some calm windows too, so it takes several in a row.
	calmWindows = 4
	// A producer that waits for each sync causes more than this on a fast disk, and keeps a slow one busy.
	calmSyncsPerSecond = 300
)

// syncLoad tracks how often and how long the writer syncs.
type syncLoad struct {
	calm    int // consecutive windows with few syncs, which took less than two thirds of the time
	since   time.Time
	syncs   int
	syncing time.Duration
}

func (l *syncLoad) add(start, end time.Time) {
	if l.since.IsZero() {
		l.since = start
	}
	l.syncs++
	l.syncing += end.Sub(start)
	if elapsed := end.Sub(l.since); elapsed >= loadWindow {
		l.calm = min(l.calm+1, calmWindows)
		if float64(l.syncs) >= calmSyncsPerSecond*elapsed.Seconds() || l.syncing >= elapsed*2/3 {
			l.calm = 0
		}
		l.since, l.syncs, l.syncing = end, 0, 0
	}
}

// light reports whether slower syncs would leave the throughput as it is.
func (l *syncLoad) light() bool { return l.calm == calmWindows }

// ObserveSyncs reports the fsync latency of every later group, on the writer's goroutine.
func (l *Log) ObserveSyncs(observe func(time.Duration)) { l.w.observeSync.Store(&observe) }

// WriteWait is how long the disk has been busy with the current group, or 0. A wait for free space does not count.
func (l *Log) WriteWait() time.Duration {
	if since := l.w.busySince.Load(); since != nil && l.Waiting() == 0 {
		return time.Since(*since)
	}
	return 0
}

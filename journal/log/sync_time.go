package log

import (
	"time"

	"lockstep/actors/histogram"
)

// syncGroup makes the group just written durable and records how long the disk took.
func (w *writer) syncGroup() error {
	start := time.Now()
	err := w.active.file.Sync()
	w.syncTimes.Observe(time.Since(start))
	return err
}

// SyncTimes is the fsync latency of the groups written since Open.
func (l *Log) SyncTimes() histogram.Snapshot { return l.w.syncTimes.Snapshot() }

package log

import "time"

// syncGroup makes the group just written durable and records how long the disk took.
func (w *writer) syncGroup() error {
	start := time.Now()
	err := w.active.file.Sync()
	if observe := w.observeSync.Load(); observe != nil {
		(*observe)(time.Since(start))
	}
	return err
}

// ObserveSyncs reports the fsync latency of every later group, on the writer's goroutine.
func (l *Log) ObserveSyncs(observe func(time.Duration)) { l.w.observeSync.Store(&observe) }

package checker

import (
	"sync"
	"time"
)

// recorder collects a history from all clients of a run.
type recorder struct {
	began time.Time
	mu    sync.Mutex
	h     History
}

func newRecorder() *recorder { return &recorder{began: time.Now()} }

// now is nanoseconds since the run began, on a clock that does not jump.
func (r *recorder) now() int64 { return int64(time.Since(r.began)) }

// add changes the history.
func (r *recorder) add(change func(h *History)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.h)
}

// begin notes a send that is on its way, and returns how to end it.
func (r *recorder) begin(v Value, partition int) (ended func(o Outcome, offset int64)) {
	s := Send{Value: v, Partition: partition, Began: r.now(), Outcome: Unknown}
	at := 0
	r.add(func(h *History) { at = len(h.Sends); h.Sends = append(h.Sends, s) })
	return func(o Outcome, offset int64) {
		now := r.now()
		r.add(func(h *History) {
			s := &h.Sends[at]
			s.Outcome, s.Ended, s.Offset = o, now, offset
		})
	}
}

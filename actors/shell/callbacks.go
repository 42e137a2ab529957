package shell

import (
	"sync/atomic"
	"time"
)

// After calls f after d on a goroutine of the clock. f must not block.
func (s *System) After(d time.Duration, f func()) { s.Clock.Wake(s.Clock.Now().Mono+int64(d), f) }

// Countdown returns a function whose n-th call runs done. It is safe for concurrent use.
func Countdown(n int, done func()) func() {
	var calls atomic.Int64
	return func() {
		if calls.Add(1) == int64(n) {
			done()
		}
	}
}

// Join starts all operations and waits until each has called done.
func (e Env) Join(operations ...func(done func())) {
	finished := make(chan struct{})
	done := Countdown(len(operations)+1, func() { close(finished) })
	for _, start := range operations {
		start(done)
	}
	done()
	e.Wait(finished)
}

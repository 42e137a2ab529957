package shell

import (
	"sync"
	"sync/atomic"
	"time"
)

// TimedOut is what WaitFor returns when no signal arrived in time.
const TimedOut = -1

type signalSet [5]<-chan struct{}

func newSignalSet(signals []<-chan struct{}) (set signalSet) {
	copy(set[:len(signals)], signals)
	return set
}

// Wait receives from one of at most five channels, like select, and returns its index. A nil channel is never ready.
func (e Env) Wait(signals ...<-chan struct{}) int {
	if e.sim != nil {
		return e.choose(newSignalSet(signals), nil)
	}
	return newSignalSet(signals).receive(nil)
}

// WaitFor is Wait with a timeout. Without signals it is time.Sleep.
func (e Env) WaitFor(d time.Duration, signals ...<-chan struct{}) int {
	if e.sim != nil {
		expired := false
		defer e.AfterFunc(d, func() { expired = true }).Stop()
		return e.choose(newSignalSet(signals), &expired)
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	return newSignalSet(signals).receive(timer.C)
}

func (s signalSet) receive(timeout <-chan time.Time) int {
	select {
	case <-s[0]:
		return 0
	case <-s[1]:
		return 1
	case <-s[2]:
		return 2
	case <-s[3]:
		return 3
	case <-s[4]:
		return 4
	case <-timeout:
		return TimedOut
	}
}

// choose is a select whose choice among ready channels comes from the seed. expired is nil without a timeout.
func (e Env) choose(signals signalSet, expired *bool) int {
	// The simulator polls this after every step. Slicing signals would move them out of the closure, into another cache line.
	e.sim.Await(func() bool {
		return expired != nil && *expired || readable(signals[0]) || readable(signals[1]) || readable(signals[2]) || readable(signals[3]) || readable(signals[4])
	})
	first := int(e.sim.Uint64() % uint64(len(signals)))
	for n := range signals {
		if i := (first + n) % len(signals); readable(signals[i]) {
			<-signals[i]
			return i
		}
	}
	return TimedOut
}

// readable reports whether c has a value or is closed. It consumes nothing, because no simulated task blocks in a send.
func readable[T any](c <-chan T) bool {
	if c == nil || len(c) > 0 {
		return c != nil
	}
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Recv receives from c. ok is false if c is closed or stop, which may be nil, is closed first.
func Recv[T any](e Env, c <-chan T, stop <-chan struct{}) (value T, ok bool) {
	if e.sim != nil {
		e.sim.Await(func() bool { return readable(c) || readable(stop) })
		if readable(stop) && (!readable(c) || e.sim.Uint64()%2 == 0) {
			return value, false
		}
		value, ok = <-c
		return value, ok
	}
	select {
	case value, ok = <-c:
	case <-stop:
	}
	return value, ok
}

// Send sends on the buffered channel c. It returns false if stop, which may be nil, is closed first.
func Send[T any](e Env, c chan<- T, value T, stop <-chan struct{}) bool {
	if e.sim != nil {
		if cap(c) == 0 {
			panic("shell: an unbuffered channel cannot be simulated")
		}
		e.sim.Await(func() bool { return len(c) < cap(c) || readable(stop) })
		if readable(stop) && (len(c) == cap(c) || e.sim.Uint64()%2 == 0) {
			return false
		}
		c <- value
		return true
	}
	select {
	case c <- value:
		return true
	case <-stop:
		return false
	}
}

// Signal wakes the receiver of a channel of capacity one. It never blocks; signals that are not yet received merge.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Lock acquires a mutex whose holder may wait. Every locker of such a mutex must use it.
func (e Env) Lock(mu *sync.Mutex) {
	if e.sim != nil {
		e.sim.Await(func() bool {
			free := mu.TryLock()
			if free {
				mu.Unlock()
			}
			return free
		})
	}
	mu.Lock()
}

// Group is a sync.WaitGroup for goroutines of an Env.
type Group struct {
	wg      sync.WaitGroup
	running atomic.Int64
}

// Go runs f on a new goroutine.
func (g *Group) Go(e Env, f func()) {
	g.wg.Add(1)
	g.running.Add(1)
	e.Go(func() {
		defer g.wg.Done()
		defer g.running.Add(-1)
		f()
	})
}

// Wait returns when all goroutines of the group have.
func (g *Group) Wait(e Env) {
	if e.sim != nil {
		e.sim.Await(func() bool { return g.running.Load() == 0 })
	}
	g.wg.Wait()
}

package shell

import (
	"context"
	"crypto/rand"
	"encoding/base32"
	"encoding/binary"
	"net"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// Env gives a process its goroutines, time, network and randomness. The zero value uses the real ones.
//
// A simulation runs one goroutine at a time and switches only inside Env's waits and network calls. To be simulated,
// code must start goroutines and block only through Env, send only on buffered channels, hold no sync.Mutex while it
// waits, and iterate over a map with Entries wherever the order has an effect.
type Env struct{ sim Simulator }

// Simulator replaces the Go scheduler and the operating system for one process.
type Simulator interface {
	// Go starts a cooperative task.
	Go(f func())
	// Await suspends the calling task until ready returns true. ready must have no side effects.
	Await(ready func() bool)
	Now() time.Time
	AfterFunc(d time.Duration, f func()) Timer
	Dial(ctx context.Context, address string) (net.Conn, error)
	Uint64() uint64
	// Mailbox makes the mailbox of an actor.
	Mailbox(id string) actor.Mailbox
	// Spawning shows the *Spec and *Ref of an actor before it starts. Checkers wrap the spec's functions to watch it.
	Spawning(spec, ref any)
}

// Timer is a pending call, as returned by time.AfterFunc.
type Timer interface {
	Stop() bool
	Reset(d time.Duration) bool
}

// Simulated returns an Env that runs on sim.
func Simulated(sim Simulator) Env { return Env{sim} }

// Go is the go statement.
func (e Env) Go(f func()) {
	if e.sim != nil {
		e.sim.Go(f)
		return
	}
	go f()
}

// Now is time.Now.
func (e Env) Now() time.Time {
	if e.sim != nil {
		return e.sim.Now()
	}
	return time.Now()
}

// Since is time.Since.
func (e Env) Since(t time.Time) time.Duration {
	if e.sim != nil {
		return e.sim.Now().Sub(t)
	}
	return time.Since(t)
}

// Until is time.Until.
func (e Env) Until(t time.Time) time.Duration { return t.Sub(e.Now()) }

// AfterFunc is time.AfterFunc.
func (e Env) AfterFunc(d time.Duration, f func()) Timer {
	if e.sim != nil {
		return e.sim.AfterFunc(d, f)
	}
	return time.AfterFunc(d, f)
}

// Dial opens a TCP connection with the given dialer's settings.
func (e Env) Dial(ctx context.Context, dialer *net.Dialer, address string) (net.Conn, error) {
	if e.sim == nil {
		return dialer.DialContext(ctx, "tcp", address)
	}
	if dialer.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = e.WithTimeout(ctx, dialer.Timeout)
		defer cancel()
	}
	return e.sim.Dial(ctx, address)
}

// RandomID returns 16 bytes from crypto/rand.
func (e Env) RandomID() (id [16]byte) {
	if e.sim == nil {
		rand.Read(id[:])
		return id
	}
	binary.BigEndian.PutUint64(id[:], e.sim.Uint64())
	binary.BigEndian.PutUint64(id[8:], e.sim.Uint64())
	return id
}

// RandomText is crypto/rand.Text.
func (e Env) RandomText() string {
	id := e.RandomID()
	return base32.StdEncoding.EncodeToString(id[:])[:26]
}

// Uint64 returns a random number, which makes Env a math/rand/v2 Source.
func (e Env) Uint64() uint64 {
	id := e.RandomID()
	return binary.BigEndian.Uint64(id[:])
}

// WithTimeout is context.WithTimeout.
func (e Env) WithTimeout(parent context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return e.WithTimeoutCause(parent, d, context.DeadlineExceeded)
}

// WithTimeoutCause is context.WithTimeoutCause.
func (e Env) WithTimeoutCause(parent context.Context, d time.Duration, cause error) (context.Context, context.CancelFunc) {
	if e.sim == nil {
		return context.WithTimeoutCause(parent, d, cause)
	}
	inner, cancel := context.WithCancelCause(parent)
	ctx := &simulatedDeadline{Context: inner, env: e, deadline: e.Now().Add(d)}
	if earlier, ok := parent.Deadline(); ok && earlier.Before(ctx.deadline) {
		ctx.deadline = earlier
	}
	timer := e.AfterFunc(d, func() { cancel(cause) })
	return ctx, func() {
		timer.Stop()
		cancel(nil)
	}
}

type simulatedDeadline struct {
	context.Context
	env      Env
	deadline time.Time
}

func (c *simulatedDeadline) Deadline() (time.Time, bool) { return c.deadline, true }

func (c *simulatedDeadline) Err() error {
	err := c.Context.Err()
	if err != nil && c.env.Until(c.deadline) <= 0 {
		return context.DeadlineExceeded
	}
	return err
}

// OnDone is context.AfterFunc.
func (e Env) OnDone(ctx context.Context, f func()) (stop func() bool) {
	if e.sim == nil {
		return context.AfterFunc(ctx, f)
	}
	stopped, done := false, ctx.Done()
	e.Go(func() {
		e.sim.Await(func() bool { return stopped || readable(done) })
		if !stopped {
			f()
		}
	})
	return func() bool {
		if stopped || readable(done) {
			return false
		}
		stopped = true
		return true
	}
}

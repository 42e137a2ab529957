package connection

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/shell"
)

// Slot holds a response's place in its connection's order. A handler completes it once, from any goroutine. Completing
// never blocks, so an actor may do it.
type Slot struct {
	// Observer, if set before the slot is completed, gets the response as soon as it exists, or nil if there will be
	// none. It must ignore all calls but the first.
	Observer func(kmsg.Response)
	// Unthrottled, if set before the slot is completed, exempts the connection from quotas.
	Unthrottled bool
	// Paced, if set before the slot is completed, marks an ack that waited for a mirror. See pacer.
	Paced bool
	// ResponseBytes is what rendering took from Memory.Responses. The writer gives it back.
	ResponseBytes int64
	// WhenIdle, if set by the render function, runs on the writer once the response is sent, unless another request is waiting.
	WhenIdle func()

	env        shell.Env
	ready      chan struct{}
	renderTime time.Duration // owned by the writer
	scratch    Scratch

	mu        sync.Mutex
	render    func() (kmsg.Response, bool)
	hangUp    bool
	abandoned bool
	onClose   func()
}

// NewSlot returns a slot that belongs to no connection. Wait returns its response.
func NewSlot() *Slot { return &Slot{ready: make(chan struct{}, 1)} }

// Respond runs a handler outside of a connection and returns its response. Closing stop acts as a disconnect.
func Respond(env shell.Env, stop <-chan struct{}, handle func(*Slot)) (r kmsg.Response, ok bool) {
	s := &Slot{env: env, ready: make(chan struct{}, 1)}
	handle(s)
	if r, ok = s.Wait(stop); !ok {
		s.abandon()
	}
	return r, ok
}

// Reply completes the slot with a finished response.
func (s *Slot) Reply(r kmsg.Response) {
	s.observe(r)
	s.Turn(func() (kmsg.Response, bool) { return r, true })
}

// Turn completes the slot with a function that the writer runs after all earlier responses, so a connection holds only
// one large response at a time. render may read from disk. If it returns false, Look or another Turn retries.
func (s *Slot) Turn(render func() (kmsg.Response, bool)) {
	s.mu.Lock()
	s.render = render
	abandoned := s.abandoned
	s.mu.Unlock()
	if abandoned {
		s.observe(nil)
	}
	s.Look()
}

// Look makes the writer run the render function again.
func (s *Slot) Look() { shell.Signal(s.ready) }

// Silent completes the slot without a response.
func (s *Slot) Silent() { s.Reply(nil) }

// HangUp completes the slot by closing the connection, which is the only way to fail an acks=0 produce (compat-P09).
func (s *Slot) HangUp() {
	s.mu.Lock()
	s.hangUp = true
	s.mu.Unlock()
	s.Silent()
}

// OnClose sets the one function that runs if the connection ends before the response, or has ended already.
func (s *Slot) OnClose(cancel func()) {
	s.mu.Lock()
	abandoned := s.abandoned
	s.onClose = cancel
	s.mu.Unlock()
	if abandoned {
		cancel()
	}
}

// Wait returns the response, which is nil after Silent. ok is false after HangUp, or if stop is closed first.
func (s *Slot) Wait(stop <-chan struct{}) (r kmsg.Response, ok bool) {
	return s.wait(stop, func() bool { return true })
}

// wait is Wait, but calls flush whenever the response may take a while. It gives up if flush returns false.
func (s *Slot) wait(stop <-chan struct{}, flush func() bool) (kmsg.Response, bool) {
	for retry := false; ; retry = true {
		if (retry || len(s.ready) == 0) && !flush() {
			return nil, false
		}
		// stop wins a tie, because rendering may start a command that a closed connection must not run.
		if _, ok := shell.Recv(s.env, s.ready, stop); !ok || isClosed(stop) {
			return nil, false
		}
		s.mu.Lock()
		render, hangUp := s.render, s.hangUp
		s.mu.Unlock()
		if render == nil {
			continue
		}
		start := s.env.Now()
		r, done := render()
		s.renderTime += s.env.Since(start)
		if done {
			s.observe(r)
			return r, !hangUp
		}
		s.scratch.release()
	}
}

// abandon is called once, when the response can no longer be delivered.
func (s *Slot) abandon() {
	s.mu.Lock()
	s.abandoned = true
	cancel, render := s.onClose, s.render
	s.mu.Unlock()
	if render != nil {
		s.observe(nil)
	}
	if cancel != nil {
		cancel()
	}
}

func (s *Slot) observe(r kmsg.Response) {
	if s.Observer != nil {
		s.Observer(r)
	}
}

package mesh

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/internal/codec"
)

// Method declares a call with requests of type Q and responses of type R. Its fields are those of Message.
type Method[Q, R any] struct {
	Name  string
	Lane  Lane
	Level int
}

// Caller describes the origin of a request.
type Caller struct {
	Node    core.ReplicaID
	Timeout time.Duration // how long the caller waits; 0 means as long as the connection lasts
	// Context ends with the connection, after which no response can be delivered.
	Context context.Context
}

// RemoteError is the text of an error that a handler responded with.
type RemoteError string

func (e RemoteError) Error() string { return string(e) }

// Handle sets a handler that gets requests in order and must not block. It may call respond later, once, from any
// goroutine. Handle panics if the codec would drop a part of Q or R.
func (d Method[Q, R]) Handle(m *Mesh, handle func(from Caller, request Q, respond func(R, error))) {
	codec.MustCarry[Q]()
	codec.MustCarry[R]()
	m.register(d.Name, handler{kind: kindRequest, local: handle, remote: func(c *conn, f frame) error {
		request, err := codec.Decode[Q](f.body)
		if err != nil {
			return err
		}
		id := f.id
		handle(Caller{Node: c.peer.id, Timeout: f.timeout, Context: c.ctx}, request, func(response R, err error) {
			out := frame{kind: kindResponse, id: id}
			if err == nil {
				out.body, err = encode(response, nil)
			}
			if err != nil {
				out.kind, out.body = kindError, []byte(err.Error())
			}
			c.enqueue(out, nil)
		})
		return nil
	}})
}

// Serve sets a handler that may block. Each request gets a goroutine, and a context that ends with the caller's
// deadline or the connection.
func (d Method[Q, R]) Serve(m *Mesh, serve func(ctx context.Context, from core.ReplicaID, request Q) (R, error)) {
	d.Handle(m, func(from Caller, request Q, respond func(R, error)) {
		m.env.Go(func() {
			ctx := from.Context
			if from.Timeout > 0 {
				var cancel context.CancelFunc
				ctx, cancel = m.env.WithTimeout(ctx, from.Timeout)
				defer cancel()
			}
			// After its deadline the caller must see a timeout, not an error that looks like a refusal.
			if response, err := serve(ctx, from.Node, request); !errors.Is(ctx.Err(), context.DeadlineExceeded) {
				respond(response, err)
			}
		})
	})
}

// Ask sends a request without blocking. reply is called exactly once, possibly before Ask returns. A timeout of 0
// waits as long as the connection lasts. A request to the local node goes straight to its handler, without a copy.
func (d Method[Q, R]) Ask(m *Mesh, to core.ReplicaID, request Q, timeout time.Duration, reply func(R, error)) {
	if timeout == 0 {
		d.start(m, to, request, 0, reply)
		return
	}
	var replied atomic.Bool
	var forget atomic.Pointer[func()]
	timer := m.env.AfterFunc(timeout, func() {
		if f := forget.Load(); f != nil {
			(*f)()
		}
		if !replied.Swap(true) {
			reply(d.failure(to, context.DeadlineExceeded))
		}
	})
	forget.Store(new(d.start(m, to, request, timeout, func(response R, err error) {
		timer.Stop()
		if !replied.Swap(true) {
			reply(response, err)
		}
	})))
}

// Call sends a request and waits for the response or the end of ctx.
func (d Method[Q, R]) Call(ctx context.Context, m *Mesh, to core.ReplicaID, request Q) (R, error) {
	if err := ctx.Err(); err != nil {
		return d.failure(to, err)
	}
	var timeout time.Duration
	if deadline, ok := ctx.Deadline(); ok {
		timeout = max(m.env.Until(deadline), 1)
	}
	var response R
	var err error
	done := make(chan struct{})
	forget := d.start(m, to, request, timeout, func(r R, e error) {
		response, err = r, e
		close(done)
	})
	if m.env.Wait(done, ctx.Done()) != 0 {
		forget()
		return d.failure(to, ctx.Err())
	}
	return response, err
}

// start sends a request. forget frees what is kept for the response.
func (d Method[Q, R]) start(m *Mesh, to core.ReplicaID, request Q, timeout time.Duration, reply func(R, error)) (forget func()) {
	refuse := func(err error) func() {
		reply(d.failure(to, err))
		return func() {}
	}
	if to == m.config.Node {
		handle, ok := m.handler(d.Name).local.(func(Caller, Q, func(R, error)))
		if !ok {
			return refuse(ErrUnsupported)
		}
		handle(Caller{Node: to, Timeout: timeout, Context: m.ctx}, request, func(response R, err error) {
			if err != nil {
				response, err = d.failure(to, RemoteError(err.Error()))
			}
			reply(response, err)
		})
		return func() {}
	}
	c := m.conn(to, d.Lane)
	if c == nil {
		return refuse(ErrUnreachable)
	}
	if err := c.supports(d.Level); err != nil {
		return refuse(err)
	}
	body, err := encode(request, nil)
	if err != nil {
		return refuse(fmt.Errorf("%w: %w", ErrUnsupported, err))
	}
	id, ok := c.expect(func(body []byte, err error) {
		var response R
		if err == nil {
			response, err = codec.Decode[R](body)
		}
		if err != nil {
			response, err = d.failure(to, err)
		}
		reply(response, err)
	})
	if !ok {
		return refuse(ErrUnreachable)
	}
	c.enqueue(frame{kind: kindRequest, id: id, timeout: timeout, name: d.Name, body: body}, nil)
	return func() { c.take(id) }
}

func (d Method[Q, R]) failure(to core.ReplicaID, err error) (zero R, _ error) {
	if _, remote := errors.AsType[RemoteError](err); remote {
		return zero, err
	}
	return zero, fmt.Errorf("%s request to node %d: %w", d.Name, to, err)
}

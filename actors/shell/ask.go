package shell

import (
	"context"
	"errors"

	"lockstep/actors/core"
)

// Request is a command of type C whose reply has type R. The implementations are generated.
type Request[C, R any] interface {
	// Request returns the command with its reference set. The second parameter only declares the reply type.
	Request(core.RequestID, *R) C
}

// Target is an actor, or a route to one. Use it through Ask or Call.
type Target[C any] interface {
	Ask(build func(core.RequestID) C, reply func(any)) core.RequestID
}

// Route is a Target that completes or redirects commands before an actor gets them.
type Route[C any] struct {
	System *System
	Send   func(ref core.RequestID, cmd C, reply func(any))
}

// Ask implements Target.
func (r Route[C]) Ask(build func(core.RequestID) C, reply func(any)) core.RequestID {
	ref := r.System.NextRequest()
	r.Send(ref, build(ref), reply)
	return ref
}

// Ask sends a request. reply is called exactly once and must not block. If the actor could not answer, it gets a zero
// R and the reason.
func Ask[C, R any](to Target[C], request Request[C, R], reply func(R, *Failed)) core.RequestID {
	return to.Ask(func(ref core.RequestID) C { return request.Request(ref, nil) }, Typed(reply))
}

// Typed adapts a typed reply function to a method that takes an untyped one.
func Typed[R any](reply func(R, *Failed)) func(any) {
	return func(answer any) {
		if r, ok := answer.(R); ok {
			reply(r, nil)
			return
		}
		var zero R
		reply(zero, new(answer.(Failed)))
	}
}

// Untyped is the inverse of Typed.
func Untyped[R any](reply func(any)) func(R, *Failed) {
	return func(r R, failed *Failed) {
		if failed != nil {
			reply(*failed)
		} else {
			reply(r)
		}
	}
}

// Call sends a request and waits for the reply or the end of ctx.
func Call[C, R any](ctx context.Context, env Env, to Target[C], request Request[C, R]) (R, error) {
	var reply, zero R
	var err error
	done := make(chan struct{})
	Ask(to, request, func(r R, failed *Failed) {
		if reply = r; failed != nil {
			err = errors.New(failed.Text)
		}
		close(done)
	})
	if env.Wait(done, ctx.Done()) != 0 {
		return zero, ctx.Err()
	}
	return reply, err
}

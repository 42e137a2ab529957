package site

import (
	"errors"
	"fmt"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/internal/mesh"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/protocol/perr"
)

var errSessionEnded = errors.New("the session with the controller ended before its response")

// envelope carries a command within a session. Its other fields name the actor, where there are several of a kind.
type envelope[C any] struct {
	Term      int64
	Ref       core.RequestID
	Shard     int32
	Mirror    core.MirrorName
	Partition core.PartitionID
	Command   C
}

// answer holds an actor's reply or shell.Failed.
type answer struct{ Reply any }

// route carries requests from any node to one kind of control actor.
type route[C any] struct {
	name string
	// coordinator marks groups and transactions. Their replies are frequent, and must run on the actor's goroutine to
	// stay in order with its markers, so they are checked against the lease and do not wait for etcd.
	coordinator bool
	timeout     time.Duration // 0 for actors that hold requests back, and have their own deadlines
}

func (r route[C]) method() mesh.Method[envelope[C], answer] {
	return mesh.Method[envelope[C], answer]{Name: r.name, Lane: mesh.Control}
}

// refused is the reply to a request that had no effect.
func (r route[C]) refused(err error) shell.Failed { return r.failed(perr.NotController, err.Error()) }

func (r route[C]) failed(code perr.Code, text string) shell.Failed {
	if r.coordinator {
		code = perr.NotCoordinator
	}
	return shell.Failed{Code: code, Text: text}
}

func (r route[C]) target(s *Site, address envelope[C]) shell.Route[C] {
	return shell.Route[C]{System: s.system, Send: func(ref core.RequestID, cmd C, reply func(any)) {
		current, err := s.requestSession()
		if err != nil {
			reply(r.refused(err))
			return
		}
		e := address
		e.Term, e.Ref, e.Command = current.term, ref, cmd
		r.method().Ask(s.Mesh, current.controller, e, r.timeout, func(a answer, err error) {
			switch err = s.checkResponse(current, err); {
			case err == nil:
				reply(a.Reply)
			case NotSent(err):
				reply(r.refused(err))
			default:
				reply(r.failed(perr.RequestTimedOut, err.Error()+"; the request may or may not take effect"))
			}
		})
	}}
}

// NotSent reports whether a request that failed with err is certain not to have been handled.
func NotSent(err error) bool {
	return errors.Is(err, mesh.ErrUnreachable) || errors.Is(err, mesh.ErrUnsupported)
}

// requestSession returns the session for a new request. A deposed controller sends none until its services have
// stopped, because they would write their stale state through its successor.
func (s *Site) requestSession() (*session, error) {
	current := s.session.Load()
	if current == nil || current.controller != s.id && s.hosting.Load() {
		return nil, s.noController()
	}
	return current, nil
}

// checkResponse rejects a response that outlived its session, because the updates before it may have been ignored.
func (s *Site) checkResponse(sentIn *session, err error) error {
	if err == nil && s.session.Load() != sentIn {
		err = errSessionEnded
	}
	if err != nil {
		if cause := s.Membership.Err(); cause != nil {
			return fmt.Errorf("%w: %w", err, cause)
		}
	}
	return err
}

// serving returns the term with that number if this node hosts it and accepts requests.
func (s *Site) serving(number int64) (*term, error) {
	if t := s.term.Load(); t != nil && t.number == number {
		return t, nil
	}
	return nil, fmt.Errorf("node %d is no longer the controller; retry", s.id)
}

// etcdFull returns an error while no reply can be confirmed until an operator frees space.
func (s *Site) etcdFull() error {
	if err := s.Membership.Err(); errors.Is(err, journal.ErrCoordinatorFull) {
		return err
	}
	return nil
}

// handle sets the controller's end. A reply without new events never touches the guarded log, so every reply is held
// until the term is known to have lasted.
func (r route[C]) handle(s *Site, deliver func(t *term, e envelope[C], reply func(any))) {
	r.method().Handle(s.Mesh, func(_ mesh.Caller, e envelope[C], respond func(answer, error)) {
		t, err := s.serving(e.Term)
		if err == nil && !r.coordinator {
			err = s.etcdFull()
		}
		switch {
		case err != nil:
			respond(answer{r.refused(err)}, nil)
		case r.coordinator:
			deliver(t, e, func(reply any) {
				if !t.leased() && coordinatorNeedsLease {
					reply = r.refused(errDeposed)
				}
				respond(answer{reply}, nil)
			})
		default:
			t.inFlight.Add(1)
			deliver(t, e, func(reply any) {
				t.confirm(func(err error) {
					respond(answer{reply}, err)
					t.inFlight.Add(-1)
				})
			})
		}
	})
}

// notice carries commands that have no reply, in either direction of a session.
type notice[C any] string

func (n notice[C]) message() mesh.Message[envelope[C]] {
	return mesh.Message[envelope[C]]{Name: string(n), Lane: mesh.Control}
}

// toController drops the command if there is no session.
func (n notice[C]) toController(s *Site, e envelope[C]) {
	if current := s.session.Load(); current != nil {
		e.Term = current.term
		n.message().Send(s.Mesh, current.controller, e)
	}
}

func (n notice[C]) handleOnController(s *Site, deliver func(*term, envelope[C])) {
	n.message().Handle(s.Mesh, func(_ core.ReplicaID, e envelope[C]) {
		if t, err := s.serving(e.Term); err == nil {
			deliver(t, e)
		}
	})
}

func (n notice[C]) handleOnNode(s *Site, deliver func(envelope[C])) {
	n.message().Handle(s.Mesh, func(from core.ReplicaID, e envelope[C]) {
		if s.inSession(from, e.Term) {
			deliver(e)
		}
	})
}

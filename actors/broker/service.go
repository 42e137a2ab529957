package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/internal/mesh"
	"lockstep/actors/internal/site"
)

// ErrNotSent marks the failure of a request that no handler saw. After any other error its outcome is unknown.
var ErrNotSent = errors.New("request not sent")

// Service is a call between the nodes of a site, with requests of type Q and responses of type A. Both are plain data
// with exported fields. A call within one process goes straight to the handler.
type Service[Q, A any] struct {
	cluster *Cluster
	handle  func(from core.ReplicaID, request Q, reply func(A, error))
	method  mesh.Method[Q, A]
	message mesh.Message[Q]
}

// NewService registers this node's handler under a name. The handler gets each sender's requests in order, must not
// block, and may reply later. What the controller sends arrives behind the images that it published before.
func NewService[Q, A any](c *Cluster, name string, handle func(from core.ReplicaID, request Q, reply func(A, error))) *Service[Q, A] {
	return newService(c, name, mesh.Control, handle)
}

// NewBulkService is NewService for large messages. They delay no control traffic and are not ordered with images.
func NewBulkService[Q, A any](c *Cluster, name string, handle func(from core.ReplicaID, request Q, reply func(A, error))) *Service[Q, A] {
	return newService(c, name, mesh.Bulk, handle)
}

func newService[Q, A any](c *Cluster, name string, lane mesh.Lane, handle func(core.ReplicaID, Q, func(A, error))) *Service[Q, A] {
	s := &Service[Q, A]{c, handle, mesh.Method[Q, A]{Name: name, Lane: lane}, mesh.Message[Q]{Name: name + "/tell", Lane: lane}}
	if c.site != nil {
		s.method.Handle(c.site.Mesh, func(from mesh.Caller, request Q, reply func(A, error)) { handle(from.Node, request, reply) })
		s.message.Handle(c.site.Mesh, s.handleTell)
	}
	return s
}

func (s *Service[Q, A]) handleTell(from core.ReplicaID, request Q) {
	s.handle(from, request, func(A, error) {})
}

// Ask calls reply once, possibly before it returns. reply must not block. A timeout of 0 lasts as long as the
// connection, and a single process has none.
func (s *Service[Q, A]) Ask(to core.ReplicaID, request Q, timeout time.Duration, reply func(A, error)) {
	if s.cluster.site == nil {
		s.handle(core.NoReplica, request, reply)
		return
	}
	s.method.Ask(s.cluster.site.Mesh, to, request, timeout, func(answer A, err error) { reply(answer, markNotSent(err)) })
}

// Call waits for the response or the end of ctx.
func (s *Service[Q, A]) Call(ctx context.Context, to core.ReplicaID, request Q) (A, error) {
	if s.cluster.site == nil {
		return await(ctx, s.cluster.Env(), func(reply func(A, error)) { s.handle(core.NoReplica, request, reply) })
	}
	answer, err := s.method.Call(ctx, s.cluster.site.Mesh, to, request)
	return answer, markNotSent(err)
}

// Tell sends a request that gets no response and may be lost.
func (s *Service[Q, A]) Tell(to core.ReplicaID, request Q) {
	if s.cluster.site == nil {
		s.handleTell(core.NoReplica, request)
		return
	}
	s.message.Send(s.cluster.site.Mesh, to, request)
}

func markNotSent(err error) error {
	if site.NotSent(err) {
		return fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	return err
}

package etcdstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"lockstep/actors/shell"
)

const (
	slowRequest  = 250 * time.Millisecond // a request that takes longer starts a probe
	probeTimeout = time.Second
	probeLead    = 150 * time.Millisecond // how much sooner another member must respond to take over
)

// route sends all calls to one member. Its context ends when another member takes over.
type route struct {
	member  *member
	ctx     context.Context
	abandon context.CancelFunc
}

func newRoute(ctx context.Context, m *member) route {
	ctx, abandon := context.WithCancel(ctx)
	return route{m, ctx, abandon}
}

func (s *Store) currentRoute() route {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.route
}

// request makes a call that should return promptly.
func (s *Store) request(ctx context.Context, call rpc) error {
	defer time.AfterFunc(slowRequest, func() { shell.Signal(s.suspect) }).Stop()
	err := s.call(ctx, call)
	s.currentRoute().member.noteFailure(err)
	return err
}

// call does not retry, because only the caller knows whether a write may be repeated.
func (s *Store) call(ctx context.Context, call rpc) error {
	r := s.currentRoute()
	routed, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()
	defer context.AfterFunc(r.ctx, cancel)()
	err := r.member.invoke(routed, call)
	if err == nil {
		return nil
	}
	if refusal := s.refusal(err); refusal != nil {
		return refusal
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= 0 {
		<-ctx.Done() // gRPC can notice the deadline before the context does
	}
	switch {
	case ctx.Err() != nil:
		err = ctx.Err()
	case r.ctx.Err() != nil:
		err = errors.New("no response; switched to another member")
	default:
		shell.Signal(s.suspect)
		err = errors.New(status.Convert(err).Message())
	}
	return fmt.Errorf("etcd at %s: %w", r.member.endpoint, err)
}

func (s *Store) failoverLoop(ctx context.Context) {
	for len(s.members) > 1 {
		select {
		case <-s.suspect:
		case <-ctx.Done():
			return
		}
		current := s.currentRoute()
		if best := s.probe(ctx, current.member); best != current.member {
			s.mu.Lock()
			s.route = newRoute(ctx, best)
			s.mu.Unlock()
			current.abandon()
		}
	}
}

// probe makes a linearizable read on every member, which only those in touch with a majority can complete.
// It prefers the current member, so that an etcd that is slow everywhere causes no switches.
func (s *Store) probe(ctx context.Context, current *member) *member {
	ctx, cancel := context.WithTimeout(clientv3.WithRequireLeader(ctx), probeTimeout)
	defer cancel()
	responded := make(chan *member, len(s.members)) // nil for a failure
	for _, m := range s.members {
		s.tasks.Go(func() {
			err := m.invoke(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
				_, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: s.key("")})
				return err
			})
			if err != nil && s.refusal(err) == nil {
				m.noteFailure(err)
				m = nil
			}
			responded <- m
		})
	}
	best := current
	for range s.members {
		switch m := <-responded; {
		case m == current:
			return current
		case m != nil && best == current:
			best = m
			time.AfterFunc(probeLead, cancel)
		}
	}
	return best
}

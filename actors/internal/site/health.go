package site

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/internal/membership"
	"lockstep/actors/internal/mesh"
	"lockstep/actors/shell"
)

// How many lease periods a node stays isolated before it gives up its lease. Both exceed the one period in which a dead
// peer's lease expires. The controller goes first, so that its isolation does not make all the others leave.
const controllerPatience, nodePatience = 2, 3

const (
	volumePatience = 2 // lease periods that a write may take
	pollsPerLease  = 8
)

// watchHealth gives up the lease of a node that reaches etcd but not its peers or its disk. With the lease it would keep
// its leaderships, and could acknowledge nothing.
func (s *Site) watchHealth(ctx context.Context) {
	env, ttl := s.Env(), cmp.Or(s.config.LeaseTTL, membership.DefaultLeaseTTL)
	since, term, suspended := env.Now(), int64(0), false
	probe := volumeProbe{volume: s.config.Node.Store}
	for env.WaitFor(ttl/pollsPerLease, ctx.Done()) == shell.TimedOut {
		view, _ := s.Membership.View()
		isolated, patience := s.isolated(view)
		// A full volume makes writes wait too, but its node hands over by itself and still serves reads.
		stalled := probe.poll() && !s.Node.Full()
		switch {
		case stalled && !suspended:
			s.log.Error("disk does not complete writes, and the node gives up its lease until it does; check or replace the disk",
				"dir", s.config.Node.Dir, "waited", volumePatience*ttl)
			s.Membership.Suspend(true)
			suspended = true
		case suspended && !isolated && !stalled:
			s.log.Info("node has recovered and takes a new lease")
			s.Membership.Suspend(false)
			since, suspended = env.Now(), false
		case !isolated || view.Term != term || !s.Membership.LeaseValid(env.Now()):
			since, term = env.Now(), view.Term
		case !suspended && env.Since(since) > time.Duration(patience)*ttl:
			s.log.Error("node reaches etcd but not its peers, and gives up its lease until it does; check the peer addresses, certificates and firewalls",
				"controller", int(view.Controller))
			s.Membership.Suspend(true)
			suspended = true
		}
	}
}

// isolated reports whether this node is cut off from the controller or, if no other node has that role, from most members.
func (s *Site) isolated(view membership.View) (isolated bool, patience int) {
	if view.Term != 0 && view.Controller != s.id {
		return !s.Mesh.Connected(view.Controller, mesh.Control), nodePatience
	}
	return !s.reachesMost(view), controllerPatience
}

func (s *Site) reachesMost(view membership.View) bool {
	reached := 0
	for _, m := range view.Members {
		if s.Mesh.Connected(m.ID, mesh.Control) {
			reached++
		}
	}
	return 2*reached >= len(view.Members)
}

func (s *Site) reaches(id core.ReplicaID) bool {
	return s.Mesh.Connected(id, mesh.Reports) && s.Mesh.Connected(id, mesh.Pushes)
}

// Fenced returns why the site goes on without this node, or nil. A lapsed lease alone does not count, because every
// node has one while etcd is down.
func (s *Site) Fenced() error {
	view, _ := s.Membership.View()
	_, member := view.Member(s.id)
	img := s.Newest()
	epoch, leased := s.Membership.Lease(s.Env().Now())
	switch self := img.Brokers[s.id]; {
	case !self.Live:
		return fmt.Errorf("fenced: %s", self.Text)
	case leased && img.Nodes[s.id].Epoch < epoch: // the image predates the end of the previous lease
		return errors.New("fenced: this node has a new lease, and the controller has not admitted it yet")
	case leased:
		return nil
	case !member:
		return errors.New("fenced: this node has lost or given up its lease in etcd; see its log")
	case !s.reachesMost(view):
		return errors.New("fenced: this node has no lease in etcd and cannot reach most other nodes")
	default:
		return nil
	}
}

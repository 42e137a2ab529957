package site

import (
	"context"
	"encoding/json"
	"errors"

	"lockstep/actors/core"
	"lockstep/actors/internal/membership"
	"lockstep/actors/internal/mesh"
)

var errLeaseEnded = errors.New("the node's lease has ended")

// Member is a node that holds a lease.
type Member struct {
	ID        core.ReplicaID
	Epoch     int64  // rises with every lease
	Address   string // for other nodes
	Listeners map[string]string
	Settings  map[string]string
	Rack      string
	BootID    core.Incarnation
}

// memberDetails is stored as JSON with the node's lease.
type memberDetails struct {
	Listeners map[string]string `json:"listeners"`
	Settings  map[string]string `json:"settings,omitempty"`
}

// Members lists the members by id. The list does not change while etcd is unreachable. Callers must not modify it.
func (s *Site) Members() []Member { return *s.members.Load() }

func (s *Site) followMembers(ctx context.Context, before membership.View) {
	for {
		view, changed := s.Membership.View()
		s.applyMembers(before, view)
		before = view
		if s.Env().Wait(changed, ctx.Done()) != 0 {
			return
		}
	}
}

func (s *Site) applyMembers(before, now membership.View) {
	members := make([]Member, len(now.Members))
	for i, m := range now.Members {
		var details memberDetails
		if err := json.Unmarshal(m.Details, &details); err != nil {
			s.log.Warn("cannot read the listeners of a node", "node", int(m.ID), "err", err)
		}
		members[i] = Member{ID: m.ID, Epoch: m.Epoch, Address: m.PeerAddress, Listeners: details.Listeners, Settings: details.Settings, Rack: m.Rack, BootID: m.Boot}
		s.Mesh.SetPeer(m.ID, m.PeerAddress)
	}
	for _, m := range now.Suspended {
		if _, registered := now.Member(m.ID); !registered {
			s.Mesh.SetPeer(m.ID, m.PeerAddress)
		}
	}
	s.members.Store(&members)
	if now.Term != before.Term {
		s.termEnded(max(before.Term, now.Term-1))
	}
	for _, old := range before.Members {
		if _, stays := now.Member(old.ID); !stays {
			// Requests to a paused node would otherwise wait for the connection's idle timeout.
			s.Mesh.Reset(old.ID, mesh.Control, errLeaseEnded)
		}
	}
}

func epochs(view membership.View) map[core.ReplicaID]int64 {
	byNode := make(map[core.ReplicaID]int64, len(view.Members))
	for _, m := range view.Members {
		byNode[m.ID] = m.Epoch
	}
	return byNode
}

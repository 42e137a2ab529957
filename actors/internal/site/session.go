package site

import (
	"errors"
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/internal/control"
	"lockstep/actors/internal/mesh"
	"lockstep/actors/internal/seam"
	"lockstep/actors/shell"
)

var errDeposed = errors.New("the node is no longer the controller")

// session is compared by pointer, because a reconnect opens a new one in the same term.
type session struct {
	controller core.ReplicaID
	term       int64
}

// Connected reports whether the node has a session with a controller.
func (s *Site) Connected() bool { return s.session.Load() != nil }

// IsController reports whether the control plane serves requests on this node.
func (s *Site) IsController() bool {
	t := s.term.Load()
	return t != nil && s.inSession(s.id, t.number)
}

func (s *Site) inSession(controller core.ReplicaID, term int64) bool {
	current := s.session.Load()
	return current != nil && *current == session{controller, term}
}

// noController explains why there is no session.
func (s *Site) noController() error {
	if err := s.Membership.Err(); err != nil {
		return fmt.Errorf("node %d has no controller: %w", s.id, err)
	}
	if view, _ := s.Membership.View(); view.Term != 0 && !s.Mesh.Connected(view.Controller, mesh.Control) {
		member, _ := view.Member(view.Controller)
		return fmt.Errorf("node %d cannot reach the controller, node %d at %s; retry, and check that node if this persists", s.id, view.Controller, member.PeerAddress)
	}
	return errors.New("a controller election is in progress; retry")
}

// OnConnected calls f at the start of every session, including the current one, once the broker's image is current.
func (s *Site) OnConnected(f func()) {
	s.receiving.Lock()
	defer s.receiving.Unlock()
	if s.onConnected = append(s.onConnected, f); s.Connected() {
		s.Node.WhenCurrent(f)
	}
}

// OnImage calls f after every change of Newest, in order. A snapshot has no facts.
func (s *Site) OnImage(f func(now *image.Image, facts []image.Fact)) {
	s.receiving.Lock()
	defer s.receiving.Unlock()
	s.onImage = append(s.onImage, f)
}

func (s *Site) handleFeed() {
	if repeatReportsPerSession {
		s.OnConnected(s.Node.RepeatReports)
	}
	s.OnConnected(s.pushStatuses)
	openSession.Handle(s.Mesh, s.receiveSnapshot)
	updateSession.Handle(s.Mesh, func(from core.ReplicaID, u update) {
		s.receiving.Lock()
		defer s.receiving.Unlock()
		if s.inSession(from, u.Term) {
			s.install(u.apply(s.Shared()), u.Facts)
		}
	})
	closeSession.Handle(s.Mesh, func(from core.ReplicaID, _ int64) { s.endSession(from) })
	s.Mesh.Watch(mesh.Control, mesh.Watcher{
		Up: func(peer core.ReplicaID) {
			s.statuses.add(peer)
			if t := s.term.Load(); t != nil {
				t.feed.connect(peer)
			}
		},
		Down: func(peer core.ReplicaID) {
			s.statuses.remove(peer)
			s.endSession(peer)
		},
	})
}

func (s *Site) receiveSnapshot(from core.ReplicaID, m snapshot) {
	s.termEnded(m.Term - 1)
	s.receiving.Lock()
	defer s.receiving.Unlock()
	if m.Term <= s.endedTerm || s.inSession(from, m.Term) {
		return
	}
	s.install(m.State, nil)
	s.session.Store(&session{from, m.Term})
	s.log.Info("connected to the controller", "controller", int(from), "term", m.Term)
	for _, f := range s.onConnected {
		s.Node.WhenCurrent(f)
	}
}

// install needs s.receiving. The View changes before the node hears of it, as in a single process.
func (s *Site) install(now control.Shared, facts []image.Fact) {
	before := s.Shared()
	s.Install(now)
	if now.Image != before.Image {
		s.Node.Update(seam.ImageUpdate{Image: now.Image, Facts: facts})
		s.forgetRemoved(before.Image, now.Image, facts)
		for _, f := range s.onImage {
			f(now.Image, facts)
		}
	}
	if !slices.Equal(before.Full, now.Full) {
		s.Node.WhenCurrent(func() { s.Node.FullVolumesChanged(before.Full, now.Full) })
	}
}

// forgetRemoved frees what this node keeps for deleted topics and removed nodes.
func (s *Site) forgetRemoved(before, now *image.Image, facts []image.Fact) {
	if facts == nil || len(now.Topics) < len(before.Topics) {
		for id := range before.Topics {
			if now.Topics[id] == nil {
				s.config.Control.Stats.Forget(id)
			}
		}
	}
	for id := range shell.Entries(s.Env(), before.Nodes) {
		if _, stays := now.Nodes[id]; !stays && !slices.ContainsFunc(s.Members(), func(m Member) bool { return m.ID == id }) {
			s.Mesh.RemovePeer(id)
		}
	}
}

func (s *Site) endSession(controller core.ReplicaID) {
	s.receiving.Lock()
	defer s.receiving.Unlock()
	if current := s.session.Load(); current != nil && current.controller == controller {
		s.session.Store(nil)
	}
}

// termEnded stops listening to the controllers of all terms up to the given one.
func (s *Site) termEnded(term int64) {
	s.receiving.Lock()
	s.endedTerm = max(s.endedTerm, term)
	old := s.session.Load()
	deposed := old != nil && old.term <= term
	if deposed {
		s.session.Store(nil)
	}
	s.receiving.Unlock()
	if deposed { // it did not close the session, so it may never respond to the requests in flight
		s.Mesh.Reset(old.controller, mesh.Control, errDeposed)
	}
}

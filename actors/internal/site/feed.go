package site

import (
	"maps"
	"slices"
	"sync"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/registration"
	"lockstep/actors/internal/control"
	"lockstep/actors/internal/controllog"
	"lockstep/actors/internal/mesh"
	"lockstep/actors/shell"
)

var (
	openSession   = mesh.Message[snapshot]{Name: "session.open", Lane: mesh.Control}
	updateSession = mesh.Message[update]{Name: "session.update", Lane: mesh.Control}
	closeSession  = mesh.Message[int64]{Name: "session.close", Lane: mesh.Control}
)

type snapshot struct {
	Term  int64
	State control.Shared
}

// update leads from one shared state to the next.
type update struct {
	Term int64
	// State has no image. Its ledger is nil if unchanged, and otherwise holds only the entries that differ.
	State   control.Shared
	Facts   []image.Fact
	Removed []registration.LedgerKey
}

func diff(env shell.Env, before, now control.Shared, facts []image.Fact) update {
	u := update{State: now, Facts: facts}
	u.State.Image, u.State.Ledger = nil, nil
	if now.Ledger == before.Ledger {
		return u
	}
	u.State.Ledger = new(*now.Ledger)
	u.State.Ledger.Entries = map[registration.LedgerKey]registration.LedgerEntry{}
	for key, entry := range now.Ledger.Entries {
		if old, known := before.Ledger.Entries[key]; !known || old != entry {
			u.State.Ledger.Entries[key] = entry
		}
	}
	for key := range shell.Entries(env, before.Ledger.Entries) {
		if _, stays := now.Ledger.Entries[key]; !stays {
			u.Removed = append(u.Removed, key)
		}
	}
	return u
}

// apply is the inverse of diff.
func (u update) apply(before control.Shared) control.Shared {
	now := u.State
	now.Image, now.Ledger = before.Image, before.Ledger
	if len(u.Facts) > 0 {
		now.Image = image.ApplyAll(before.Image, u.Facts)
	}
	if u.State.Ledger != nil {
		now.Ledger = new(*u.State.Ledger)
		now.Ledger.Entries = make(map[registration.LedgerKey]registration.LedgerEntry, len(before.Ledger.Entries))
		maps.Copy(now.Ledger.Entries, before.Ledger.Entries)
		maps.Copy(now.Ledger.Entries, u.State.Ledger.Entries)
		for _, key := range u.Removed {
			delete(now.Ledger.Entries, key)
		}
	}
	return now
}

// feed is the controller's end of all sessions. It never waits for a node: one that falls too far behind loses its
// connection and gets a snapshot on the next.
type feed struct {
	site *Site
	term int64

	mu    sync.Mutex
	open  bool
	state control.Shared   // as last sent
	nodes []core.ReplicaID // that were sent a snapshot
}

// start opens a session with every connected node. Those without a lease get one too, so that they stop leading.
func (f *feed) start(state control.Shared) {
	f.mu.Lock()
	f.open, f.state = true, state
	f.mu.Unlock()
	f.connect(f.site.id)
	for _, id := range f.site.statuses.peers() {
		f.connect(id)
	}
}

func (f *feed) connect(id core.ReplicaID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.open && openSession.Send(f.site.Mesh, id, snapshot{f.term, f.state}) && !slices.Contains(f.nodes, id) {
		f.nodes = append(f.nodes, id)
	}
}

func (f *feed) publish(now control.Shared, facts []image.Fact) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.open {
		return
	}
	u := diff(f.site.Env(), f.state, now, facts)
	u.Term, f.state = f.term, now
	for _, id := range f.nodes {
		updateSession.Send(f.site.Mesh, id, u)
	}
}

// flush waits for an update that has so far been queued for only some of the nodes.
func (f *feed) flush() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.open {
		return controllog.ErrTermEnded
	}
	return nil
}

func (f *feed) stop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.open = false
	for _, id := range f.nodes {
		closeSession.Send(f.site.Mesh, id, f.term)
	}
}

package node

import (
	"sync"
	"sync/atomic"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/internal/seam"
	"lockstep/actors/shell"
	"lockstep/journal"
)

// The tests of this folder run whole sites through package broker, and reach into their nodes here.

func (r *Replica) Node() *Node                                             { return r.node }
func (r *Replica) Stream() journal.Stream                                  { return r.stream }
func (r *Replica) RoleLock() *sync.Mutex                                   { return &r.roleMu }
func (r *Replica) PublishedGates() *atomic.Pointer[highwater.PublishGates] { return &r.gates }

func (n *Node) Control() seam.Control               { return n.control }
func (n *Node) Ensure(id core.PartitionID) *Replica { return n.ensure(id) }
func (n *Node) AfterIO(f func())                    { n.io.Post(f) }
func (n *Node) CompactNow(done func())              { n.cleaner.CompactNow(done) }
func (n *Node) SetMarkInterval(d time.Duration)     { n.member.markInterval = d }

// Quiet reports whether no stop, drop or handover is in flight.
func (n *Node) Quiet() bool {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return n.stopping == 0 && len(n.suspended) == 0
}

func (n *Node) ReplaceVolume(v journal.Volume) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.store, n.lost = v, nil
}

// EndMarkInterval has the same effect as the timer of the volume's marks.
func (n *Node) EndMarkInterval() { shell.Signal(n.member.truncations.wake) }

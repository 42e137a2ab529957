package node

import (
	"sync"
	"sync/atomic"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/internal/seam"
	"lockstep/journal"
)

// The tests of this folder run whole sites through package broker, and reach into their nodes here.

func (r *Replica) Node() Node                                              { return Node{r.broker} }
func (r *Replica) Stream() journal.Stream                                  { return r.stream }
func (r *Replica) RoleLock() *sync.Mutex                                   { return &r.roleMu }
func (r *Replica) PublishedGates() *atomic.Pointer[highwater.PublishGates] { return &r.gates }

func (b *Broker) Node() Node                          { return Node{b} }
func (b *Broker) Control() seam.Control               { return b.control }
func (b *Broker) Ensure(id core.PartitionID) *Replica { return b.ensure(id) }
func (b *Broker) WhenCurrent(f func())                { b.whenCurrent(f) }
func (b *Broker) AfterIO(f func())                    { b.io.Post(f) }
func (b *Broker) CompactNow(done func())              { b.cleaner.CompactNow(done) }

// Quiet reports whether no stop, drop or handover is in flight.
func (b *Broker) Quiet() bool {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.stopping == 0 && len(b.suspended) == 0
}

func (b *Broker) ReplaceVolume(v journal.Volume) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.store, b.lost = v, nil
}

package node

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"lockstep/actors/shell"
)

const (
	snapshotsPerStep = 128
	snapshotStep     = 100 * time.Millisecond
	// yieldingStep applies during a failover and the first writes after it, which snapshots slow down. They do not stop,
	// because those may need their space.
	yieldingStep = time.Second
	manyWakes    = 10 // in one step
)

// snapshotPacer spreads a broker's snapshots over time. Thousands at once would fill the queue of the index, and so
// hold up every ack on the volume. A late snapshot only delays the recycling of old segments.
type snapshotPacer struct {
	wakes atomic.Int32 // postponed roles that were taken up since the last step

	mu      sync.Mutex
	pending []*Replica
	again   bool // another round was requested during this one
}

// Snapshot asks every replica for a snapshot that would free space or shorten its replay.
func (n *Node) Snapshot() {
	due := func() []*Replica {
		return slices.DeleteFunc(n.Replicas(), func(r *Replica) bool {
			hw := r.highwater.Load()
			return !r.partition.SnapshotDue() && (hw == nil || !hw.SnapshotDue())
		})
	}
	n.snapshots.request(n.system, n.snapshotPause, due, func(r *Replica) {
		r.partition.Snapshot()
		if hw := r.highwater.Load(); hw != nil {
			hw.Snapshot()
		}
	})
}

func (n *Node) snapshotPause() time.Duration {
	if n.snapshots.wakes.Swap(0) >= manyWakes || n.Image().TakingOver() {
		return yieldingStep
	}
	return snapshotStep
}

func (p *snapshotPacer) request(system *shell.System, pause func() time.Duration, list func() []*Replica, snapshot func(*Replica)) {
	var step func()
	step = func() {
		n := min(len(p.pending), snapshotsPerStep)
		for _, r := range p.pending[:n] {
			snapshot(r)
		}
		if p.pending = p.pending[n:]; len(p.pending) == 0 && p.again {
			p.pending, p.again = list(), false
		}
		if len(p.pending) == 0 {
			p.pending = nil // lets deleted replicas be collected
			return
		}
		system.After(pause(), func() {
			system.Env.Go(func() { // list takes the broker's lock, and the clock must not wait
				p.mu.Lock()
				defer p.mu.Unlock()
				step()
			})
		})
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.again = len(p.pending) > 0; !p.again {
		p.pending = list()
		step()
	}
}

package node

import (
	"sync"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/actors/internal/seam"
)

// cleaningTimeout is how long a follower's cleaner waits for the leader before it skips the log for a round.
const cleaningTimeout = time.Second

// copies is what a replica of a multi-node site has heard from the others.
type copies struct {
	mu        sync.Mutex
	followers map[core.ReplicaID]followerCopy
	request   core.RequestID // the cleaner's request in flight
	respond   func(seam.Cleaning)
}

type followerCopy struct {
	durable  *partition.ReportDurable
	logStart core.Offset
}

func (c *copies) follower(id core.ReplicaID) followerCopy {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.followers[id]
}

func (c *copies) observe(m seam.Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.followers[m.From]
	switch {
	case m.Report != nil:
		f.durable = m.Report
	case m.Cleaning == nil: // a follower that joins may have lost what it reported
		f = followerCopy{}
	case m.Cleaning.Request == c.request && c.respond != nil:
		c.respond(*m.Cleaning)
		c.respond = nil
		return
	default:
		f.logStart = m.Cleaning.LogStart
	}
	if c.followers == nil {
		c.followers = map[core.ReplicaID]followerCopy{}
	}
	c.followers[m.From] = f
}

func (r *remote) observe(m seam.Message) { r.copies.observe(m) }

func (r *Replica) receiveCleaning(m seam.Message) {
	if m.Cleaning.Response {
		r.mode.observe(m)
		return
	}
	v := r.view.Load()
	response := seam.Cleaning{Request: m.Cleaning.Request, Response: true, Epoch: v.Epoch, LogStart: v.LogStart}
	response.Mirrored, response.Everywhere = r.remote().copiedFromHere()
	r.send(m.From, seam.Message{Cleaning: &response})
}

// Copied implements cleaner.Replica.
func (r *Replica) Copied() (mirrored, everywhere core.Offset) { return r.mode.copiedEverywhere() }

func (r *remote) copiedEverywhere() (mirrored, everywhere core.Offset) {
	n, v := r.node, r.view.Load()
	if v.IsLeader || v.Leader == core.NoReplica {
		return r.copiedFromHere()
	}
	var response seam.Cleaning
	c, request, responded := &r.copies, n.system.NextRequest(), make(chan struct{})
	c.mu.Lock()
	c.request, c.respond = request, func(got seam.Cleaning) {
		response = got
		close(responded)
	}
	c.mu.Unlock()
	r.send(v.Leader, seam.Message{Cleaning: &seam.Cleaning{Request: request}})
	if n.system.Env.WaitFor(cleaningTimeout, responded) != 0 || response.Epoch != v.Epoch {
		return core.Unknown, core.Unknown
	}
	return response.Mirrored, response.Everywhere
}

func (r *remote) copiedFromHere() (mirrored, everywhere core.Offset) {
	own := seam.Status{View: r.view.Load(), Gates: r.gates.Load(), Durable: r.reported.Load(), CopyingUntil: r.copyingUntil.Load()}
	if r.mayBeDeposed(own.View.Epoch) {
		return core.Unknown, core.Unknown
	}
	return r.copied(own, func(id core.ReplicaID) *partition.ReportDurable {
		if id == r.node.id {
			return own.Durable
		}
		return r.copies.follower(id).durable
	})
}

func (r *Replica) copied(leader seam.Status, report func(core.ReplicaID) *partition.ReportDurable) (mirrored, everywhere core.Offset) {
	p, known := r.node.control.Newest().Partition(r.id)
	if !known || leader.View == nil {
		return core.Unknown, core.Unknown
	}
	mirrored = orders.CompactionLimit(*leader.Gates, r.node.Image().Sync[r.id.Topic].Gates, *leader.View)
	if r.node.system.Clock.Now().Mono < leader.CopyingUntil {
		return mirrored, core.Unknown
	}
	everywhere = mirrored
	for _, id := range p.Replicas {
		if durable := report(id); !orders.HasTombstones(durable, leader.Durable, 0) {
			everywhere = core.Unknown
		} else if !orders.HasTombstones(durable, leader.Durable, everywhere) {
			everywhere = durable.LEO
		}
	}
	return mirrored, everywhere
}

// The bounds of how long removals wait for a mirror that has stopped reading.
const (
	minCopyPatience = 5 * time.Second
	maxCopyPatience = 10 * time.Minute
)

// NoteCopying says that a mirror reads below the log's removal mark. Further removals wait while it goes on, because each
// would make it start again, and a large log would never be copied (R15).
func (r *Replica) NoteCopying() {
	img := r.node.Image()
	if topic, known := img.Topic(r.id.Topic); known && removalsWaitForCopies {
		keepMs := min(r.node.Layers(img, topic).Number("delete.retention.ms"), maxCopyPatience.Milliseconds())
		r.copyingUntil.Store(r.node.system.Clock.Now().Mono + int64(max(time.Duration(keepMs)*time.Millisecond, minCopyPatience)))
	}
}

// LowWatermark is, for a leader in a multi-node site, the lowest log start that the replicas on live nodes have
// confirmed. It asks those that are behind, so callers poll it. Other replicas return core.Unknown.
func (r *Replica) LowWatermark() core.Offset { return r.mode.lowWatermark() }

func (r *remote) lowWatermark() core.Offset {
	img, start := r.node.Image(), r.view.Load().LogStart
	p, known := img.Partition(r.id)
	if !known || p.Leader != r.node.id {
		return core.Unknown
	}
	low := start
	for _, id := range p.Replicas {
		if theirs := r.copies.follower(id).logStart; id != r.node.id && img.Brokers[id].Live && theirs < start {
			low = min(low, theirs)
			r.send(id, seam.Message{Cleaning: &seam.Cleaning{}})
		}
	}
	return low
}

// NoteMirrorStart records the log start that a SYNC mirror's fetch states for its copy.
func (r *Replica) NoteMirrorStart(key core.MirrorKey, start core.Offset) {
	if r.MirrorStart(key) != start {
		r.mirrorStarts.Store(key, start)
	}
}

// MirrorStart is 0 until the mirror has fetched, and core.Unknown if its fetches state no log start.
func (r *Replica) MirrorStart(key core.MirrorKey) core.Offset {
	noted, _ := r.mirrorStarts.Load(key)
	start, _ := noted.(core.Offset)
	return start
}

package node

import (
	"sync"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/actors/internal/seam"
	"lockstep/actors/shell"
	"lockstep/protocol/batch"
)

// catchUpBytes is the most that a follower reads of its leader's log at a time.
const catchUpBytes = 1 << 20

func (r *Replica) send(to core.ReplicaID, m seam.Message) {
	m.From, m.To, m.Partition = r.node.id, to, r.id
	r.node.peers.Send(m)
}

// Receive implements seam.Node.
func (n *Node) Receive(m seam.Message) {
	if _, ok := m.Command.(partition.JoinLeader); ok {
		n.receiveJoin(m)
		return
	}
	r, ok := n.Replica(m.Partition)
	if !ok {
		return
	}
	r.wake()
	switch call, called := m.Command.(partition.Follow); {
	case called:
		r.called(call.Epoch)
	case m.Command != nil:
		r.partition.Tell(m.Command)
	case m.Report != nil:
		e := m.Report
		r.mode.observe(m)
		r.tellHW(highwater.ReportReplica{Replica: m.From, Epoch: e.Epoch, Term: e.Term, LEO: e.LEO, Boot: m.Boot})
		r.partition.Tell(partition.ReplicaReported{Replica: m.From, Epoch: e.Epoch, Term: e.Term, LEO: e.LEO})
	case m.Cleaning != nil:
		r.receiveCleaning(m)
	case m.Read != nil:
		r.serveRead(m.From, *m.Read)
	case m.CatchUp != nil:
		r.receiveCatchUp(*m.CatchUp)
	}
}

// Reconnected implements seam.Node. A new join repeats the follower's report, resets its push credit and reveals any gap.
func (n *Node) Reconnected(peer core.ReplicaID) {
	for _, r := range n.Replicas() {
		// A change of leader reaches the image before the replica, and the view after it.
		if (n.Image().Leader(r.id) == peer || r.view.Load().Leader == peer) && rejoinAfterReconnect {
			r.partition.Tell(partition.Resync{})
		}
	}
}

// requestRead asks the leader for what this follower lacks. The partition machine retries if nothing comes.
func (r *Replica) requestRead(e partition.ReadLeaderLog) {
	if !r.copyingPaused() && r.node.copyBacklog.Load() < pauseCopyingBytes {
		r.node.followerThrottle.admit(transfer{r.id, r.node.id}, func(maxBytes int) {
			r.send(e.Leader, seam.Message{Read: &seam.Read{ReadLeaderLog: e, MaxBytes: maxBytes}})
		})
	}
}

// parkedReads holds each follower's newest request for batches that the leader is still syncing. Refusing it would
// delay acks until the follower's next retry.
type parkedReads struct {
	mu    sync.Mutex
	reads map[core.ReplicaID]seam.Read
}

func (r *Replica) serveRead(follower core.ReplicaID, read seam.Read) {
	r.parked.mu.Lock()
	if r.parked.reads == nil {
		r.parked.reads = map[core.ReplicaID]seam.Read{}
	}
	r.parked.reads[follower] = read
	r.parked.mu.Unlock()
	r.releaseReads()
}

// releaseReads starts the reads that the current view can answer.
func (r *Replica) releaseReads() {
	r.parked.mu.Lock()
	defer r.parked.mu.Unlock()
	if len(r.parked.reads) == 0 {
		r.parked.reads = nil
		return
	}
	for follower, read := range shell.Entries(r.node.system.Env, r.parked.reads) {
		if !orders.Ahead(read.ReadLeaderLog, r.View()) {
			delete(r.parked.reads, follower)
			r.node.leaderThrottle.admit(transfer{r.id, follower}, func(maxBytes int) { r.sendLog(follower, read, maxBytes) })
		}
	}
}

func (r *Replica) sendLog(follower core.ReplicaID, read seam.Read, maxBytes int) {
	view, log := r.View(), r.node.system.Logger
	if current, _ := r.node.Replica(r.id); current != r || !orders.Serves(read.ReadLeaderLog, view) {
		return
	}
	stored, err := r.Read(read.From, view.LEO, min(maxBytes, read.MaxBytes))
	if !orders.Serves(read.ReadLeaderLog, r.View()) { // the log may have been truncated and filled again meanwhile
		return
	}
	if err != nil {
		log.Warn("follower cannot read its leader's log", "replica", string(r.stream), "from", int64(read.From), "err", err)
		return
	}
	// The follower got the adopted source epoch with Aligned. This view may be older, so it sends none.
	push := partition.Replicate{From: read.Leader, Epoch: read.Epoch, Term: read.Term, HW: view.HW, LogStart: view.LogStart, Adopted: core.NoEpoch, SourceHW: core.Unknown,
		Removal: new(r.view.Load().Removal)} // after the read, so that it covers whatever the batches lack
	for _, s := range stored {
		b, _, err := batch.Parse(s.Bytes)
		if err != nil {
			log.Error("leader's log holds an unreadable batch", "replica", string(r.stream), "base", int64(s.Base), "err", err)
			return
		}
		push.Batches = append(push.Batches, b)
	}
	r.node.leaderThrottle.charge(transfer{r.id, follower}, push.Batches)
	r.send(follower, seam.Message{CatchUp: &push})
}

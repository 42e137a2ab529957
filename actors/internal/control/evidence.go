package control

import (
	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
)

// Evidence is what a source may tell destinations about one partition, checked at the instant T (C4).
type Evidence struct {
	T           mirror.ClaimTime
	Epoch       core.LeaderEpoch
	HW          core.Offset
	LEO         core.Offset // 0 if the leader has shown none
	HasWaiters  bool
	LastUnclean core.LeaderEpoch
	Era         core.Era // under which this cluster takes the topic's writes
	// Gates that the leader applies and the ledger confirms. A mirror that is not among them is told
	// nothing: evidence is positive only (F13).
	Gates []highwater.GateState
	// LeaseMs is how long a release after the lease withholds acks here; Promised: every release does (C4).
	LeaseMs  int64
	Promised bool
	// Partitions is how many the topic has. One that is made after T takes no ack before T.
	Partitions int32
	Unsynced   bool // this cluster runs with durability=os (R14)
	// Incarnation is of this process: what a destination adopted of another one says nothing here (R3).
	Incarnation core.Incarnation
	Successor   core.ClusterID // the cluster that has taken over the topic, if any
	// UngatedMs is the time that a mirror without a gate is told. A node states T, because without it the mirror looks
	// for another leader. A single process states -1.
	UngatedMs int64
}

// Evidence composes it. ok is false when the partition has no leader in the controller's newest epoch
// that has published its gates.
//
// T is read before the checks. An ack outside the gate needs a release that is durable, in the ledger
// and in an image, in this order, or a newer epoch: either shows in a check made after T, so T vouches
// for nothing that was acknowledged without us (model G5).
func (c *Plane) Evidence(id core.PartitionID) (e Evidence, ok bool) {
	return c.EvidenceAt(mirror.ClaimTime{Clock: c.Now().Wall, Index: int64(c.controller.Durable())}, id)
}

// EvidenceAt is Evidence for a view that is known to hold everything published before t.
func (c *View) EvidenceAt(t mirror.ClaimTime, id core.PartitionID) (e Evidence, ok bool) {
	leader, status, ok := c.leader(id)
	if !ok {
		return e, false
	}
	applied, img, ledger := status.Gates, c.Newest(), c.Registrations()
	gates, ok := orders.Vouched(img, ledger, id, leader.ID(), *applied)
	topic, known := img.Topic(id.Topic)
	if !ok || !known {
		return e, false
	}
	if status.View != nil {
		e.LEO = status.View.LEO
	}
	return Evidence{
		LEO: e.LEO, T: t, Epoch: applied.Epoch, HW: applied.HW, HasWaiters: applied.HasWaiters, LastUnclean: applied.LastUnclean, Gates: gates,
		Era: max(img.Sync[id.Topic].Era, img.Mirrors[id.Topic].Era), Partitions: int32(len(topic.Partitions)), Incarnation: orders.Incarnation(img, leader.ID()),
		LeaseMs: ledger.Lease, Promised: ledger.Promised, Unsynced: c.config.Mirrors.Unsynced, Successor: orders.Successor(img, id.Topic),
	}, true
}

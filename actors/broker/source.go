package broker

import (
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/internal/confirm"
	"lockstep/actors/internal/mesh"
)

// nodeSource is what a node of a multi-node site needs to serve the mirrors of other sites.
type nodeSource struct {
	confirmations *confirm.Cache
	floors        *Service[forwardedFloor, struct{}]
}

type forwardedFloor struct {
	ID     core.PartitionID
	Report highwater.ReportFloor
}

func newNodeSource(c *Cluster) nodeSource {
	return nodeSource{
		confirmations: confirm.New(c.system, confirm.Config{
			Ask: func(reply func(mirror.ClaimTime, error)) {
				c.Confirm(func(s Stamp, err error) { reply(mirror.ClaimTime{Clock: s.WallMs, Index: s.Index}, err) })
			},
			Lease:   func() time.Duration { return time.Duration(c.Registrations().Lease) * time.Millisecond },
			Resumed: c.site.GatesChanged,
		}),
		// A floor is forwarded only once, so nodes that disagree about the leader cannot pass it back and forth.
		floors: newService(c, "source.floor", mesh.Reports, func(_ core.ReplicaID, f forwardedFloor, _ func(struct{}, error)) {
			c.site.Node.TellHighWatermark(f.ID, f.Report)
		}),
	}
}

// Evidence returns what this process may tell destinations about a partition, or false if it has no leader of it that
// has published its gates. A node without a recent confirmation from the controller returns no Gates and no T. That
// lets mirrors go on copying and reporting, but renews no claim (N1).
func (c *Cluster) Evidence(id core.PartitionID) (Evidence, bool) {
	if c.site == nil {
		e, ok := c.server.Evidence(id)
		return Evidence(e), ok
	}
	confirmation := c.source.confirmations.Newest()
	e, ok := c.site.EvidenceAt(mirror.ClaimTime{}, id)
	if !ok || !orders.Leads(c.Newest(), id, c.Self(), e.Epoch) {
		return Evidence{}, false
	}
	t, lease, ok := c.source.confirmations.Vouch(id, confirmation, time.Duration(e.LeaseMs)*time.Millisecond)
	if e.T, e.LeaseMs = t, lease.Milliseconds(); !ok {
		e.Gates = nil
	}
	return Evidence(e), true
}

// KnowsRegistration reports whether the local brokers would have applied a registration epoch by now if it existed.
// A node needs a round trip to the controller after the first call. A single process always has the current ledger.
func (c *Cluster) KnowsRegistration(epoch core.RegistrationEpoch) bool {
	return c.site == nil || c.source.confirmations.Covers(epoch)
}

// ReportFloor sends a destination's report to the partition's leader, on any node. If it is lost, the destination repeats it.
func (c *Cluster) ReportFloor(id core.PartitionID, report highwater.ReportFloor) {
	if c.site == nil {
		c.plane.ReportFloor(id, report)
	} else if leader := c.Newest().Leader(id); leader != core.NoReplica {
		c.source.floors.Tell(leader, forwardedFloor{id, report})
	}
}

// ReachesPeers reports whether this process is connected to every live broker.
func (c *Cluster) ReachesPeers() bool {
	for id, b := range c.Newest().Brokers {
		if c.site != nil && b.Live && !c.site.Mesh.Connected(id, mesh.Reports) {
			return false
		}
	}
	return true
}

// siteBus sends the controller's notices from every node, because a destination is linked to only one of them.
type siteBus struct {
	Bus
	cluster *Cluster
	notices *Service[releaseNotice, struct{}]
}

type releaseNotice struct {
	Key    core.MirrorKey
	Number core.ReleaseNumber // 0 when a hold is lifted
	Topics []core.TopicID
}

func newSiteBus(c *Cluster, local Bus) siteBus {
	return siteBus{local, c, NewService(c, "source.notice", func(_ core.ReplicaID, n releaseNotice, _ func(struct{}, error)) {
		if n.Number == 0 {
			local.Lifted(n.Key, n.Topics)
		} else {
			local.Released(n.Key, n.Number, n.Topics)
		}
	})}
}

func (b siteBus) Released(key core.MirrorKey, number core.ReleaseNumber, topics []core.TopicID) {
	for _, m := range b.cluster.Members() {
		b.notices.Tell(m.ID, releaseNotice{key, number, topics})
	}
}

func (b siteBus) Lifted(key core.MirrorKey, topics []core.TopicID) { b.Released(key, 0, topics) }

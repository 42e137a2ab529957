package console

import (
	"context"
	"fmt"
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/group"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/registration"
	"lockstep/actors/core/transaction"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/routing"
	"lockstep/clusterd/internal/witness"
	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
)

type metadataReport = messages.DescribeMirrorMetadataResponse

// facts are what a site knows at one moment without asking another site.
type facts struct {
	now              core.Now
	lease            time.Duration
	image            *image.Image
	ledger           registration.Description
	mirrors          []mirrorFacts
	partitions       map[core.TopicID][]partitionFacts
	fullVolumes      []core.ReplicaID
	suspended        []string // topics without retention and compaction
	hungVolume       error    // of a single process; a node gives up its lease instead
	latencies        map[stageKey]*admin.Latency
	routing          routing.Report
	brokerThrottle   int64
	groupsAtTwoSites []string
	failover         *witness.Status // nil without a witness
	// These two are read only at a site that has Kafka Streams topics or transactions.
	groups           []group.ExportedGroup
	transactionalIDs map[int64]string
	// unreadable describes the parts that did not respond.
	unreadable []string
	// nodesSilent is set if what is known of the leaders on other nodes may be stale.
	nodesSilent bool
}

type mirrorFacts struct {
	mirror.Description
	metadata metadataReport
}

// partitionFacts come from the leader, and are zero without one.
type partitionFacts struct {
	led, diskFull  bool
	damage         string
	start, hw, end core.Offset
	gates          highwater.PublishGates
	txnProducers   []int64
}

func (c *Console) gather(ctx context.Context) *facts {
	nodes, cancel := c.Cluster.Env().WithTimeout(ctx, actorTimeout/2)
	defer cancel()
	unrefreshed := c.Cluster.RefreshStatuses(nodes)
	latencies := c.siteLatencies(nodes)
	routed := c.siteRouting(nodes)
	f := &facts{now: c.Cluster.Now(), image: c.Cluster.Newest(), fullVolumes: c.Cluster.FullVolumes(),
		lease: time.Duration(c.Cluster.Registrations().Lease) * time.Millisecond, partitions: map[core.TopicID][]partitionFacts{},
		latencies: latencies, routing: routed, brokerThrottle: c.ThrottledRate, groupsAtTwoSites: c.Metadata.Service().GroupsAtTwoSites(), suspended: c.Metadata.Service().SuspendedTopics()}
	if !f.image.MultiNode() {
		f.hungVolume = c.Cluster.HungVolume(broker.HungWrite)
	}
	responded := func(part string, err error) bool {
		if err != nil {
			f.unreadable = append(f.unreadable, fmt.Sprintf("%s: %v", part, err))
		}
		return err == nil
	}
	f.nodesSilent = !responded("the other nodes", unrefreshed)
	ledger, err := shell.Call(ctx, c.Cluster.Env(), c.Cluster.ToRegistration(), registration.Describe{})
	if responded("mirror registrations", err) {
		f.ledger = ledger.Ledger
	}
	for _, name := range c.Cluster.Mirrors() {
		described, err := shell.Call(ctx, c.Cluster.Env(), c.Cluster.ToMirror(name), mirror.Describe{Former: true})
		if responded("mirror "+string(name), err) && described.Mirror.Exists {
			f.mirrors = append(f.mirrors, mirrorFacts{Description: described.Mirror})
		}
	}
	for i := range f.mirrors {
		m := &f.mirrors[i]
		m.metadata, err = c.Metadata.Service().Overview(ctx, m.Mirror)
		responded("metadata sync of mirror "+string(m.Mirror), err)
	}
	var streams, transactions bool
	for id, t := range f.image.Topics {
		list := make([]partitionFacts, len(t.Partitions))
		for i, p := range t.Partitions {
			list[i] = c.readLeader(core.PartitionID{Topic: id, Index: int32(i)})
			list[i].diskFull = len(f.fullVolumes) > 0 && c.Cluster.BlockedByFullVolume(p) != nil
			transactions = transactions || len(list[i].txnProducers) > 0
		}
		f.partitions[id], streams = list, streams || isStreamsTopic(t.Name)
	}
	for _, m := range f.mirrors {
		for _, t := range m.metadata.UnprotectedTopics {
			streams = streams || isStreamsTopic(t.Topic)
		}
	}
	if streams {
		f.groups, err = c.readGroups(ctx)
		responded("consumer groups", err)
	}
	if transactions {
		f.transactionalIDs, err = c.readTransactionalIDs(ctx)
		responded("transactions", err)
	}
	if status, witnessed := c.Witness.Status(); witnessed {
		f.failover = &status
	}
	return f
}

func (c *Console) readLeader(id core.PartitionID) partitionFacts {
	leader, ok := c.Cluster.LeaderStatus(id)
	view := leader.View
	if !ok || !view.IsLeader {
		return partitionFacts{}
	}
	return partitionFacts{led: true, start: view.LogStart, hw: max(view.HW, view.Coming), end: view.LEO,
		gates: *leader.Gates, damage: leader.Damage, txnProducers: view.Txns.RecentProducers()}
}

func (c *Console) readGroups(ctx context.Context) (groups []group.ExportedGroup, err error) {
	for shard := range int32(group.Shards) {
		exported, err := shell.Call(ctx, c.Cluster.Env(), c.Cluster.ToGroups(shard), group.ExportOffsets{})
		if err != nil {
			return nil, err
		}
		groups = append(groups, exported.Groups...)
	}
	return groups, nil
}

func (c *Console) readTransactionalIDs(ctx context.Context) (map[int64]string, error) {
	ids := map[int64]string{}
	for shard := range int32(transaction.Shards) {
		listed, err := shell.Call(ctx, c.Cluster.Env(), c.Cluster.ToTransactions(shard), transaction.ListTransactions{LongerMs: -1})
		if err != nil {
			return nil, err
		}
		for _, txn := range listed.Txns {
			ids[txn.ProducerID] = txn.ID
		}
	}
	return ids, nil
}

// waitsFor reports whether uncommitted records are missing at a mirror. A leader sets HoldsSince only at its next timer.
func (p partitionFacts) waitsFor(g highwater.GateState) bool {
	return g.HoldsSince != 0 || p.end > p.hw && g.Floor <= p.hw
}

// ageMs is the time since a monotonic instant, or -1 if there is none.
func (f *facts) ageMs(mono int64) int64 {
	if mono <= 0 {
		return -1
	}
	return time.Duration(max(0, f.now.Mono-mono)).Milliseconds()
}

package control

import (
	"fmt"
	"log/slog"
	"slices"
	"strconv"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/transaction"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

func (c *Plane) spawnTransactions(shard int) {
	c.transactions[shard] = spawn(c, shell.Spec[transaction.State, transaction.Command, transaction.Event, transaction.Effect]{
		ID: "transaction-" + strconv.Itoa(shard), Machine: transaction.Machine(), Level: slog.LevelDebug, Tick: transaction.Tick{},
		Timer:   func(f transaction.Effect) (int64, bool) { t, ok := f.(transaction.ArmTimer); return t.At, ok },
		Perform: func(f transaction.Effect) { c.performTransaction(c.transactions[shard], f) },
		Started: afterPanic[transaction.State](func() { c.transactions[shard].Tell(transaction.Resume{Settings: c.config.Transactions}) }),
	})
}

func (c *Plane) performTransaction(self *shell.Ref[transaction.Command], f transaction.Effect) {
	switch e := f.(type) {
	case transaction.WriteMarker:
		c.writeMarker(self, e)
	case transaction.EndOffsets:
		c.endOffsets(self, e)
	case transaction.NameTransaction:
		shell.Ask(c.ToLeader(e.Partition), partition.NameTransaction{Note: *e.Note}, func(partition.MarkerWritten, *shell.Failed) {})
	case transaction.ReadOffsets:
		c.readOffsets(self, e)
	case transaction.AbortedInGroups, transaction.ArmTimer, transaction.Described, transaction.Ended, transaction.Inherited, transaction.Initialized,
		transaction.Listed, transaction.PartitionsAnswered, transaction.UnnamedFound:
		panic(fmt.Sprintf("control: %T is routed by the shell", f))
	default:
		panic(fmt.Sprintf("control: unknown transaction effect %T", f))
	}
}

// triesPerWarning makes a marker that keeps failing log a warning about once a minute.
const triesPerWarning = 32

// writeMarker takes the leader epoch from this term's image, so a delayed marker cannot reach a leader of a later term.
func (c *Plane) writeMarker(self *shell.Ref[transaction.Command], e transaction.WriteMarker) {
	answer := func(outcome transaction.MarkerOutcome) {
		self.Tell(transaction.MarkerAnswered{ID: e.ID, ProducerID: e.ProducerID, Epoch: e.Epoch, Target: transaction.Target{Partition: e.Partition}, Outcome: outcome, Topics: c.Newest()})
	}
	p, exists := c.Newest().Partition(e.Partition)
	if !exists || keptReadOnly(c.Newest(), e.Partition.Topic) {
		answer(transaction.MarkerNowhere)
		return
	}
	retry := func(reason string) {
		if e.Tries%triesPerWarning == triesPerWarning-1 {
			c.system.Logger.Warn("cannot write a transaction marker to a partition yet", "transactional_id", e.ID,
				"producer_id", e.ProducerID, "commit", e.Commit, "partition", e.Partition.String(), "reason", reason)
		}
		if writtenElsewhere(c.Newest(), e.Partition.Topic) {
			answer(transaction.MarkerMoved)
		} else {
			answer(transaction.MarkerAgain)
		}
	}
	leader, ok := c.hosts.Host(p.Leader)
	if !ok {
		retry("the partition has no reachable leader")
		return
	}
	marker := partition.WriteMarker{Epoch: p.LeaderEpoch, ProducerID: e.ProducerID, ProducerEpoch: e.Epoch, Commit: e.Commit,
		CoordinatorEpoch: int32(c.config.Term), FromCoordinator: true, Inherited: e.Inherited}
	if c.Newest().CarriesTransactions(e.Partition.Topic) {
		marker.Note = e.Note
	}
	shell.Ask(leader.ToPartition(e.Partition), marker, func(a partition.MarkerWritten, failed *shell.Failed) {
		switch {
		case failed != nil:
			retry(failed.Text)
		case a.Code == perr.None:
			answer(transaction.MarkerCommitted)
		case a.Code == perr.InvalidProducerEpoch: // the writer of the newer epoch has ended this transaction there
			c.system.Logger.Warn("transaction was already ended in the partition by another writer", "transactional_id", e.ID, "partition", e.Partition.String(), "reason", a.Text)
			answer(transaction.MarkerNowhere)
		default:
			retry(a.Code.String() + ": " + a.Text)
		}
	})
}

// keptReadOnly reports whether a topic is only the remains of one that its writer has deleted. No marker will ever come.
func keptReadOnly(img *image.Image, topic core.TopicID) bool {
	return (img.Mirrors[topic].Deleted || core.IsOldCopy(img.Topics[topic].Name)) && writtenElsewhere(img, topic)
}

// writtenElsewhere reports whether another cluster has a topic's writes, and is not about to hand them over.
func writtenElsewhere(img *image.Image, topic core.TopicID) bool {
	if m, mirrored := img.Mirrors[topic]; mirrored && m.State != image.MirrorStopped {
		return m.State == image.MirrorMirroring && !m.Opening
	}
	return img.Sync[topic].Fence.Moved
}

// AbortOpen implements seam.Control.
func (c Server) AbortOpen(abort transaction.AbortOpen) {
	if len(abort.AfterLoss) > 0 {
		c.abortOrphans(abort)
		return
	}
	abort.Topics = gatedTopics{c.Newest()}
	for _, shard := range c.transactions {
		shard.Tell(abort)
	}
}

// nameOpenTransactions tells the coordinators if published facts may have given a topic a SYNC mirror.
func (c *Plane) nameOpenTransactions(facts []image.Fact) {
	if !slices.ContainsFunc(facts, func(f image.Fact) bool {
		changed, ok := f.(image.RegistrationsChanged)
		return ok && len(changed.Registrations.Gates) > 0
	}) {
		return
	}
	name := transaction.NameOpen{Topics: gatedTopics{c.Newest()}}
	for _, shard := range c.transactions {
		shard.Tell(name)
	}
	c.nameProducers()
}

// ToTransactions addresses a shard of the transaction coordinator; see transaction.Shard. The caller checks
// TransactionOwner. What a reply function on the controller hands to a group is ahead of every marker decided later.
func (c *Plane) ToTransactions(shard int32) shell.Target[transaction.Command] {
	return shell.Route[transaction.Command]{System: c.system, Send: func(ref core.RequestID, cmd transaction.Command, reply func(any)) {
		// The topics are classified here, because the image of the node that asks may lack some of them.
		img := c.Newest()
		mirrored := len(img.Mirrors)+len(img.Sync) > 0
		if add, ok := cmd.(transaction.AddPartitions); ok {
			add.Topics, add.Mirrored = gatedTopics{img}, mirrored
			cmd = add
		} else if end, ok := cmd.(transaction.EndTxn); ok {
			end.Mirrored, end.LeadersStarting = mirrored, end.Commit && c.leadersStarting()
			cmd = end
		} else if start, ok := cmd.(transaction.InitProducerID); ok {
			start.Topics, start.Moving = img, c.clientsMayMove(img)
			cmd = start
		}
		c.transactions[shard].AskAs(ref, cmd, reply)
	}}
}

// handOverWatcher is an optional interface of a MetadataSync.
type handOverWatcher interface {
	// HandsOverAny reports whether a mirror without a witness is still opening topics that it has taken over.
	HandsOverAny() bool
}

// clientsMayMove reports whether the clients of a topic that is handed over are expected at the other site. With a
// witness they always are.
func (c *Plane) clientsMayMove(img *image.Image) bool {
	sync, watches := c.MetadataSync().(handOverWatcher)
	return orders.MayHoldChanges(img) || watches && sync.HandsOverAny()
}

// TransactionOwner is the broker that serves a transactional id, as img sees it; NoReplica while none is live.
func (c *View) TransactionOwner(img *image.Image, id string) core.ReplicaID {
	return img.ShardOwner(transaction.Shard(id))
}

// TransactionShards lists the shards that img gives to a broker.
func (c *View) TransactionShards(img *image.Image, owner core.ReplicaID) []int32 {
	return shardsOf(img, owner, transaction.Shards)
}

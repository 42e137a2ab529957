package control

import (
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/transaction"
	"lockstep/actors/internal/seam"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
	"lockstep/protocol/records"
)

// readOffsets collects the offsets that a commit is about to store, for its markers to carry (X5).
func (c *Plane) readOffsets(self *shell.Ref[transaction.Command], e transaction.ReadOffsets) {
	img := c.Newest()
	result := transaction.OffsetsRead{ID: e.ID, ProducerID: e.ProducerID, Epoch: e.Epoch}
	carrier := slices.IndexFunc(e.Partitions, func(id core.PartitionID) bool { return img.MirrorsTransactions(id.Topic) })
	if carrier < 0 {
		carrier = slices.IndexFunc(e.Partitions, func(id core.PartitionID) bool { return img.CarriesTransactions(id.Topic) })
	}
	if carrier < 0 {
		self.Tell(result)
		return
	}
	result.Carrier = e.Partitions[carrier]
	offsets, failures := make([][]records.TransactionNoteOffset, len(e.Groups)), make([]bool, len(e.Groups))
	replied := shell.Countdown(len(e.Groups), func() {
		result.Offsets, result.Failed = slices.Concat(offsets...), slices.Contains(failures, true)
		self.Tell(result)
	})
	for i, name := range e.Groups {
		shell.Ask(c.groups[group.Shard(name)], group.ReadTxnOffsets{Group: name, ProducerID: e.ProducerID}, func(a group.TxnOffsetsRead, failed *shell.Failed) {
			offsets[i], failures[i] = a.Offsets, failed != nil
			replied()
		})
	}
}

// offsetsConfirmer is an optional interface of a MetadataSync.
type offsetsConfirmer interface {
	// AwaitOffsets blocks until the SYNC mirrors of the topics have the offsets that were committed so far.
	AwaitOffsets([]core.TopicID) transaction.MarkerOutcome
	// HasFormerOffsets reports whether the offsets of another site are about to replace those of a topic.
	HasFormerOffsets(*image.Image, core.TopicID) bool
}

func (c *Plane) endOffsets(self *shell.Ref[transaction.Command], e transaction.EndOffsets) {
	answer := func(outcome transaction.MarkerOutcome) {
		self.Tell(transaction.MarkerAnswered{ID: e.ID, ProducerID: e.ProducerID, Epoch: e.Epoch, Target: transaction.Target{Group: e.Group}, Outcome: outcome, Topics: c.Newest()})
	}
	end := group.EndTxnOffsets{Group: e.Group, ProducerID: e.ProducerID, Commit: e.Commit, WantTopics: e.Alone}
	shell.Ask(c.groups[group.Shard(e.Group)], end, func(ended group.TxnOffsetsEnded, failed *shell.Failed) {
		img := c.Newest()
		var mirrored []core.TopicID
		sync, confirms := c.MetadataSync().(offsetsConfirmer)
		if ended.Topics != nil && confirms {
			mirrored = slices.DeleteFunc(ended.Topics.IDs, func(id core.TopicID) bool { return len(img.Sync[id].Gates) == 0 && !sync.HasFormerOffsets(img, id) })
		}
		switch {
		case failed != nil:
			answer(transaction.MarkerAgain)
		case len(mirrored) > 0:
			self.Tell(transaction.AddCarriers{Key: e.ID, Carriers: mirrored, Topics: img})
			c.Env().Go(func() { answer(sync.AwaitOffsets(mirrored)) })
		default:
			answer(transaction.MarkerCommitted)
		}
	})
}

// gatedTopics implements transaction.TopicClasses where the order of markers does not matter.
type gatedTopics struct{ image *image.Image }

// Gated is true of a deleted topic, because a move can lose nothing of it.
func (t gatedTopics) Gated(id core.TopicID) bool {
	return t.image.Topics[id] == nil || t.image.CarriesTransactions(id)
}

func (t gatedTopics) TakenOver(id core.TopicID) bool { return t.image.AwaitsRejoin(id) }

func (gatedTopics) Compacted(core.TopicID) bool { return false }

func (t gatedTopics) NamesProducers(id core.TopicID) bool { return t.image.NamesProducers(id) }

func (t gatedTopics) HandsOver(id core.TopicID) bool { return t.image.HandsOver(id) }

func (t gatedTopics) IsCopy(id core.TopicID) bool { return t.image.IsCopy(id) }

// ToLeader addresses the leader of a partition. In a multi-node site, other nodes accept that only from the controller.
func (c *View) ToLeader(id core.PartitionID) shell.Target[partition.Command] {
	return c.ToLeaderAmong(c.hosts, id)
}

// ToLeaderAmong is ToLeader with the hosts of a given term.
func (c *View) ToLeaderAmong(hosts seam.Hosts, id core.PartitionID) shell.Target[partition.Command] {
	if leader, ok := hosts.Host(c.Newest().Leader(id)); ok {
		return leader.ToPartition(id)
	}
	return shell.Route[partition.Command]{System: c.system, Send: func(_ core.RequestID, _ partition.Command, reply func(any)) {
		reply(shell.Failed{Code: perr.LeaderNotAvailable, Text: noLeader(id)})
	}}
}

// maxLeaderStart bounds the wait for leaders, so that one which cannot start does not stop every application.
const maxLeaderStart = 10 * time.Second

// leadersStarting reports whether a leader has yet to check its log since this control plane started.
func (c *Plane) leadersStarting() bool {
	if c.leadersStarted.Load() {
		return false
	}
	view := func(id core.PartitionID) *partition.View {
		_, status, _ := c.leader(id)
		return status.View
	}
	overdue := c.system.Clock.Now().Mono-c.servingSince.Load() > int64(maxLeaderStart)
	if overdue || orders.LeadersHaveCheckedLogs(c.Newest(), view) {
		c.leadersStarted.Store(true)
		return false
	}
	return true
}

package control

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/transaction"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

// abortOrphans ends the transactions that a loss of records has opened again. No timeout would, because their coordinators
// have completed them, and they would block read_committed consumers for good (X25).
func (c Server) abortOrphans(lost transaction.AbortOpen) {
	id := core.PartitionID{Topic: lost.Topic, Index: lost.Index}
	list := transaction.ListTransactions{Partition: &id, LongerMs: -1}
	for _, txn := range lost.AfterLoss {
		list.Producers = append(list.Producers, txn.ProducerID)
	}
	known, failures := make([][]transaction.ListedTransaction, len(c.transactions)), make([]bool, len(c.transactions))
	replied := shell.Countdown(len(c.transactions), func() {
		p, exists := c.Newest().Partition(id)
		if !exists || slices.Contains(failures, true) {
			return
		}
		coordinated := slices.Concat(known...)
		for _, txn := range lost.AfterLoss {
			has := func(inherited bool) bool {
				return slices.ContainsFunc(coordinated, func(l transaction.ListedTransaction) bool {
					return l.ProducerID == txn.ProducerID && l.Inherited == inherited
				})
			}
			if has(true) {
				continue
			}
			// The marker of the producer's later transaction at this cluster does not end an inherited one.
			marker := partition.WriteMarker{Epoch: p.LeaderEpoch, ProducerID: txn.ProducerID, ProducerEpoch: txn.Epoch, CoordinatorEpoch: -1,
				UnlessWrittenFrom: lost.End, OnlyInherited: has(false)}
			shell.Ask(c.ToLeader(id), marker, func(a partition.MarkerWritten, failed *shell.Failed) {
				if failed == nil && a.Code == perr.None {
					c.system.Logger.Warn("aborted a transaction whose end was among the lost records", "partition", id.String(),
						"producer_id", txn.ProducerID, "first_offset", int64(txn.First))
				}
			})
		}
	})
	for i, shard := range c.transactions {
		shell.Ask(shard, list, func(a transaction.Listed, failed *shell.Failed) {
			known[i], failures[i] = a.Txns, failed != nil
			replied()
		})
	}
}

package front

import (
	"sync"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/transaction"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/records"
)

// Versions of Produce that say what a client knows of transactions.
const (
	abortableProduce = 11 // TRANSACTION_ABORTABLE
	implicitProduce  = 12 // transaction version 2: a produce adds its partition to the transaction
)

// asking counts the transactional batches of a producer that wait for the coordinator, per partition: one that need not
// ask must not overtake one that does, or its sequence is out of order.
type asking struct {
	mu     sync.Mutex
	counts map[producerAt]int
	guard  partition.Guard // the last one issued
}

type producerAt struct {
	id       core.PartitionID
	producer int64
}

func (a *asking) begin(at producerAt) partition.Guard {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.counts == nil {
		a.counts = map[producerAt]int{}
	}
	a.counts[at]++
	a.guard++
	return a.guard
}

func (a *asking) end(at producerAt) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.counts[at]--; a.counts[at] == 0 {
		delete(a.counts, at)
	}
}

func (a *asking) any(at producerAt) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.counts[at] > 0
}

// inTxn asks the coordinator whether the batch's transaction has the partition, or from v12 on makes it have it. A
// transaction that is open in the partition need not be asked about again: its marker is behind whatever is appended
// while it is open. The order of a producer's batches is kept: all answers come in the order of the questions.
func (f *Front) inTxn(checked *checkedBatch, ask func(partition.Guard, *records.TransactionNote), refuse func(perr.Code, string)) {
	b, topic, replica, version, id := checked.Batch, checked.topic, checked.replica, checked.request.version, *checked.request.transactionalID
	at := producerAt{replica.ID(), b.ProducerID}
	if checked.txnOpen && !f.asking.any(at) {
		ask(0, nil)
		return
	}
	guard := f.asking.begin(at)
	replica.Tell(partition.BeginVerification{Guard: guard, Producer: b.ProducerID})
	fail := func(code perr.Code, why string) {
		end := partition.EndVerification{Guard: guard}
		if code.Retriable() {
			end.Retry = &partition.FirstBatchRefused{Producer: b.ProducerID, Epoch: b.ProducerEpoch, Sequence: b.BaseSequence}
		}
		replica.Tell(end)
		refuse(code, why)
		f.asking.end(at)
	}
	request := transaction.AddPartitions{ID: id, ProducerID: b.ProducerID, Epoch: b.ProducerEpoch,
		Partitions: []transaction.PartitionRecord{inTransaction(topic, at.id.Index)}, Verify: version < implicitProduce,
		WantNote: f.cluster.Newest().CarriesTransactions(topic.ID)}
	shell.Ask(f.cluster.ToTransactions(transaction.Shard(id)), request, func(a transaction.PartitionsAnswered, failed *shell.Failed) {
		if failed != nil {
			fail(perr.NotEnoughReplicas, failed.Text)
			return
		}
		f.toldOperator(id, a)
		if code := verified(messages.KeyProduce, version, abortableProduce, implicitProduce, a); code != perr.None {
			fail(code, a.Text)
			return
		}
		f.announce(a, func(announced bool) {
			if !announced {
				fail(perr.NotEnoughReplicas, "the SYNC mirrors of the transaction's other topics cannot be told yet that it includes this one: retry")
				return
			}
			if !request.WantNote {
				a.Note = nil
			}
			ask(guard, a.Note)
			f.asking.end(at)
		})
	})
}

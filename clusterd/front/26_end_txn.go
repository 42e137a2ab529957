package front

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core/access"
	"lockstep/actors/core/transaction"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// EndTxn v0–5. v2 brings PRODUCER_FENCED, v3 is flexible, v4 TRANSACTION_ABORTABLE, v5 a new producer epoch with each
// end. Success means that every marker is committed, on gated partitions by their mirrors too (C12); while that takes
// longer than a client should be kept waiting, it is told to ask again.

func (f *Front) endTxn(r *kmsg.EndTxnRequest, from Client, slot *Slot) {
	resp := r.ResponseKind().(*kmsg.EndTxnResponse)
	resp.ProducerID, resp.ProducerEpoch = -1, -1
	if !f.may(from, access.Write, access.TransactionalID, r.TransactionalID) {
		resp.ErrorCode = int16(perr.TransactionalIdAuthorizationFailed)
		slot.Reply(resp)
		return
	}
	answer := func(code perr.Code) {
		resp.ErrorCode = int16(perr.ForVersion(messages.KeyEndTxn, r.Version, code))
		slot.Reply(resp)
	}
	ask := func(fresh int64) {
		request := transaction.EndTxn{Topics: topicClasses{f.broker, f.cluster.Newest()},
			ID: r.TransactionalID, ProducerID: r.ProducerID, Epoch: r.ProducerEpoch,
			Commit: r.Commit, Bump: r.Version >= 5, Fresh: fresh}
		askTransaction(f, r.TransactionalID, request, func(a transaction.Ended, code perr.Code) {
			if a.RenewTimeoutMs > 0 {
				renewal := transaction.InitProducerID{ID: r.TransactionalID, TimeoutMs: a.RenewTimeoutMs, ExpectedID: a.ProducerID, ExpectedEpoch: a.Epoch}
				f.startProducer(renewal, answer, func(id int64, epoch int16) {
					resp.ProducerID, resp.ProducerEpoch = id, epoch
					answer(perr.None)
				})
				return
			}
			if code == perr.None {
				code, resp.ProducerID, resp.ProducerEpoch = a.Code, a.ProducerID, a.Epoch
			}
			answer(code)
		})
	}
	if r.Version < 5 || !transaction.NeedsFresh(r.ProducerEpoch) {
		ask(-1)
		return
	}
	f.broker.ProducerID(func(id int64, why string) {
		if id < 0 {
			f.log.Warn("cannot allocate a producer id", "reason", why)
			answer(perr.CoordinatorLoadInProgress)
			return
		}
		ask(id)
	})
}

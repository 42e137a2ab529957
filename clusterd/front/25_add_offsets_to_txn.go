package front

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core/access"
	"lockstep/actors/core/transaction"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// AddOffsetsToTxn v0–4: the transaction will commit offsets of a consumer group. v2 brings PRODUCER_FENCED, v3 is
// flexible, v4 TRANSACTION_ABORTABLE.

func (f *Front) addOffsetsToTxn(r *kmsg.AddOffsetsToTxnRequest, from Client, slot *Slot) {
	resp := r.ResponseKind().(*kmsg.AddOffsetsToTxnResponse)
	code := perr.None
	switch {
	case !f.may(from, access.Write, access.TransactionalID, r.TransactionalID):
		code = perr.TransactionalIdAuthorizationFailed
	case !f.may(from, access.Read, access.Group, r.Group):
		code = perr.GroupAuthorizationFailed
	case r.Group == "":
		code = perr.InvalidGroupId
	}
	if code != perr.None {
		slot.fail(r, code, "")
		return
	}
	request := transaction.AddPartitions{ID: r.TransactionalID, ProducerID: r.ProducerID, Epoch: r.ProducerEpoch, Groups: []string{r.Group}, Explicit: true}
	askTransaction(f, r.TransactionalID, request, func(a transaction.PartitionsAnswered, code perr.Code) {
		if code == perr.None {
			code = a.Code
			f.toldOperator(r.TransactionalID, a)
			if code == perr.TransactionAbortable && r.Version < 4 {
				code = perr.InvalidTxnState
			}
		}
		resp.ErrorCode = int16(perr.ForVersion(messages.KeyAddOffsetsToTxn, r.Version, code))
		slot.Reply(resp)
	})
}

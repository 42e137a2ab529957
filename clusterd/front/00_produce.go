package front

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
	"lockstep/clusterd/internal/connection"
	"lockstep/protocol/batch"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// Produce v3–14. v5 brings the log start, v7 zstd, v8 per-record errors and texts, v9 is flexible, v10
// leader hints, v11 TRANSACTION_ABORTABLE, v12 adds partitions to transactions by itself, v13 topic ids, v14 the two errors of synchronous mirroring: older versions get them
// mapped down, with the same text naming the mirror (D29).
//
// The connection's reader checks the batches here, and its produceRouter sends them on. The partition actor fences,
// orders and appends. The HW actor decides when, and with what error, the response comes.

// produce is a request in flight. It belongs to the connection's reader until it is submitted, and then to the router.
type produce struct {
	version         int16
	acks            int16
	transactionalID *string
	from            Client
	slot            *Slot
	traffic         *Traffic
	img             *image.Image
	now             core.Now
	memory          *connection.Budget
	grown           int64 // bytes taken from memory

	resp    *kmsg.ProduceResponse
	batches []checkedBatch
	pending int // batches without a confirmation
	failed  bool
	gated   bool // some batch waits for a mirror
}

// checkedBatch is a valid batch on its way to the partition's leader.
type checkedBatch struct {
	partition.AppendBatch
	request *produce
	topic   *image.Topic
	replica *broker.Replica
	txnOpen bool // the leader had the producer's transaction open when the batch arrived
	out     *kmsg.ProduceResponseTopicPartition
}

func (f *Front) produce(r *kmsg.ProduceRequest, from Client, slot *Slot) {
	p := &produce{version: r.Version, acks: r.Acks, transactionalID: r.TransactionID, from: from, slot: slot, traffic: f.traffic,
		img: f.broker.Image(), now: f.cluster.Now(), resp: r.ResponseKind().(*kmsg.ProduceResponse), memory: &f.memory.Recompressed}
	denied := f.mayNotWriteTransactions(r, from)
	for i := range r.Topics {
		rt := &r.Topics[i]
		topic, unknown := f.topicFor(from, access.Write, p.img, rt.Topic, rt.TopicID, r.Version >= 13)
		if denied {
			unknown = perr.TransactionalIdAuthorizationFailed
		}
		at := kmsg.ProduceResponseTopic{Topic: rt.Topic, TopicID: rt.TopicID,
			Partitions: make([]kmsg.ProduceResponseTopicPartition, len(rt.Partitions))}
		p.resp.Topics = append(p.resp.Topics, at)
		for j := range rt.Partitions {
			rp := &rt.Partitions[j]
			out := &at.Partitions[j]
			*out = kmsg.NewProduceResponseTopicPartition()
			out.Partition = rp.Partition
			out.BaseOffset, out.LogAppendTime, out.LogStartOffset = -1, -1, -1
			if unknown != perr.None {
				p.refuse(out, unknown, "")
				continue
			}
			f.checkBatch(p, r, topic, rp, out)
		}
	}
	if from.conn != nil {
		from.conn.produces.submit(p)
		return
	}
	router := &produceRouter{front: f}
	router.submit(p)
	router.close()
}

// mayNotWriteTransactions: with one transactional batch the request is refused as a whole, whatever else it carries.
func (f *Front) mayNotWriteTransactions(r *kmsg.ProduceRequest, from Client) bool {
	if !f.access.On || r.TransactionID != nil && f.may(from, access.Write, access.TransactionalID, *r.TransactionID) {
		return false
	}
	for i := range r.Topics {
		for j := range r.Topics[i].Partitions {
			if b, _, err := batch.Parse(r.Topics[i].Partitions[j].Records); err == nil && b.IsTransactional() {
				return true
			}
		}
	}
	return false
}

// patience is 90 % of what the client said it will wait, so that it hears the reason (R10).
func patience(timeoutMs int32) time.Duration {
	whole := time.Duration(max(timeoutMs, 0)) * time.Millisecond
	if !answerBeforeClientGivesUp {
		return whole
	}
	return whole * 9 / 10
}

// checkBatch adds one partition's batch to p.batches, or refuses it.
func (f *Front) checkBatch(p *produce, r *kmsg.ProduceRequest, topic *image.Topic, rp *kmsg.ProduceRequestTopicPartition,
	out *kmsg.ProduceResponseTopicPartition) {
	replica, view, code := f.leaderHere(topic, rp.Partition)
	switch {
	case r.Acks < -1 || r.Acks > 1:
		p.refuse(out, perr.InvalidRequiredAcks, "acks must be -1, 0 or 1")
		return
	case code != perr.None:
		p.hintLeader(out, topic, rp.Partition, view)
		p.refuse(out, code, "")
		return
	}
	if why := f.control.Witness.Withholds(p.img, topic.ID); why != "" {
		p.refuse(out, perr.NotLeaderOrFollower, why)
		return
	}
	rules := f.rulesOf(topic)
	b, bad := batch.Produced(rp.Records, rules.at(p.now.Wall, r.Version))
	if bad == nil {
		b, bad = p.recompress(b, rules)
	}
	switch {
	case bad != nil:
		// The batch is refused whole; the list tells the client which records it owes that to (compat-P03).
		for _, record := range bad.Records {
			out.ErrorRecords = append(out.ErrorRecords, kmsg.ProduceResponseTopicPartitionErrorRecord{
				RelativeOffset: record.Index, ErrorMessage: text(record.Text)})
		}
		p.refuse(out, bad.Code, bad.Text)
		return
	case b.IsTransactional() && (r.TransactionID == nil || *r.TransactionID == ""):
		p.refuse(out, perr.TransactionalIdAuthorizationFailed, "a transactional record batch needs a transactional id in its request")
		return
	}
	acks := r.Acks
	if !passAcksAll {
		acks = 1
	}
	deadline := p.now.Mono + patience(r.TimeoutMillis).Nanoseconds()
	p.gated = p.gated || acks == -1 && len(p.img.Sync[topic.ID].Gates) > 0
	p.batches = append(p.batches, checkedBatch{
		AppendBatch: partition.AppendBatch{Batch: b, Acks: acks, Deadline: deadline, Client: p.from.ID, Weak: rules.weak},
		request:     p, topic: topic, replica: replica, out: out, txnOpen: b.IsTransactional() && view.Txns.Has(b.ProducerID, b.ProducerEpoch),
	})
}

// refuse maps the code down to what the client's version knows; the text stays whole (D29).
func (p *produce) refuse(out *kmsg.ProduceResponseTopicPartition, code perr.Code, why string) {
	if why == "" {
		why = code.Message()
	}
	p.traffic.refused(messages.KeyProduce, code)
	p.failed = true
	out.ErrorCode = int16(perr.ForVersion(messages.KeyProduce, p.version, code))
	out.ErrorMessage = text(why)
}

// respond completes the request once all its batches are confirmed.
func (p *produce) respond() {
	p.memory.Give(p.grown)
	switch {
	case p.acks != 0:
		p.slot.Paced = p.gated && !p.failed
		p.slot.Reply(p.resp)
	case p.failed:
		p.slot.HangUp()
	default:
		p.slot.Silent()
	}
}

// hintLeader tells v10 clients where the leader is, as far as this broker knows.
func (p *produce) hintLeader(out *kmsg.ProduceResponseTopicPartition, topic *image.Topic, index int32, view partition.View) {
	b, epoch, ok := leaderHint(p.img, topic, index, view)
	if !ok || p.version < 10 {
		return
	}
	out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = int32(b.ID), int32(epoch)
	for _, known := range p.resp.Brokers {
		if known.NodeID == int32(b.ID) {
			return
		}
	}
	n := kmsg.NewProduceResponseBroker()
	n.NodeID, n.Rack = int32(b.ID), text(p.img.Nodes[b.ID].Rack)
	n.Host, n.Port = p.from.at.told(b)
	p.resp.Brokers = append(p.resp.Brokers, n)
}

package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/protocol/batch"
)

const (
	copierID  = "copier" // also its group
	sinkID    = "sink"
	quitterID = "quitter"
	updaterID = "updater"

	transactional = 0x10 // a batch attribute
	// transactionTag marks the values of transactions, which are not among the model's records.
	transactionTag = 1 << 60
	// localTopic is not mirrored.
	localTopic     = "local"
	quitterTimeout = 4 * sec
	// bothOutputs is for commands, because the topics of a transaction must move together.
	bothOutputs = "app-out-.*"
)

// outputTopics get one record of each transaction. The operator only purges and moves them.
var outputTopics = []string{"app-out-1", "app-out-2"}

// transactor is a transactional producer.
type transactor struct {
	*app
	id       string
	legacy   bool // it uses the protocol before KIP-890
	timeout  int64
	header   batch.Batch
	sequence map[string]int32
	started  *client // where header was issued; nil after any error
	last     *txn    // the newest
	position int64   // of the copier
}

func newTransactor(a *app, id string) *transactor {
	return &transactor{app: a, id: id, legacy: chance(a.random, 0.5), timeout: 800 * sec}
}

// send passes a request to a coordinator, and turns the error code that code picks from the response into an error.
func send[R kmsg.Response](t *transactor, c *client, kind int8, request kmsg.Request, code func(R) int16) (none R, _ error) {
	coordinator, ok := c.coordinator(t.id, kind)
	if !ok {
		return none, errNoCoordinator
	}
	ctx, cancel := t.env.WithTimeout(context.Background(), commandTimeout/2)
	defer cancel()
	response, err := coordinator.Request(ctx, request)
	if err != nil {
		return none, err
	}
	return response.(R), kerr.ErrorForCode(code(response.(R)))
}

func (t *transactor) initID(c *client, as batch.Batch) (*kmsg.InitProducerIDResponse, error) {
	request := &kmsg.InitProducerIDRequest{Version: 4, TransactionalID: &t.id, TransactionTimeoutMillis: int32(t.timeout / ms), ProducerID: as.ProducerID, ProducerEpoch: as.ProducerEpoch}
	return send(t, c, 1, request, func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
}

// restart starts a new instance, which fences the previous one and ends its transaction.
func (t *transactor) restart(c *client) error {
	t.started = nil
	got, err := t.initID(c, noProducer)
	if err != nil {
		return err
	}
	if t.last != nil && t.last.endedAt == 0 {
		t.model.ends(t.last)
	}
	t.started, t.sequence = c, map[string]int32{}
	t.header = batch.Batch{Attributes: transactional, ProducerID: got.ProducerID, ProducerEpoch: got.ProducerEpoch, LeaderEpoch: -1}
	return nil
}

// begin starts a transaction with one record in each of the topics.
func (t *transactor) begin(c *client, topics ...string) (*txn, error) {
	t.started, t.last = nil, t.model.begins(c.target)
	for _, topic := range topics {
		offset, err := t.produce(c, topic, t.last.number)
		if err != nil {
			return nil, err
		}
		t.last.offsets[topic] = offset
		t.model.wrote(t.last, topic)
	}
	return t.last, nil
}

func (t *transactor) produce(c *client, topic string, number int) (int64, error) {
	ctx, cancel := t.env.WithTimeout(context.Background(), commandTimeout/2)
	defer cancel()
	id, leader, err := c.locate(ctx, topic, 0)
	if err != nil {
		return 0, err
	}
	t.header.BaseSequence = t.sequence[topic]
	t.sequence[topic]++
	record := batch.Record{Timestamp: c.target.wall(), Key: fmt.Append(nil, t.id, t.random.IntN(8)), Value: binary.BigEndian.AppendUint64(nil, transactionTag|uint64(number))}
	request := produceRequest(id, -1, produceTimeout, batch.Build(t.header, []batch.Record{record}))
	if request.TransactionID = &t.id; t.legacy {
		request.Version, request.Topics[0].Topic = 11, topic
		add := &kmsg.AddPartitionsToTxnRequest{Version: 3, TransactionalID: t.id, ProducerID: t.header.ProducerID, ProducerEpoch: t.header.ProducerEpoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: []int32{0}}}}
		if _, err := send(t, c, 1, add, func(r *kmsg.AddPartitionsToTxnResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }); err != nil {
			return 0, err
		}
	}
	got, err := request.RequestWith(ctx, leader)
	if err != nil {
		return 0, err
	}
	return got.Topics[0].Partitions[0].BaseOffset, kerr.ErrorForCode(got.Topics[0].Partitions[0].ErrorCode)
}

func (t *transactor) sendOffset(c *client, offset int64) error {
	request := &kmsg.TxnOffsetCommitRequest{Version: 5, TransactionalID: t.id, Group: t.id, Generation: -1, ProducerID: t.header.ProducerID, ProducerEpoch: t.header.ProducerEpoch,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: outputTopics[0], Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}}
	if t.legacy {
		request.Version = 3
		add := &kmsg.AddOffsetsToTxnRequest{Version: 3, TransactionalID: t.id, ProducerID: t.header.ProducerID, ProducerEpoch: t.header.ProducerEpoch, Group: t.id}
		if _, err := send(t, c, 1, add, func(r *kmsg.AddOffsetsToTxnResponse) int16 { return r.ErrorCode }); err != nil {
			return err
		}
	}
	_, err := send(t, c, 0, request, func(r *kmsg.TxnOffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return err
}

// end commits or aborts the newest transaction.
func (t *transactor) end(c *client, commit bool) error {
	x, s, asked := t.last, c.target, t.world.now
	request := &kmsg.EndTxnRequest{Version: 5, TransactionalID: t.id, ProducerID: t.header.ProducerID, ProducerEpoch: t.header.ProducerEpoch, Commit: commit}
	if t.legacy {
		request.Version = 3
	}
	if commit && x.outcome != committed {
		x.outcome = commitUnknown
	}
	got, err := send(t, c, 1, request, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
	t.world.say("%s: transaction %d at %s: commit %v, error %v", t.id, x.number, s.id, commit, err)
	written := append(sortedKeys(x.offsets), outputTopics[0]) // a transaction without records has its offset there
	if out := t.model.topicAt(s, written[0]); errors.Is(err, os.ErrDeadlineExceeded) && out != nil && t.world.troubleAt < asked {
		if former := out.copies[s.index]; former.role == roleFormer && former.knewAt != 0 && former.knewAt < asked {
			t.world.fail(ruleExactlyOnce+" no response to a commit at the former writer", "%s knows that the writes have moved, and does not respond", s.id)
		}
	}
	if err != nil {
		return err
	}
	x.site = s
	if t.model.ends(x); commit {
		x.outcome = committed
		t.world.cover(coverCommit)
	} else {
		t.world.cover(coverAbort)
	}
	if !t.legacy {
		t.header.ProducerID, t.header.ProducerEpoch, t.sequence = got.ProducerID, got.ProducerEpoch, map[string]int32{}
	}
	if x.began == s {
		t.started = c
	}
	return nil
}

// copy is a consume-transform-produce loop. Sometimes it has nothing to write, aborts, or has its group deleted.
func (t *transactor) copy(ctx context.Context) error {
	c, m := t.connect(outputTopics[0]), t.model
	if former := t.pointedAt(outputTopics[0], roleFormer); former != nil && t.world.witness == nil && chance(t.random, 0.2) {
		c = former // an instance that restarts with its site
	}
	if c == nil {
		return errNoSite
	}
	f := m.offsetFact(copierID, m.topicAt(c.target, outputTopics[0]))
	if t.started != c {
		if err := t.resume(c, f); err != nil || !m.owns(c.target, f) {
			return err
		}
	}
	topics := outputTopics
	switch draw := t.random.IntN(20); {
	case draw == 0:
		t.last = nil
		defer t.idle()
		return t.run.deleteGroup(ctx, c, copierID)
	case draw < 6 && t.position > 0 && t.position <= logEndAt(c.target, f.topic): // the operator may have cut the log
		topics = nil
		defer t.idle()
	}
	x, err := t.begin(c, topics...)
	if err != nil {
		return err
	}
	if x.position = t.position - 1; topics != nil { // each transaction has another offset, within the log
		x.position = x.offsets[outputTopics[0]] + 1
	}
	if err := t.sendOffset(c, x.position); err != nil || chance(t.random, 0.1) {
		return errors.Join(err, t.end(c, false))
	}
	if topics == nil && chance(t.random, 0.5) && t.commitsAfterMove(x) {
		return nil
	}
	i, what := len(f.versions), "offset of a transaction"
	if topics == nil {
		what += " without records"
	}
	return m.change(f, c.target, version{value: itoa(x.position), what: what}, func() error {
		err := t.end(c, true)
		if err == nil && i < len(f.versions) {
			f.versions[i].synced, t.position = ^x.exposed, x.position
		}
		return err
	})
}

// commitsAfterMove waits, and sends the commit of a transaction without records to the new writer if there is one.
// That site lacks the offset, so it must refuse.
func (t *transactor) commitsAfterMove(x *txn) bool {
	t.dawdle(logUniform(t.random, 100*ms, 10*sec))
	c := t.connect(outputTopics[0])
	if c == nil || c.target == x.began {
		// A restored site has no trace of the transaction, and an older client's commit is the same request as its last one.
		return c == nil || t.model.excuse(restoredSite, t.legacy && t.model.sites[x.began.index].damagedAt >= x.beganAt)
	}
	request := &kmsg.EndTxnRequest{Version: 5, TransactionalID: t.id, ProducerID: t.header.ProducerID, ProducerEpoch: t.header.ProducerEpoch, Commit: true}
	if t.legacy {
		request.Version = 3
	}
	_, err := send(t, c, 1, request, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
	if err == nil && !x.exempt && !t.model.excuse(unsyncedTransaction, x.exposed != 0 || x.uncovered != 0) {
		t.world.fail(ruleExactlyOnce+" a commit succeeds without its offset", "%s commits transaction %d, whose offset is at %s", c.target.id, x.number, x.began.id)
	}
	return true
}

// logEndAt is the end of an output topic at its leader, or 0 without one.
func logEndAt(s *site, t *modelTopic) int64 {
	id := core.PartitionID{Topic: t.id}
	if leader := s.proc.newest.Leader(id); leader != core.NoReplica {
		return int64(s.ends(leader, id))
	}
	return 0
}

// idle leaves time for a move before the next transaction overwrites the offset.
func (t *transactor) idle() {
	t.started = nil
	t.dawdle(logUniform(t.random, 100*ms, 10*sec))
}

// resume starts the copier at its group's offset, which also tells how its last transaction ended.
func (t *transactor) resume(c *client, f *fact) error {
	m, s, asked := t.model, c.target, t.world.now
	if !m.owns(s, f) {
		writer, former := f.topic.root(s), f.topic.copies[s.index]
		if writer == nil || former.role != roleFormer || former.knewAt == 0 {
			return errNoSite
		}
		owed := f.owed[writer.index]
		offset, ok := c.committedOffset(copierID, outputTopics[0], 0)
		stillKnows := f.topic.copies[s.index].knewAt == former.knewAt // a forced release may have reopened it meanwhile
		if ok && offset >= 0 && m.rolesChangedAt < asked && stillKnows && !f.allows(min(owed, f.owed[writer.index]), itoa(offset)) {
			t.world.fail(ruleExactlyOnce+" the former writer hands out a stale offset", "%s knows that %s has taken over, and tells the copier to resume at %d", s.id, writer.id, offset)
		}
		return errNoSite
	}
	if err := t.restart(c); err != nil {
		return err
	}
	value, err := m.readFact(f, c, true)
	if x := t.last; err == nil && x != nil && x.outcome == commitUnknown && x.position != t.position && m.rolesChangedAt < asked {
		if x.outcome = notCommitted; value == itoa(x.position) {
			x.outcome = committed
		} else if m.excuse(splitBrain, x.began != s && x.uncovered.has(s)) {
			x.outcome = commitUnknown // the other writer may have committed it
		}
		m.ends(x)
	}
	if t.position, _ = strconv.ParseInt(value, 10, 64); err != nil { // no offset means 0
		t.started = nil
	} else {
		t.last = nil
	}
	return err
}

// quit opens a transaction under a new id, and never ends it.
func (t *transactor) quit(context.Context) error {
	c := t.connect(outputTopics[0])
	if c == nil {
		return errNoSite
	}
	t.id, t.timeout = fmt.Sprint(quitterID, len(t.model.transactions)), quitterTimeout
	if t.last = nil; t.restart(c) != nil {
		return errNoCoordinator
	}
	_, err := t.begin(c, outputTopics[1])
	t.last.abandoned = true
	t.dawdle(quitterTimeout)
	return err
}

// update writes transactions to compacted topics, and leaves half of them to be aborted by the next.
func (t *transactor) update(context.Context) error {
	name := t.anyTopic()
	c := t.connect(name)
	if c == nil || !slices.ContainsFunc(t.model.topicAt(c.target, name).copies, topicCopy.compacts) || t.restart(c) != nil {
		return errNoSite
	}
	_, err := t.begin(c, name)
	if t.sleep(within(t.random, 0, sec)); err == nil && chance(t.random, 0.5) {
		return t.end(c, true) // the replicas must agree on either outcome
	}
	return err
}

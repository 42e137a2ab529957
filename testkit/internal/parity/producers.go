package parity

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/batch"
	"lockstep/testkit/datacenter"
)

const transactionalBatch = 0x10

// producer is one instance of an idempotent or transactional producer.
type producer struct {
	id    int64
	epoch int16
	next  map[partition]int32
	last  map[partition]batch.Batch
	open  map[partition]bool // where its transaction has records
	moved bool               // it started before a move, and has no successor
}

// instance chooses a producer: the newest with a transactional id, or the one that it replaced.
type instance struct {
	Transaction string
	Replaced    bool
}

func (g *generator) transactional() instance {
	return instance{g.prefix + pick(g, "x", "x", "y"), g.rarely()}
}

func (g *generator) anyProducer() instance {
	return pick(g, instance{}, g.transactional(), g.transactional())
}

func (i instance) id() *string {
	if i.Transaction == "" {
		return nil
	}
	return &i.Transaction
}

// producer starts the first instance if there is none.
func (s *session) producer(i instance) *producer {
	if len(s.producers[i.Transaction]) == 0 {
		s.start(i, -1, -1)
	}
	switch all := s.producers[i.Transaction]; {
	case len(all) == 0:
		return newProducer(-1, -1)
	case i.Replaced && len(all) > 1:
		return all[len(all)-2]
	default:
		return all[len(all)-1]
	}
}

// restartProducers does what an application must after a move. Only an open transaction without group offsets can go on.
func (s *session) restartProducers() (shown string) {
	for _, id := range slices.Sorted(maps.Keys(s.producers)) {
		if id == "" {
			continue
		}
		i := instance{Transaction: id}
		p := s.producer(i)
		if len(p.open) == 0 || s.usesOffsets[id] {
			shown += s.start(i, -1, -1)
			continue
		}
		p.moved = true
		// No client retries a batch of a transaction that has ended.
		maps.DeleteFunc(p.last, func(at partition, _ batch.Batch) bool { return !p.open[at] })
	}
	return shown
}

// writer is a producer that is about to add to a transaction. One that has moved can only add records to its open one.
func (s *session) writer(i instance, offsets bool) *producer {
	if p := s.producer(i); !p.moved || len(p.open) > 0 && !offsets {
		return p
	}
	s.start(i, -1, -1)
	return s.producer(instance{Transaction: i.Transaction})
}

func newProducer(id int64, epoch int16) *producer {
	return &producer{id: id, epoch: epoch, next: map[partition]int32{}, last: map[partition]batch.Batch{}, open: map[partition]bool{}}
}

func (s *session) start(i instance, id int64, epoch int16) string {
	resp := send[*kmsg.InitProducerIDResponse](s, &kmsg.InitProducerIDRequest{Version: 4, TransactionalID: i.id(), TransactionTimeoutMillis: 900_000,
		ProducerID: id, ProducerEpoch: epoch})
	if resp.ErrorCode == 0 && s.failure == nil {
		for _, p := range s.producers[i.Transaction] {
			p.moved = false
		}
		s.producers[i.Transaction] = append(s.producers[i.Transaction], newProducer(resp.ProducerID, resp.ProducerEpoch))
	}
	return show(resp)
}

func (g *generator) initProducer() (string, func(*session) string) {
	i, bump := g.anyProducer(), g.rng.IntN(3) == 0
	return words(show(i), "bump", bump), func(s *session) string {
		if !bump {
			return s.start(i, -1, -1)
		}
		p := s.producer(i)
		// Kafka aborts the successor's open transaction before it refuses a replaced producer. The pair only refuses it.
		if i.Replaced && s.state(i) == "Ongoing" {
			return ""
		}
		return s.start(i, p.id, p.epoch)
	}
}

func (g *generator) produceInOrder() (string, func(*session) string) {
	i, to, records, version := g.anyProducer(), g.partition(), g.records(), g.version(3, 11)
	mode := pick(g, "next", "next", "next", "next", "next", "next", "again", "again", "gap", "unannounced")
	return words(show(i), to, len(records), "records,", mode), func(s *session) string {
		p, added := s.writer(i, false), ""
		header := batch.Batch{ProducerID: p.id, ProducerEpoch: p.epoch, BaseSequence: p.next[to]}
		if i.Transaction != "" {
			header.Attributes = transactionalBatch
		}
		// The new writer cannot know which partitions were added without a record, so it accepts all.
		if i.Transaction != "" && (mode != "unannounced" || p.moved) {
			added = show(send[*kmsg.AddPartitionsToTxnResponse](s, &kmsg.AddPartitionsToTxnRequest{Version: 3, TransactionalID: i.Transaction,
				ProducerID: p.id, ProducerEpoch: p.epoch, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: to.topic, Partitions: []int32{to.index}}}}))
		}
		b, sent := p.last[to]
		if mode == "gap" && sent { // a first batch needs sequence 0 or not, depending on whether the producer id is new
			header.BaseSequence += 5
		}
		if mode != "again" || !sent {
			b = batch.Build(header, records)
		}
		before := len(s.offsets[to])
		shown, acked := s.write(version, i.id(), to, b)
		if acked {
			p.last[to], p.next[to] = b, b.BaseSequence+b.Records
		}
		if len(s.offsets[to]) > before {
			p.open[to] = true
		}
		return added + shown
	}
}

func (g *generator) endTransaction() (string, func(*session) string) {
	i, commit := g.transactional(), g.rng.IntN(3) > 0
	return words(show(i), "commit", commit), func(s *session) string { return s.end(i, s.producer(i), commit) }
}

func (s *session) state(i instance) string {
	for _, t := range send[*kmsg.DescribeTransactionsResponse](s, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{i.Transaction}}).TransactionStates {
		return t.State
	}
	return ""
}

// end also waits for the markers, which Kafka writes after its response.
func (s *session) end(i instance, p *producer, commit bool) string {
	resp := send[*kmsg.EndTxnResponse](s, &kmsg.EndTxnRequest{Version: 3, TransactionalID: i.Transaction, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: commit})
	for range retryFor / pollInterval {
		if !strings.HasPrefix(s.state(i), "Prepare") {
			break
		}
		datacenter.Sleep(s.ctx, pollInterval)
	}
	if resp.ErrorCode == 0 {
		clear(p.open)
	}
	return show(resp)
}

// commitInTransaction ends the transaction too, because a move aborts an open one that has group offsets.
func (g *generator) commitInTransaction() (string, func(*session) string) {
	i, group, at, choice, commit := g.transactional(), g.group(), g.partition(), g.rng.IntN(100), !g.rarely()
	return words(show(i), group, at, "record", choice, "commit", commit), func(s *session) string {
		p := s.writer(i, true)
		added := send[*kmsg.AddOffsetsToTxnResponse](s, &kmsg.AddOffsetsToTxnRequest{Version: 3, TransactionalID: i.Transaction, ProducerID: p.id, ProducerEpoch: p.epoch, Group: group})
		if added.ErrorCode != 0 {
			return show(added)
		}
		s.usesOffsets[i.Transaction], s.usedGroups[group] = true, true
		committed := send[*kmsg.TxnOffsetCommitResponse](s, &kmsg.TxnOffsetCommitRequest{Version: 3, TransactionalID: i.Transaction, ProducerID: p.id, ProducerEpoch: p.epoch,
			Group: group, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: at.topic,
				Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: at.index, Offset: s.offset(at, choice, -1) + 1, LeaderEpoch: -1}}}}})
		return show(committed) + s.end(i, p, commit)
	}
}

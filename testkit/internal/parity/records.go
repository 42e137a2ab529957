package parity

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/batch"
)

// verifying keeps transactional writes apart. Kafka verifies concurrent ones together, and gives them all the error code for the
// request version of the first.
var verifying sync.Mutex

func (g *generator) records() (records []batch.Record) {
	for i := range pick(g, 1, 1, 2, 3) {
		r := batch.Record{Timestamp: g.stamp + g.rng.Int64N(100), Key: []byte(pick(g, "k", "l")), Value: fmt.Append(nil, g.made, ".", i)}
		switch g.rng.IntN(20) {
		case 0:
			r.Key = nil
		case 1:
			r.Value = nil
		case 2:
			r.Headers = []batch.Header{{Key: "padding", Value: make([]byte, 400)}}
		}
		records = append(records, r)
	}
	return records
}

// write produces a batch and notes its offsets.
func (s *session) write(version int16, transaction *string, p partition, b batch.Batch) (shown string, acked bool) {
	if transaction != nil && s.isKafka {
		verifying.Lock()
		defer verifying.Unlock()
	}
	resp := send[*kmsg.ProduceResponse](s, &kmsg.ProduceRequest{Version: version, TransactionID: transaction, Acks: -1, TimeoutMillis: 20_000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: p.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.index, Records: b.Bytes}}}}})
	for _, t := range resp.Topics {
		out := &t.Partitions[0]
		if acked = out.ErrorCode == 0; !acked {
			out.LogStartOffset, out.ErrorRecords = 0, nil // no client reads them, and Kafka fills them for only some errors
		} else if !slices.Contains(s.offsets[p], out.BaseOffset) {
			for i := range int64(b.Records) {
				s.offsets[p] = append(s.offsets[p], out.BaseOffset+i)
			}
		}
		s.rank(p, &out.BaseOffset)
		s.rank(p, &out.LogStartOffset)
	}
	return show(resp), acked
}

func (g *generator) produce() (string, func(*session) string) {
	p, version := g.partition(), g.version(3, 11)
	b := batch.Build(batch.Batch{ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1}, g.records())
	return words(p, b.Records, "records, version", version), func(s *session) string {
		shown, _ := s.write(version, nil, p, b)
		return shown
	}
}

func (s *session) list(version int16, isolation int8, p partition, timestamp int64) *kmsg.ListOffsetsResponse {
	return send[*kmsg.ListOffsetsResponse](s, &kmsg.ListOffsetsRequest{Version: version, ReplicaID: -1, IsolationLevel: isolation,
		Topics: []kmsg.ListOffsetsRequestTopic{{Topic: p.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: p.index, CurrentLeaderEpoch: -1, Timestamp: timestamp}}}}})
}

// stableOffset corrects Kafka's last stable offset, which lies below the log start after a purge into the batch of an open transaction.
func (s *session) stableOffset(stated, logStart int64) int64 {
	if s.isKafka {
		return max(stated, logStart)
	}
	return stated
}

func (g *generator) listOffsets() (string, func(*session) string) {
	p, isolation, version, timestamp := g.partition(), pick[int8](g, 0, 1), g.version(2, 7), pick(g, -1, -1, -2, g.stamp+g.rng.Int64N(100))
	return words(p, "isolation", isolation, "at", timestamp), func(s *session) string {
		resp := s.list(version, isolation, p, timestamp)
		for _, t := range resp.Topics {
			if isolation == 1 && timestamp == -1 && t.Partitions[0].ErrorCode == 0 {
				t.Partitions[0].Offset = s.stableOffset(t.Partitions[0].Offset, s.list(version, 0, p, -2).Topics[0].Partitions[0].Offset)
			}
			s.rank(p, &t.Partitions[0].Offset)
		}
		return show(resp)
	}
}

func (g *generator) deleteRecords() (string, func(*session) string) {
	p, choice, all, version := g.partition(), g.rng.IntN(100), g.rarely(), g.version(0, 2)
	return words(p, "record", choice, "all", all), func(s *session) string {
		offset := s.offset(p, choice, -1)
		if all {
			offset = -1
		}
		resp := send[*kmsg.DeleteRecordsResponse](s, &kmsg.DeleteRecordsRequest{Version: version, TimeoutMillis: 20_000,
			Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: p.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: p.index, Offset: offset}}}}})
		for _, t := range resp.Topics {
			s.rank(p, &t.Partitions[0].LowWatermark)
		}
		return show(resp)
	}
}

// fetch reads to the end as a consumer does, from a record or from the start of the log.
func (g *generator) fetch() (string, func(*session) string) {
	p, isolation, version, choice := g.partition(), pick[int8](g, 0, 1), g.version(5, 12), pick(g, -1, g.rng.IntN(100))
	return words(p, "isolation", isolation, "record", choice), func(s *session) string {
		offset := s.offset(p, max(choice, 0), -1)
		if choice < 0 || offset < 0 {
			for _, t := range s.list(7, 0, p, -2).Topics {
				offset = max(t.Partitions[0].Offset, 0)
			}
		}
		var seen []string
		for {
			asked := kmsg.NewFetchRequestTopicPartition()
			asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = p.index, offset, 1<<20
			req := kmsg.NewPtrFetchRequest()
			req.Version, req.ReplicaID, req.IsolationLevel = version, -1, isolation
			req.Topics = []kmsg.FetchRequestTopic{{Topic: p.topic, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
			resp := send[*kmsg.FetchResponse](s, req)
			if len(resp.Topics) == 0 {
				return show(resp)
			}
			out := &resp.Topics[0].Partitions[0]
			records, next := consume(out, offset)
			if seen = append(seen, records...); next > offset {
				offset = next
				continue
			}
			out.RecordBatches, out.AbortedTransactions, out.LastStableOffset = nil, nil, s.stableOffset(out.LastStableOffset, out.LogStartOffset)
			s.rank(p, &out.HighWatermark)
			s.rank(p, &out.LastStableOffset)
			s.rank(p, &out.LogStartOffset)
			return strings.Join(seen, " ") + " " + show(resp)
		}
	}
}

// consume shows everything from offset on but the markers of transactions, and the records of those that are listed as aborted.
func consume(p *kmsg.FetchResponseTopicPartition, offset int64) (seen []string, next int64) {
	next = offset
	aborted := slices.Clone(p.AbortedTransactions)
	for rest := p.RecordBatches; len(rest) > 0; {
		b, after, err := batch.Parse(rest)
		if err != nil {
			return append(seen, err.Error()), next
		}
		rest, next = after, max(next, b.LastOffset()+1)
		covers := func(t kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
			return t.ProducerID == b.ProducerID && t.FirstOffset <= b.BaseOffset
		}
		if !b.IsControl() && b.IsTransactional() && slices.ContainsFunc(aborted, covers) {
			continue
		}
		err = b.Each(0, func(r batch.Record) bool {
			switch {
			case r.Offset < offset:
			case b.IsControl() && b.IsTransactional():
				aborted = slices.DeleteFunc(aborted, covers)
			default:
				seen = append(seen, fmt.Sprintf("%q=%q(%d %v %d)", r.Key, r.Value, r.Timestamp%1000, b.Codec(), len(r.Headers)))
			}
			return true
		})
		if err != nil {
			seen = append(seen, err.Error())
		}
	}
	return seen, next
}

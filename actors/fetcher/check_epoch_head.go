package fetcher

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// A producer's retry can put the last common batch at the same offset of a restored log, under a reused epoch and behind
// other records. Such an epoch begins at the end of the backup, so its first batch is compared too (R11).

// localBatch is a batch of our log, with the checksum that Destination.Tail gives.
type localBatch struct {
	base, last core.Offset
	crc        int64
}

func readBatch(home Destination, locator BatchLocator, id core.PartitionID, offset core.Offset) (b localBatch, err error) {
	if b.base, b.last, err = locator.BatchAt(id, offset); err == nil {
		b.crc, err = home.Tail(id, b.last)
	}
	if err != nil {
		return b, partitionError{perr.KafkaStorageError, fmt.Sprintf("cannot read local offset %d: %v", offset, err)}
	}
	return b, nil
}

// epochHead returns the first offset that both logs have of the last common epoch, if a restore may have reused that.
func (r *check) epochHead() (head core.Offset, doubted bool) {
	at := slices.IndexFunc(r.epochs, func(e partition.EpochStart) bool { return e.Epoch == r.endEpoch })
	if at < 0 || r.code != perr.None || !r.stated || !compareEpochHeads {
		return 0, false
	}
	head = max(r.epochs[at].Start, r.begin, r.start)
	return head, head < r.common() && (r.mayReuseEpochs || r.accepted || r.rejoining && r.ungated)
}

// askEpochHeads uses one request, because a restore puts all partitions in doubt.
func askEpochHeads(ctx context.Context, conn *Conn, m *mirrorRun, version int16, results map[core.PartitionID]*check) error {
	locator, ok := m.home().(BatchLocator)
	if !ok {
		return nil
	}
	req, heads := newProbeRequest(version), map[core.PartitionID]localBatch{}
	for id, r := range shell.Entries(m.env, results) {
		offset, doubted := r.epochHead()
		if !doubted {
			continue
		}
		if head, err := readBatch(m.home(), locator, id, offset); err != nil {
			r.code, r.text = perr.KafkaStorageError, err.Error()
		} else if head.crc >= 0 && head.last < r.common() {
			heads[id], r.code, r.text = head, perr.UnknownServerError, unanswered
			req.Topics = append(req.Topics, r.probeAt(r.start, head.last))
		}
	}
	if len(heads) == 0 {
		return nil
	}
	resp, err := do[*messages.FetchResponse](ctx, conn, req)
	if err != nil {
		return err
	}
	for id, p := range answersTo(m, resp, heads) {
		results[id].compareHead(heads[id], p)
	}
	return nil
}

// answersTo yields the partitions of a response that were asked for, and counts the others.
func answersTo[V *check | localBatch](m *mirrorRun, resp *messages.FetchResponse, asked map[core.PartitionID]V) iter.Seq2[core.PartitionID, *messages.FetchResponsePartition] {
	return func(yield func(core.PartitionID, *messages.FetchResponsePartition) bool) {
		for _, t := range resp.Responses {
			for i, p := range t.Partitions {
				id := core.PartitionID{Topic: t.TopicId, Index: p.PartitionIndex}
				if _, ok := asked[id]; !ok {
					m.count.foreign.Add(1)
				} else if !yield(id, &t.Partitions[i]) {
					return
				}
			}
		}
	}
}

func (r *check) compareHead(head localBatch, answer *messages.FetchResponsePartition) {
	r.code, r.text = perr.Code(answer.ErrorCode), ""
	if r.code == perr.None && answer.ComparedCrc != -1 && !r.sameBatch(head.last, head.crc, answer) {
		r.differs, r.uncompared, r.differsBelow = true, false, head.last+1
	}
}

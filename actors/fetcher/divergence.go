package fetcher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
	"lockstep/protocol/batch"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// BatchLocator is a Destination that knows where its batches begin and end. Without it, a log whose leader epochs
// cannot be trusted is copied again from the start.
type BatchLocator interface {
	// BatchAt returns the first and last offset of the leader's batch that holds offset. It may read from the disk.
	BatchAt(id core.PartitionID, offset core.Offset) (base, last core.Offset, err error)
}

// limitToShared restricts the epoch lookup of a log that has been writable here to the epochs that it shares with the
// source.
func (q *question) limitToShared(rejoin partition.Rejoin, view partition.View) {
	if !rejoin.Pending(view) {
		return
	}
	q.rejoining, q.unrelated = true, rejoin.End == core.Unknown
	q.ownTail = view.LEO - rejoin.Shared(view)
	q.ungated, q.tookOverIn = rejoin.MaxLEO != math.MaxInt64, max(q.tookOverIn, view.LastTakeover())
	last := core.NoEpoch
	for _, e := range view.Epochs {
		if e.Epoch <= q.last && (q.unrelated || e.Epoch <= rejoin.Epoch) {
			last = e.Epoch
		}
	}
	q.last = last
}

// partitionError fails the check of one partition and leaves the connection usable.
type partitionError struct {
	code perr.Code
	text string
}

func (e partitionError) Error() string { return e.text }

// refineCuts asks the follow-up questions for partitions whose truncation point the epoch lookup does not settle.
func refineCuts(ctx context.Context, conn *Conn, m *mirrorRun, version int16, results map[core.PartitionID]*check) error {
	if err := askEpochHeads(ctx, conn, m, version, results); err != nil {
		return err
	}
	restored := false
	for _, r := range results {
		restored = restored || r.rejoining && !r.unrelated && r.differs && rejoinDoubtsSiblings
	}
	for _, r := range shell.Entries(m.env, results) {
		if r.code != perr.None {
			continue
		}
		r.siblingDiffers = restored
		p := prober{conn: conn, version: version, home: m.home(), check: r}
		err := p.compareEpochStarts(ctx, m)
		if err == nil {
			err = p.findDivergence(ctx)
		}
		if err == nil {
			err = p.findAbortedStart(ctx)
		}
		if err == nil {
			err = p.checkTombstoneAge(ctx)
		}
		if failed, ok := errors.AsType[partitionError](err); ok {
			r.code, r.text = failed.code, failed.text
		} else if err != nil {
			return err
		}
	}
	return nil
}

// prober reads single batches of one partition at the source.
type prober struct {
	conn    *Conn
	version int16
	home    Destination
	*check
}

func newProbeRequest(version int16) *messages.FetchRequest {
	req := messages.NewPtrFetchRequest()
	req.SetVersion(version)
	req.ReplicaId, req.MaxBytes, req.IsolationLevel = -1, 1, 1
	return req
}

func (q question) probeAt(offset, compare core.Offset) messages.FetchRequestTopic {
	asked := messages.NewFetchRequestPartition()
	asked.Partition, asked.CurrentLeaderEpoch, asked.PartitionMaxBytes = q.id.Index, int32(q.epoch), 1
	asked.FetchOffset, asked.CompareOffset = int64(offset), int64(compare)
	return messages.FetchRequestTopic{TopicId: q.id.Topic, Partitions: []messages.FetchRequestPartition{asked}}
}

// probe fetches at offset as a read_committed consumer, and asks for the checksum of the batch that ends at compare.
func (p prober) probe(ctx context.Context, offset, compare core.Offset) (*messages.FetchResponsePartition, error) {
	req := newProbeRequest(p.version)
	req.Topics = append(req.Topics, p.probeAt(offset, compare))
	resp, err := do[*messages.FetchResponse](ctx, p.conn, req)
	if err != nil {
		return nil, err
	}
	if len(resp.Responses) != 1 || len(resp.Responses[0].Partitions) != 1 {
		return nil, partitionError{perr.UnknownServerError, unanswered}
	}
	answer := &resp.Responses[0].Partitions[0]
	if answer.ErrorCode != 0 {
		return nil, partitionError{perr.Code(answer.ErrorCode), fmt.Sprintf("comparing logs with the source at offset %d", offset)}
	}
	return answer, nil
}

// compareEpochStarts stands in for the checksum of a rejoin's last shared batch, if that was compacted. A site that was
// restored begins an epoch at the end of its backup, and the other site may know that epoch with another start.
func (p prober) compareEpochStarts(ctx context.Context, m *mirrorRun) error {
	at := slices.IndexFunc(p.epochs, func(e partition.EpochStart) bool { return e.Epoch == p.endEpoch })
	if !p.rejoining || !p.uncompared || at < 1 || p.epochs[at].Start <= max(p.begin, p.start) || !rejoinComparesEpochStarts {
		return nil
	}
	before := &check{question: p.question}
	before.last = p.endEpoch - 1
	if err := askEnds(ctx, p.conn, m, []question{before.question}, map[core.PartitionID]*check{p.id: before}); err != nil {
		return err
	}
	if before.code != perr.None {
		return partitionError{before.code, before.text}
	}
	p.differs = before.endEpoch != core.NoEpoch && before.endOffset != p.epochs[at].Start
	return nil
}

// findDivergence locates the last batch that both logs have, by checksum. It is needed when equal epochs may stand for
// different records: the source was restored from a backup, or the two copies have no recorded relation.
func (p prober) findDivergence(ctx context.Context) error {
	locator, ok := p.home.(BatchLocator)
	epochUnknown := p.last != core.NoEpoch && p.endEpoch == core.NoEpoch
	partsEarlier := p.differs || p.unverified || p.doubtsRejoin()
	needed := partsEarlier || p.unrelated || epochUnknown
	if !ok || !p.stated || !needed {
		return nil
	}
	end := p.next - p.ownTail
	if partsEarlier {
		end = cmp.Or(p.differsBelow, p.common()+1)
	}
	matched, err := lastMatch(max(p.begin, p.start), end, func(offset core.Offset) (comparison, error) {
		ours, err := readBatch(p.home, locator, p.id, offset)
		if err != nil {
			return comparison{}, err
		}
		answer, err := p.probe(ctx, p.start, ours.last)
		if err != nil {
			return comparison{}, err
		}
		return comparison{base: ours.base, last: ours.last, equal: p.sameBatch(ours.last, ours.crc, answer), unknown: ours.crc == -1 || answer.ComparedCrc == -1}, nil
	})
	p.compared, p.matched = err == nil, matched
	return err
}

// sameBatch reports whether the source has the local batch that ends at last. A producer's retry can put the same bytes
// at the same offset of a restored log, so the leader epoch must match too, if the source states it.
func (q question) sameBatch(last core.Offset, crc int64, theirs *messages.FetchResponsePartition) bool {
	epoch := core.LeaderEpoch(theirs.ComparedEpoch)
	return crc >= 0 && crc == theirs.ComparedCrc && (epoch == core.NoEpoch || epoch == partition.EpochAt(q.epochs, last) || !compareBatchEpochs)
}

// comparison is the result for one local batch. It is unknown if either side has compacted the batch or lacks it.
type comparison struct {
	base, last     core.Offset
	equal, unknown bool
}

// lastMatch bisects [from, to) and returns the end of the last batch found equal, or 0 if there is none.
//
// Batches that cannot be compared lie at the compacted head of a log or beyond the source's end, so the search first
// steps over them upwards and then downwards.
func lastMatch(from, to core.Offset, compare func(core.Offset) (comparison, error)) (core.Offset, error) {
	var matched core.Offset
	for _, upwards := range []bool{true, false} {
		for low, high := max(from, matched), to; low < high; {
			c, err := compare(low + (high-low)/2)
			switch {
			case err != nil:
				return 0, err
			case c.equal:
				matched, low = c.last+1, c.last+1
			case !c.unknown:
				to, high = c.base, c.base
			case upwards:
				low = c.last + 1
			default:
				high = c.base
			}
		}
	}
	return matched, nil
}

// findAbortedStart extends a deep truncation to the first record of every transaction that spans it and that the source
// aborted. The replicas have forgotten that those transactions were open there. They would ignore the abort markers,
// and read_committed consumers would see the records.
func (p prober) findAbortedStart(ctx context.Context) error {
	cut := p.cutPoint()
	if p.txns.KnowsOpenAt(cut) {
		return nil
	}
	for at := cut; at > max(p.begin, p.start); at = cut - p.recopy {
		answer, err := p.probe(ctx, at-1, core.Unknown)
		if err != nil {
			return err
		}
		first := min(at, max(core.Offset(answer.LastStableOffset), 0))
		for _, txn := range answer.AbortedTransactions {
			first = min(first, max(core.Offset(txn.FirstOffset), 0))
		}
		if first == at {
			break
		}
		p.recopy = cut - first
	}
	return nil
}

// checkTombstoneAge copies a compacted log again if the two copies parted more than delete.retention.ms ago. The source
// may have dropped tombstones since, and keeping the shared prefix would bring their keys back.
func (p prober) checkTombstoneAge(ctx context.Context) error {
	settings, ok := p.home.(TombstoneSettings)
	cut := p.cutPoint()
	if !ok || !p.rejoining || cut == 0 {
		return nil
	}
	retentionMs, compacted := settings.DeleteRetention(p.id.Topic)
	if !compacted {
		return nil
	}
	// After a takeover, the source's next batch is a control batch with the time of the takeover.
	answer, err := p.probe(ctx, cut, core.Unknown)
	if err != nil {
		return err
	}
	if next, _, err := batch.Parse(answer.Records); err == nil && p.home.Now().Wall-next.MaxTimestamp > retentionMs {
		p.recopy = cut
	}
	return nil
}

// cutPoint is where the logs diverge, or 0 if they share nothing or that is not known yet.
func (p prober) cutPoint() core.Offset {
	if p.compared {
		return p.matched
	}
	return p.common() + 1
}

// common is where the common history ends by the epochs alone, inclusive; Unknown: nothing is common, or the epoch that
// the source named is not in our log and it will be asked again.
func (r *check) common() core.Offset {
	end := min(r.next-r.ownTail, r.endOffset)
	known := false
	for i, e := range r.epochs {
		if known = known || e.Epoch == r.endEpoch; e.Epoch == r.endEpoch && i+1 < len(r.epochs) {
			end = min(end, r.epochs[i+1].Start)
		}
	}
	if !known || end <= max(r.begin, r.start) || !compareTails {
		return core.Unknown
	}
	return end - 1
}

// compare holds what the source has there against ours. A source that counts its epochs again after it was restored from
// an older copy has other records under the same epochs; nothing but the records says so (R11).
func (r *check) compare(m *mirrorRun, answer *messages.FetchResponsePartition) {
	at, theirs := r.common(), answer.ComparedCrc
	doubtful := r.doubtsEpochs()
	if r.uncompared = at != core.Unknown; at == core.Unknown || theirs == -1 && !doubtful {
		return
	}
	ours, err := m.home().Tail(r.id, at)
	if err != nil {
		r.code, r.text = perr.KafkaStorageError, fmt.Sprintf("cannot read the local record at offset %d: %v", at, err)
		return
	}
	known := ours != -1 && theirs != -1 // -1: the batch was compacted, or our log has changed and the answer is late
	r.differs, r.unverified, r.uncompared = known && !r.sameBatch(at, ours, answer), !known && doubtful, !known
}

// doubtsEpochs reports whether equal epochs may stand for different records. Two sites that take over from one source
// choose the same epochs, so that is possible if the source has given up committed records after a takeover.
// By the time an operator accepts that, the source may have filled their offsets again.
func (r *check) doubtsEpochs() bool {
	otherHistory := partition.MovedBetween(0, r.endEpoch) && r.common()+1 < r.hw && r.unclean <= r.adopted
	return (r.mayReuseEpochs || otherHistory || r.isRefilled()) && !r.rejoining
}

// doubtsRejoin is doubtsEpochs for a rejoin whose last common batch was compacted. A site that has lost records of the
// shared prefix may have written others in their place, under the same epoch.
func (r *check) doubtsRejoin() bool {
	lostShared := r.common()+1 < r.next-r.ownTail
	return r.rejoining && !r.unrelated && r.uncompared && (lostShared || r.siblingDiffers || r.isRefilled() || r.lostOwnRecords()) && rejoinDoubtsShortSource
}

// lostOwnRecords reports whether the source has copied more of an epoch that this site wrote than this site has. Only a
// mirror that gates reads uncommitted records, so otherwise this site was restored.
func (r *check) lostOwnRecords() bool {
	at := slices.IndexFunc(r.epochs, func(e partition.EpochStart) bool { return e.Epoch == r.endEpoch })
	return r.ungated && at >= 0 && r.endEpoch >= r.tookOverIn && r.endOffset > r.endOf(r.epochs[at])
}

func (r *check) isRefilled() bool { return r.accepted && r.common() >= r.listed }

// tailIsOf reports whether the first record that the source lacks was written in one of these epochs.
func (r *check) tailIsOf(epochs []int32) bool {
	first := core.NoEpoch
	for _, e := range slices.Backward(r.epochs) {
		if e.Epoch > r.endEpoch || e.Epoch == r.endEpoch && r.endOffset < r.endOf(e) {
			first = e.Epoch
		}
	}
	return slices.Contains(epochs, int32(first))
}

// endOf returns where an epoch of the local log ends.
func (q question) endOf(epoch partition.EpochStart) core.Offset {
	if next := slices.Index(q.epochs, epoch) + 1; next < len(q.epochs) {
		return q.epochs[next].Start
	}
	return q.next
}

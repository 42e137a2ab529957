package fetcher

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
	"lockstep/protocol"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// question is one partition of a divergence check.
type question struct {
	id        core.PartitionID
	topic     string
	attempt   uint64
	epoch     core.LeaderEpoch // the source epoch that is to be adopted; every request is fenced with it
	last      core.LeaderEpoch // latest epoch in our log
	next      core.Offset
	adopted   core.LeaderEpoch // the source epoch our log stands under, NoEpoch if it is a new leader's
	adoptedOf core.Incarnation // the source's process that counted it
	hw        core.Offset
	epochs    []partition.EpochStart // of our log
	begin     core.Offset            // log start of ours
	txns      partition.Transactions
	rejoining bool        // the log has been writable here and has not been truncated yet
	ownTail   core.Offset // how many offsets at the end of our log the source cannot have
	unrelated bool        // neither cluster has a record of mirroring this log from the other
	accepted  bool        // an operator has accepted the source's log
	listed    core.Offset // from where the source lacked our records when the operator was asked

	// These are set for a rejoin.
	ungated    bool             // this site has acknowledged records without the source
	tookOverIn core.LeaderEpoch // this site wrote the epochs from this one on
}

// check is what the source says of one partition.
type check struct {
	question
	code      perr.Code
	text      string
	endEpoch  core.LeaderEpoch
	endOffset core.Offset
	start     core.Offset
	stated    bool
	unclean   core.LeaderEpoch
	source    core.Incarnation // of the source that counted the epoch; zero: it states none
	differs   bool             // the source has another record where the common history ends
	begins    core.Offset      // the source's epoch, of a source that states nothing; Unknown: not learned
	noEpochs  bool             // the source has no epoch history for this log
	compared  bool             // the logs were compared batch by batch
	matched   core.Offset      // and are equal below this offset
	recopy    core.Offset      // shared offsets that a truncation must also remove
	copyEnd   core.Offset      // the source's log end if it is a copy itself, or Unknown

	compaction     partition.Compaction   // the source's settings, if the log is about to be realigned with it
	removal        *partition.RemovalMark // nil if the source does not track removals
	wroteTail      bool                   // see partition.AdoptSource.SourceWroteTail
	mayReuseEpochs bool                   // the source has no record of the process that our log was last aligned with
	unverified     bool                   // see partition.AdoptSource.Unverified
	uncompared     bool                   // one of the logs has compacted the batch where the common history ends
	differsBelow   core.Offset            // not 0: the logs differ below this offset, whatever is equal above it
	siblingDiffers bool                   // another partition of the rejoin shows that one of the sites was restored
	mayBeRestored  bool                   // see partition.AdoptSource.SourceMayBeRestored
}

// maxChecks bounds the requests of a check, in which each partition may be of another topic.
const maxChecks = protocol.TopicsPerRequest

// dueChecks moves every cursor that needs a check, and may have one now, to aligning.
func (f *fetcher) dueChecks(now time.Time) []question {
	var list []question
	for id, c := range shell.Entries(f.env, f.pending) {
		if len(list) == maxChecks {
			break
		}
		if c.phase != unaligned || now.Before(c.until) {
			continue
		}
		view, ok := f.mirror.home().View(id)
		if !ok {
			c.fail(now, perr.NotLeaderOrFollower, "the partition has no leader on this cluster")
			c.until = now.Add(c.pause.next(localPace))
			f.mirror.reports.failing(c, f.mono())
			continue
		}
		if !view.IsLeader { // the replica has not acted on its election yet
			c.until = now.Add(c.pause.next(localPace))
			continue
		}
		if f.waitsForNewer(c, view, now) {
			continue
		}
		c.phase = aligning
		c.next, c.last, c.gapEnd = view.LEO, core.NoEpoch, view.Sparse
		for _, e := range view.Epochs {
			if e.Start < view.LEO || view.LEO == view.LogStart { // of an emptied log the source may have lost the end
				c.last = e.Epoch
			}
		}
		if c.agreed != core.NoEpoch {
			// The partition actor named the epoch to ask for next; its view may lag behind it.
			c.last = c.agreed
		}
		f.mirror.count.alignments.Add(1)
		q := question{id: id, topic: c.Topic, attempt: c.attempt, epoch: c.SourceEpoch, last: c.last, next: c.next, adopted: view.Adopted, adoptedOf: view.AdoptedIncarnation, hw: view.HW,
			epochs: view.Epochs, begin: view.LogStart, txns: view.Txns, accepted: c.Accept, listed: c.ListedFrom}
		if local, known := f.mirror.home().Partition(id); known {
			q.tookOverIn = local.TakeoverEpoch // the log shows a takeover only from its first write until retention
		}
		q.limitToShared(c.Rejoin, view)
		list = append(list, q)
	}
	return list
}

// waitsForNewer is for the first metadata of a run, which may come from a broker that lags: what it states is lower than
// what the run before had mirrored, and to ask under it would make the copy DIVERGED. A source that was really restored
// goes on stating it (R3).
func (f *fetcher) waitsForNewer(c *cursor, view partition.View, now time.Time) bool {
	if !view.Mirroring || c.SourceEpoch >= view.Adopted || c.Accept || c.Rejoin.Pending(view) || now.Sub(c.Since) >= lowerAfter || !lowerEpochMustLast {
		return false
	}
	c.fail(now, perr.FencedLeaderEpoch, fmt.Sprintf("the source's metadata has stale leader epoch %d (epoch %d is already mirrored): waiting %s for newer metadata",
		c.SourceEpoch, view.Adopted, lowerAfter))
	c.until = now.Add(c.pause.next(epochPace))
	f.mirror.reports.failing(c, f.mono())
	f.mirror.refresh()
	return true
}

// check asks where our last epochs end at the source, where its log begins, and what it states of unclean
// elections. The three requests are fenced with the same epoch; a partition is answered only if all agree.
func (l *line) check(ctx context.Context, m *mirrorRun, addr string, list []question) ([]check, error) {
	ctx, cancel := m.env.WithTimeout(ctx, m.config.RequestTimeout)
	defer cancel()
	conn, err := l.open(ctx, m, addr)
	if err != nil {
		return nil, err
	}
	results := map[core.PartitionID]*check{}
	for _, q := range list {
		results[q.id] = &check{question: q, endEpoch: core.NoEpoch, unclean: core.NoEpoch, start: core.Unknown, begins: core.Unknown, copyEnd: core.Unknown}
	}
	err = askEnds(ctx, conn, m, list, results)
	if err == nil {
		err = askStarts(ctx, conn, m, list, results)
	}
	fetch := min(conn.newest(messages.KeyFetch), syncFetchVersion)
	for _, q := range list {
		fetch = min(fetch, conn.fetchVersion(q.id.Topic, q.topic))
	}
	if err == nil && fetch < syncFetchVersion {
		err = askLogEnds(ctx, conn, list, results)
	}
	if err == nil && fetch < fetchByID {
		err = confirmTopicIDs(ctx, conn, list, results)
	}
	if err == nil && fetch >= fetchByID {
		err = askUnclean(ctx, conn, m, fetch, list, results)
	}
	if err == nil {
		err = holdCycles(ctx, conn, m.home().ID(), results)
	}
	if err == nil && fetch >= fetchByID {
		err = refineCuts(ctx, conn, m, fetch, results)
	}
	if err == nil {
		err = askCompaction(ctx, conn, list, results)
	}
	if err == nil && fetch == syncFetchVersion {
		err = askBeginnings(ctx, conn, m, list, results)
	}
	if err != nil {
		l.close()
		m.count.requestFailures.Add(1)
		return nil, err
	}
	out := make([]check, 0, len(list))
	for _, q := range list {
		out = append(out, *results[q.id])
	}
	return out, nil
}

// fetchByID is the first version of Fetch that names topics by their ids.
const fetchByID = 13

// unanswered is what a partition keeps that the source left out of an answer.
const unanswered = "the partition is missing from the source's response"

// askEnds sends OffsetForLeaderEpoch. A log without records has no epoch to ask for: the source knows
// nothing we know, and there is nothing to cut.
func askEnds(ctx context.Context, conn *Conn, m *mirrorRun, list []question, results map[core.PartitionID]*check) error {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.Version = min(4, conn.newest(req.Key()))
	if req.Version < 2 {
		return tooOld("OffsetForLeaderEpoch", req.Version, 2)
	}
	req.ReplicaID = -1
	at := map[string]int{}
	for _, q := range list {
		if q.last == core.NoEpoch {
			continue
		}
		i, ok := at[q.topic]
		if !ok {
			i = len(req.Topics)
			at[q.topic] = i
			t := kmsg.NewOffsetForLeaderEpochRequestTopic()
			t.Topic = q.topic
			req.Topics = append(req.Topics, t)
		}
		p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		p.Partition, p.CurrentLeaderEpoch, p.LeaderEpoch = q.id.Index, int32(q.epoch), int32(q.last)
		req.Topics[i].Partitions = append(req.Topics[i].Partitions, p)
		results[q.id].code, results[q.id].text = perr.UnknownServerError, unanswered
	}
	if len(req.Topics) == 0 {
		return nil
	}
	resp, err := do[*kmsg.OffsetForLeaderEpochResponse](ctx, conn, req)
	if err != nil {
		return err
	}
	ids := topicIDs(list)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			r := results[core.PartitionID{Topic: ids[t.Topic], Index: p.Partition}]
			if r == nil || r.last == core.NoEpoch {
				m.count.foreign.Add(1)
				continue
			}
			r.code, r.text = perr.Code(p.ErrorCode), ""
			r.endEpoch, r.endOffset = core.LeaderEpoch(p.LeaderEpoch), core.Offset(p.EndOffset)
			if r.code == 0 && (r.endEpoch < 0 || r.endOffset < 0) {
				r.endEpoch, r.endOffset = core.NoEpoch, 0
			}
			if r.code == 0 && r.endEpoch > r.last {
				r.code, r.text = perr.UnknownServerError, fmt.Sprintf("requested the end offset of epoch %d, but the source returned epoch %d", r.last, r.endEpoch)
			}
		}
	}
	return nil
}

// askStarts sends ListOffsets for the log start.
func askStarts(ctx context.Context, conn *Conn, m *mirrorRun, list []question, results map[core.PartitionID]*check) error {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version = min(7, conn.newest(req.Key()))
	if req.Version < 4 {
		return tooOld("ListOffsets", req.Version, 4)
	}
	req.ReplicaID = -1
	at := map[string]int{}
	for _, q := range list {
		r := results[q.id]
		if r.code != 0 {
			continue
		}
		i, ok := at[q.topic]
		if !ok {
			i = len(req.Topics)
			at[q.topic] = i
			t := kmsg.NewListOffsetsRequestTopic()
			t.Topic = q.topic
			req.Topics = append(req.Topics, t)
		}
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.CurrentLeaderEpoch, p.Timestamp = q.id.Index, int32(q.epoch), earliest
		req.Topics[i].Partitions = append(req.Topics[i].Partitions, p)
		r.code, r.text = perr.UnknownServerError, unanswered
	}
	if len(req.Topics) == 0 {
		return nil
	}
	resp, err := do[*kmsg.ListOffsetsResponse](ctx, conn, req)
	if err != nil {
		return err
	}
	ids := topicIDs(list)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			r := results[core.PartitionID{Topic: ids[t.Topic], Index: p.Partition}]
			if r == nil {
				m.count.foreign.Add(1)
				continue
			}
			r.code, r.text, r.start = perr.Code(p.ErrorCode), "", core.Offset(p.Offset)
			if r.code == 0 && r.start < 0 {
				r.code, r.text = perr.UnknownServerError, fmt.Sprintf("the source reports log start offset %d", r.start)
			}
		}
	}
	return nil
}

const earliest = -2

func topicIDs(list []question) map[string]core.TopicID {
	ids := map[string]core.TopicID{}
	for _, q := range list {
		ids[q.topic] = q.id.Topic
	}
	return ids
}

// askUnclean asks for lastUncleanEpoch, which a truncation needs before the epoch is adopted (R11), and for the source's
// incarnation, which tells the epoch from that of a restored copy (R3). Only a
// fetch answer carries it, so this is a fetch that wants no data: it reports nothing, and what records it
// brings are dropped. A source that states nothing leaves stated false. It is asked last and by the topic's id: the two
// requests before name the topic, and another one may have the name by now (F34, I41).
func askUnclean(ctx context.Context, conn *Conn, m *mirrorRun, version int16, list []question, results map[core.PartitionID]*check) error {
	req := messages.NewPtrFetchRequest()
	req.SetVersion(version)
	req.ReplicaId, req.MaxBytes = -1, 1
	for _, q := range list {
		r := results[q.id]
		if r.code != 0 {
			continue
		}
		p := messages.NewFetchRequestPartition()
		p.Partition, p.CurrentLeaderEpoch, p.PartitionMaxBytes = q.id.Index, int32(q.epoch), 1
		// Inside the source's log whatever became of ours: an offset out of range would say nothing.
		p.FetchOffset = int64(r.start)
		p.CompareOffset, p.WantsWholeEpochs = int64(r.common()), true
		p.AdoptedIncarnation, p.AdoptedEpoch = q.adoptedOf, int32(q.adopted)
		if checkedByID {
			r.code, r.text = perr.UnknownServerError, unanswered
		}
		req.Topics = append(req.Topics, messages.FetchRequestTopic{TopicId: q.id.Topic, Partitions: []messages.FetchRequestPartition{p}})
	}
	if len(req.Topics) == 0 {
		return nil
	}
	resp, err := do[*messages.FetchResponse](ctx, conn, req)
	if err != nil {
		return err
	}
	for id, p := range answersTo(m, resp, results) {
		r := results[id]
		if checkedByID {
			r.code, r.text = perr.Code(p.ErrorCode), ""
		}
		r.removal, r.copyEnd = statedRemoval(p), core.Offset(p.CopyEnd)
		if p.ErrorCode == 0 && p.Evidence != nil && core.LeaderEpoch(p.Evidence.SourceEpoch) == r.epoch {
			r.stated, r.unclean, r.source = true, core.LeaderEpoch(p.Evidence.LastUncleanEpoch), p.Evidence.Incarnation
			r.wroteTail, r.mayBeRestored, r.mayReuseEpochs = r.tailIsOf(p.WholeEpochs), p.MayBeRestored, p.MayReuseEpochs
			r.compare(m, p)
		}
	}
	return nil
}

// askBeginnings asks a source that states nothing where its leader's epoch begins: what the leaders before it
// acknowledged lies below, and its own HW may be older (R14). Without an answer nothing is armed there.
func askBeginnings(ctx context.Context, conn *Conn, m *mirrorRun, list []question, results map[core.PartitionID]*check) error {
	var ask []question
	before := map[core.PartitionID]*check{}
	for _, q := range list {
		switch r := results[q.id]; {
		case r.code != 0 || r.stated:
		case q.epoch == 0:
			r.begins = r.start
		default:
			q.last = q.epoch - 1
			ask, before[q.id] = append(ask, q), &check{question: q}
		}
	}
	if len(ask) == 0 {
		return nil
	}
	if err := askEnds(ctx, conn, m, ask, before); err != nil {
		return err
	}
	for id, r := range before {
		if r.code == 0 && r.endEpoch != core.NoEpoch {
			results[id].begins = r.endOffset
		}
	}
	return nil
}

// cut is what this check may be about to cut.
func (r check) cut() cut {
	return cut{hw: r.hw, clean: r.stated && r.unclean <= r.adopted, skipped: r.skipped()}
}

func tooOld(api string, max, needed int16) error {
	return fmt.Errorf("the source supports %s up to version %d, but mirroring requires version %d", api, max, needed)
}

package fetcher

import (
	"cmp"
	"fmt"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/wire"
)

// receiveFetch reads the answer of the fetch that was out.
func (f *fetcher) receiveFetch(m fetched, now time.Time) {
	if f.flight == m.flight {
		f.flight = nil
	}
	if m.err != nil {
		f.data.close()
		f.landed(m.flight)
		if m.flight.kicked {
			return // we broke it ourselves, to ask for something else
		}
		f.mirror.count.requestFailures.Add(1)
		f.unreachable(now, m.err)
		text := m.err.Error()
		for id := range m.flight.asked {
			if c, ok := f.cursors[id]; ok {
				c.fail(now, perr.NetworkException, text)
				f.mirror.reports.failing(c, m.flight.sent)
				if c.byName && c.phase == fetching {
					c.restart() // the topic may be recreated before the source is reachable again
				}
			}
		}
		return
	}
	f.pause.reset()
	f.leader.heardAt = now
	defer f.obeyThrottle(m, now)
	f.offered = int(m.resp.MaxStreamRequests)
	f.laggards = now.Add(laggardWait)
	seen := map[core.PartitionID]bool{}
	if code := perr.Code(m.resp.ErrorCode); code != 0 {
		f.landed(m.flight)
		for id := range m.flight.asked {
			if c, ok := f.cursors[id]; ok {
				f.refused(c, m.flight.asked[id], code, "", now)
			}
		}
		return
	}
	for i := range m.resp.Responses {
		t := &m.resp.Responses[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			id := core.PartitionID{Topic: t.TopicId, Index: p.PartitionIndex}
			q, asked := m.flight.asked[id]
			c, ok := f.cursors[id]
			switch {
			case !asked || seen[id]:
				f.mirror.count.foreign.Add(1)
			case !ok || !c.current(q):
				// R3, model A1: another session, epoch or attempt has begun since.
				f.mirror.count.stale.Add(1)
			default:
				seen[id] = true
				c.flying--
				c.byName = m.resp.Version < idFetchVersion
				f.mirror.count.answers.Add(1)
				if m.resp.Version < syncFetchVersion && oldFetchIsAsync {
					q.sync = false // what it said of our replicas was not sent, or skipped
				}
				f.receivePartition(c, q, p, now)
			}
		}
	}
	f.landed(m.flight)
}

// landed closes the window of whatever a fetch asked and did not get.
func (f *fetcher) landed(fl *flight) {
	for id, q := range fl.asked {
		if c, ok := f.cursors[id]; ok && c.attempt == q.attempt && c.flying > 0 && c.flight == fl {
			c.flying--
			c.flight = nil
		}
	}
}

// receivePartition reads one current answer.
func (f *fetcher) receivePartition(c *cursor, q asked, p *messages.FetchResponsePartition, now time.Time) {
	c.flight = nil
	if c.anotherSource(p) {
		f.mirror.count.stale.Add(1)
		c.retryAlignment(now, epochPace)
		return
	}
	f.heed(c, q, p)
	f.leader.observe(p, q.sync, now)
	if code := perr.Code(p.ErrorCode); code != 0 {
		f.refused(c, q, code, "", now)
		return
	}
	if p.DivergingEpoch.EndOffset >= 0 {
		c.retryAlignment(now, epochPace)
		return
	}
	list, err := c.readBatches(q, p)
	if err != nil {
		f.corrupt(c, err, now)
		return
	}
	if q.sync {
		c.refuse = refusal{}
	}
	c.corrupt, c.stated = 0, p.Evidence != nil
	c.unsynced, c.successor = false, ""
	if c.stated {
		c.unsynced, c.successor = p.Evidence.Unsynced, core.ClusterID(wire.Escape(p.Evidence.Successor))
	}
	c.failed = failure{}
	c.pause.reset()
	end, size := q.offset, int64(0)
	for i := range list {
		end = core.Offset(list[i].LastOffset()) + 1
		size += int64(len(list[i].Bytes))
		c.records += int64(list[i].Records)
	}
	c.noteGaps(list)
	removal := statedRemoval(p)
	c.tracksRemovals = removal != nil
	c.bytes += size
	f.charge(c, size)
	c.rate.add(size, now)
	c.sourceHW = max(core.Offset(p.HighWatermark), core.Unknown)
	q.sourceHW = c.sourceHW
	if !c.Accepts(end) {
		return // a refresh brings these offsets again
	}
	hw, start := Clamp(core.Offset(p.HighWatermark), core.Offset(p.LogStartOffset), min(q.offset, c.next), end)
	forgotten := core.Offset(max(p.ForgottenBefore, 0))
	if len(list) == 0 && hw == c.tracked && start == c.trimmed && forgotten == c.forgotten && c.waiters == c.told {
		f.noteLogStart(c)
		f.mirror.reports.progress(c, q)
		return
	}
	f.mirror.count.batches.Add(int64(len(list)))
	f.mirror.count.bytes.Add(size)
	c.phase = appending
	c.Append(end)
	if len(list) > 0 {
		q.arrived, c.last = now, core.LeaderEpoch(list[len(list)-1].LeaderEpoch)
	}
	c.tracked, c.trimmed, c.forgotten, c.told = hw, start, forgotten, c.waiters
	source := statedSource(p)
	f.ask(c, q, func(ref core.RequestID) partition.Command {
		return partition.AppendMirrored{Ref: ref, Session: q.session, SourceEpoch: q.epoch, SourceIncarnation: source, Batches: list, SourceHW: hw, StatedHW: q.sourceHW, SourceLogStart: start, SourceForgotten: forgotten, SourceRemoval: removal, HasWaiters: c.told}
	}, now)
}

// corrupt handles bytes that are no continuation of our log. Nothing of the answer is used; the partition
// asks again after a pause, and others go on. After a row of them an operator is told.
func (f *fetcher) corrupt(c *cursor, err error, now time.Time) {
	f.mirror.count.corrupt.Add(1)
	c.corrupt++
	c.fail(now, perr.CorruptMessage, err.Error())
	f.mirror.reports.failing(c, f.mono())
	if c.corrupt >= corruptLimit {
		f.mirror.reports.rejected(c, err.Error())
		c.corrupt = 0
	}
	f.log.Warn("discarding a fetch response that does not continue the local log", "topic", c.Topic, "partition", c.ID.Index, "error", err)
	c.retryAlignment(now, pace{f.mirror.config.FetchBackoff, maxBackoff})
}

// corruptLimit is how many bad answers in a row a partition may get before it counts as rejected.
const corruptLimit = 10

// refused decides what an error of the source means for one partition.
func (f *fetcher) refused(c *cursor, q asked, code perr.Code, text string, now time.Time) {
	if q.sync && (code == perr.InvalidSyncRegistration || code == perr.MirrorRegistrationPropagating) {
		if !c.Sync {
			return // of a fetch from before the topic became ASYNC: nobody will probe, and a probe that is due lets no fetch wait
		}
		// C5, F21: the gate is refused, the data is not. Read like a consumer until the next probe.
		f.mirror.count.refusals.Add(1)
		c.refuse.note(now, code)
		f.mirror.reports.refused(c, q)
		return
	}
	text = cmp.Or(text, neededRight(code))
	switch code {
	case perr.OffsetOutOfRange:
		// The source's log begins above our end, or ends below it: the check finds out which.
		c.retryAlignment(now, epochPace)
		return
	case perr.NotLeaderOrFollower, perr.FencedLeaderEpoch, perr.LeaderNotAvailable, perr.KafkaStorageError, perr.ReplicaNotAvailable:
		c.fail(now, code, text)
		c.lose(now)
		f.mirror.refresh()
	case perr.UnknownLeaderEpoch:
		// The broker has not heard of its own election yet.
		c.fail(now, code, text)
		c.until = now.Add(c.pause.next(epochPace))
		if c.phase == aligning {
			c.phase = unaligned
		}
		f.mirror.refresh()
	case perr.UnknownTopicOrPartition, perr.UnknownTopicId, perr.InconsistentTopicId:
		c.fail(now, code, text)
		c.retryAlignment(now, pace{f.mirror.config.FetchBackoff, maxBackoff})
		f.mirror.refresh()
	default:
		c.fail(now, code, text)
		c.retryAlignment(now, pace{f.mirror.config.FetchBackoff, maxBackoff})
	}
	f.mirror.reports.failing(c, q.sent)
}

// ask hands a command to the replica that leads at home; its answer comes through the inbox.
func (f *fetcher) ask(c *cursor, q asked, build func(core.RequestID) partition.Command, now time.Time) {
	id, attempt, box := c.ID, c.attempt, f.inbox
	adopts, session, before := c.phase == aligning, c.Session, c.cut
	q.charge.hold()
	if !f.mirror.home().Ask(id, build, func(reply any) {
		// A truncation is reported here, because an election may remove the cursor before the loop sees the reply.
		if a, ok := reply.(partition.MirrorAnswered); ok && adopts && a.Outcome == partition.MirrorOK {
			f.mirror.reports.adopted(id, session, before, a)
		}
		box.put(answered{c, attempt, q, reply})
	}) {
		f.release(q.charge)
		f.mirror.count.localStale.Add(1)
		c.fail(now, perr.NotLeaderOrFollower, "the partition has no leader on this cluster")
		f.mirror.reports.failing(c, f.mono())
		c.retryAlignment(now, localPace)
	}
}

// receiveAnswer reads what our own partition actor made of a check or of batches.
func (f *fetcher) receiveAnswer(m answered, now time.Time) {
	f.release(m.asked.charge)
	c := m.cursor
	if f.cursors[c.ID] != c || c.attempt != m.attempt || c.phase != aligning && c.phase != appending {
		return
	}
	defer f.review(c)
	a, ok := m.reply.(partition.MirrorAnswered)
	if !ok {
		f.mirror.count.localStale.Add(1)
		if died, is := m.reply.(shell.Failed); is {
			c.fail(now, died.Code, "local partition: "+died.Text)
			f.mirror.reports.failing(c, f.mono())
			if died.Code == perr.KafkaStorageError {
				// Every attempt downloads the refused batches again.
				c.retryAlignment(now, pace{f.mirror.config.FetchBackoff, maxBackoff})
				return
			}
		}
		c.retryAlignment(now, localPace)
		return
	}
	switch a.Outcome {
	case partition.MirrorOK:
		f.accepted(c, m.asked, a, now)
		if m.asked.givesUp && a.LEO < m.asked.offset && newEpochAfterAcceptedCut {
			// Two takeovers can use the same epoch. A mirror of this log compares its records again only in a new one.
			f.raiseEpoch(c, a.Epoch+1)
		}
	case partition.MirrorStale:
		f.mirror.count.localStale.Add(1)
		c.retryAlignment(now, localPace)
	case partition.MirrorAgain:
		c.retryAlignment(now, localPace)
		c.agreed = a.LastEpoch
		c.until = time.Time{}
	case partition.MirrorEpochTooLow:
		// D23: adopting source epoch e needs a leader epoch of ours above it, or consumers that remember
		// a record's epoch would refresh their metadata for ever.
		f.raiseEpoch(c, c.SourceEpoch+epochHeadroom)
	case partition.MirrorDiverged:
		f.mirror.count.divergences.Add(1)
		c.phase = diverged
		f.mirror.reports.diverged(c, a)
	case partition.MirrorClaimed:
		// The report can be lost, so it is repeated until an assignment shows that the claim has ended.
		f.mirror.reports.reset(c.ID, c.Session, a)
		c.retryAlignment(now, epochPace)
	case partition.MirrorUnsaved:
		// Our own disk is full or failing. It heals when there is room: the partition waits and says so.
		c.fail(now, perr.KafkaStorageError, a.Text)
		f.mirror.reports.failing(c, f.mono())
		c.retryAlignment(now, pace{f.mirror.config.FetchBackoff, maxBackoff})
	case partition.MirrorRejected:
		f.mirror.count.rejects.Add(1)
		f.corrupt(c, fmt.Errorf("the local partition rejected the batches: %s", a.Text), now)
	default:
		panic("fetcher: unknown mirror outcome")
	}
}

func (f *fetcher) raiseEpoch(c *cursor, to core.LeaderEpoch) {
	f.mirror.count.epochRaises.Add(1)
	c.phase = raising
	id, attempt, box := c.ID, c.attempt, f.inbox
	f.mirror.home().RaiseEpoch(id, to, func(ok bool) { box.put(raised{id, attempt, ok}) })
}

// epochHeadroom is by how much our leader epoch is raised above the source's (D23).
const epochHeadroom = 10

// accepted goes on after a durable adoption or append.
func (f *fetcher) accepted(c *cursor, q asked, a partition.MirrorAnswered, now time.Time) {
	if c.phase == aligning {
		f.mirror.count.adoptions.Add(1)
		if a.Stale {
			f.log.Warn("copying a partition again", "topic", c.Topic, "partition", c.ID.Index, "reason", a.Text)
		}
		c.recopied, c.gapEnd = c.recopied || q.recopy, min(c.gapEnd, a.LEO)
		c.adopted, c.agreed, c.Window = c.SourceEpoch, core.NoEpoch, NewWindow(a.LEO)
		f.adopted = append(f.adopted, c.ID) // the leader that answered may have been replaced already
		c.tracked, c.trimmed, c.forgotten = core.Unknown, core.Unknown, 0
		c.pause.reset()
	}
	c.home = a.Epoch
	f.noteLogStart(c)
	if c.phase == appending {
		c.Confirm(a.LEO)
		if !q.arrived.IsZero() {
			f.mirror.all.health.appends.Observe(now.Sub(q.arrived))
		}
		// Under load, a newer response's high watermark is always ahead of the disk, and lag would never reach zero.
		if progressOfOneResponse {
			c.sourceHW = q.sourceHW
		}
		f.mirror.reports.progress(c, q)
	}
	if c.appends == 0 {
		c.last, c.until = a.LastEpoch, time.Time{}
	}
	if c.MayFetch() {
		c.phase = fetching
	}
}

// noteLogStart looks how far the copy has followed the source's log start, for which a DeleteRecords may wait there (V40).
func (f *fetcher) noteLogStart(c *cursor) {
	if c.phase == aligning || c.logStart < c.trimmed {
		view, _ := f.mirror.home().View(c.ID)
		c.logStart = view.LogStart
	}
}

// mono is the clock of the actors, on which they count freshness.
func (f *fetcher) mono() int64 { return f.mirror.home().Now().Mono }

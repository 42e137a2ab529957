package cleaner

import (
	"errors"
	"strconv"

	"lockstep/actors/core"
	"lockstep/actors/core/compaction"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/retention"
	"lockstep/actors/shell"
	"lockstep/protocol/batch"
)

// chunkBytes is how much a pass reads at once, and how much it writes before it waits for the disk.
const chunkBytes = 1 << 20

func compactionRules(settings controller.Layers) (retention.Rules, retention.Lag) {
	ratio, err := strconv.ParseFloat(settings.Effective("min.cleanable.dirty.ratio"), 64)
	if err != nil {
		panic("cleaner: min.cleanable.dirty.ratio is not a number: " + err.Error())
	}
	number := settings.Number
	lag := retention.Lag{LeastMs: number("min.compaction.lag.ms"), MostMs: number("max.compaction.lag.ms"), Ratio: ratio}
	// As in Kafka, the maximum lag also ends a segment. One that is written all the time would otherwise stay too young.
	return retention.Rules{Ms: -1, Bytes: -1, SegmentMs: min(number("segment.ms"), lag.MostMs), SegmentBytes: number("segment.bytes")}, lag
}

// compact runs the passes that are due on the log of a leader or follower.
func (c *Cleaner) compact(l *Log) (waitMs int64) {
	if !shell.Send(c.system.Env, c.turn, struct{}{}, c.ctx.Done()) {
		return onChange
	}
	defer func() { <-c.turn }()
	for {
		if p, wait := c.plan(l); p == nil || !p.run() {
			return wait
		}
	}
}

// plan returns the pass that is due, if any.
func (c *Cleaner) plan(l *Log) (_ *pass, waitMs int64) {
	id, img, v := l.ID(), c.broker.Image(), l.View()
	topic, known := img.Topic(id.Topic)
	if !known || !c.broker.Compacts(img, topic) || v.Leader == core.NoReplica || v.Role == partition.Stopping || v.Fence != 0 || v.HW == 0 {
		l.compacted = nil
		return nil, onChange
	}
	mirrored, everywhere := l.Copied()
	limit := min(v.HW, v.LSO, mirrored, c.control.CleanLimit(img, id, v.HW))
	if limit == core.Unknown {
		return nil, nextRound
	}
	settings := c.broker.Layers(img, topic)
	rules, lag := compactionRules(settings)
	var err error
	if l.compacted, err = l.scan(l.compacted, v, rules); err != nil {
		c.system.Logger.Warn("compaction cannot inspect the log", "replica", string(l.stream), "err", err)
		return nil, nextRound
	}
	now, keep := c.system.Clock.Now().Wall, settings.Number("delete.retention.ms")
	end, dirty := l.compacted.Dirty(v.Cleaned, lag, now, limit)
	// A pass stops before a transaction whose marker is beyond its end. It would otherwise read the log again in every round.
	end = max(v.Txns.LSO(end), v.Cleaned)
	dirty = dirty && end > v.Cleaned
	// A removal changes the log's mark, which would restart every copy that is still below the old one (R15).
	needed := max(end, v.Removal.Below)
	remove := limit >= v.Cleaned && everywhere >= needed
	untilTombstones := onChange
	if v.Horizon >= 0 { // a pass reads the whole log, so expired tombstones accumulate for a while
		untilTombstones = min(v.Horizon-now, maxWait) + keep/8
	}
	switch {
	case dirty || remove && untilTombstones <= 0:
		p := &pass{Log: l, topic: topic.Name, end: end, needed: needed, rejoined: v.Rejoined.Session, rules: compaction.Pass{Now: now, Retention: keep, Remove: remove}}
		p.chunk.Under = partition.Compaction{Enabled: true, MinLagMs: lag.LeastMs, DeleteRetentionMs: keep}
		return p, nextRound
	case min(limit, l.compacted.Next()) < v.HW: // these advance without a change of the view
		return nil, nextRound
	default:
		return nil, min(untilTombstones, l.compacted.UntilDirty(v.Cleaned, lag, now))
	}
}

// pass rewrites a log from its start up to end.
type pass struct {
	*Log
	topic    string
	end      core.Offset
	needed   core.Offset // by every copy, before a tombstone or marker may go
	rules    compaction.Pass
	rejoined core.MirrorSession

	chunk            partition.CleanBatches
	size             int // of chunk
	batches, written int
	announced        core.Offset // removals below it are covered by the log's mark
}

// run returns true if the pass succeeded but had no room for all keys, so that another one may be due.
func (p *pass) run() (again bool) {
	c := p.cleaner
	prepared, err := shell.Call(c.ctx, c.system.Env, p.Replica, partition.PrepareCleaning{To: p.end, Rejoined: p.rejoined})
	if err != nil || !prepared.OK {
		return false
	}
	defer p.passes.Add(1)
	p.rules.Newest, p.rules.Aborted, p.chunk.Pass, p.end = prepared.Newest, prepared.Aborted, prepared.Pass, min(p.end, prepared.Limit)
	keys := compaction.NewKeys(p.rules, c.setting("log.cleaner.dedupe.buffer.size"))
	// Even a pass that is due only for expired tombstones needs the new keys, because it marks their range as clean.
	err = p.walk(max(prepared.Cleaned, prepared.LogStart), func(b batch.Batch) bool {
		if again = !keys.Add(b); again {
			p.end = core.Offset(b.BaseOffset)
		}
		return !again
	})
	var aborted error
	if err == nil {
		aborted, err = p.rewrite(prepared.LogStart, compaction.NewCleaner(p.rules, keys))
	}
	log := c.system.Logger.With("topic", p.topic, "replica", string(p.stream))
	switch {
	case err != nil:
		log.Warn("compaction cannot read the log", "err", err)
	case aborted != nil:
		log.Info("compaction pass aborted", "reason", aborted.Error())
	default:
		log.Info("log compacted", "to", int64(p.end), "keys", keys.Len(), "batches", p.batches, "bytes", p.written)
		return again
	}
	return false
}

func (p *pass) rewrite(from core.Offset, filter *compaction.Cleaner) (writeErr, readErr error) {
	readErr = p.walk(from, func(b batch.Batch) bool {
		for _, kept := range filter.Clean(b) {
			p.chunk.Batches, p.size = append(p.chunk.Batches, kept), p.size+len(kept.Bytes)
		}
		if p.size >= chunkBytes || len(p.chunk.Batches) >= extentsAtOnce {
			writeErr = p.flush(filter.Removed())
		}
		return writeErr == nil
	})
	if writeErr != nil || readErr != nil {
		return writeErr, readErr
	}
	p.chunk.Batches = append(p.chunk.Batches, filter.End()...)
	p.chunk.Done, p.chunk.To, p.chunk.Horizon = true, p.end, filter.Horizon()
	return p.flush(filter.Removed()), nil
}

// walk visits the batches from the one that holds from to the end of the pass, until visit returns false.
func (p *pass) walk(from core.Offset, visit func(batch.Batch) bool) error {
	for from < p.end && p.cleaner.ctx.Err() == nil {
		stored, err := p.store.ReadBatches(p.stream, from, chunkBytes)
		if err != nil || len(stored) == 0 {
			return err
		}
		for _, s := range stored {
			if s.Last >= p.end {
				return nil
			}
			if b, _, err := batch.Parse(s.Bytes); err != nil || !visit(b) {
				return err
			}
			from = s.Last + 1
		}
	}
	return nil
}

// flush hands the chunk to the replica and waits until it is durable. The pass has dropped tombstones or markers below removed.
func (p *pass) flush(removed core.Offset) error {
	c := p.cleaner
	if c.ctx.Err() != nil {
		return errors.New("the broker is stopping")
	}
	if err := p.makeRoom(); err != nil {
		return err
	}
	if _, everywhere := p.Copied(); p.rules.Remove && everywhere < p.needed {
		return errors.New("a replica or mirror has not yet copied the tombstones this pass would remove")
	}
	if removed > p.announced {
		// The new mark is published first, so that whoever reads the rewritten batches also finds it (R15).
		if err := p.write(partition.CleanBatches{Pass: p.chunk.Pass, RemovesBelow: removed}); err != nil {
			return err
		}
		p.announced = removed
	}
	err := p.write(p.chunk)
	p.batches, p.written = p.batches+len(p.chunk.Batches), p.written+p.size
	p.chunk.Batches, p.size = nil, 0
	return err
}

func (p *pass) write(chunk partition.CleanBatches) error {
	done, err := shell.Call(p.cleaner.ctx, p.cleaner.system.Env, p.Replica, chunk)
	if err == nil && !done.OK {
		return errors.New(done.Text)
	}
	return err
}

// makeRoom admits the chunk. Rewritten batches take space before the old ones give it back.
func (p *pass) makeRoom() error {
	if store, ok := p.store.(interface{ MakeRoom(int64) error }); ok {
		return store.MakeRoom(int64(p.size))
	}
	return p.store.Admit()
}

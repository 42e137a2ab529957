package cleaner

import (
	"strings"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/retention"
	"lockstep/journal"
)

// extentsAtOnce bounds one scan of the index, because truncations on the volume wait for it.
const extentsAtOnce = 2048

// segments caches the layout of a committed log within one leader epoch and rejoin, in which it cannot be truncated.
type segments struct {
	retention.Log
	epoch    core.LeaderEpoch
	rejoined core.MirrorSession
	passes   int64
}

// scan extends s, which may be nil or stale, up to the high watermark.
func (l *Log) scan(s *segments, v partition.View, rules retention.Rules) (_ *segments, err error) {
	if passes := l.passes.Load(); s == nil || s.epoch != v.Epoch || s.rejoined != v.Rejoined.Session || s.passes != passes || s.Next() > v.HW {
		s = &segments{epoch: v.Epoch, rejoined: v.Rejoined.Session, passes: passes}
		s.RollAt(v.Cleaned)
		s.OpenedAt(l.cleaner.system.Clock.Now().Wall)
	}
	s.Trim(v.LogStart)
	for n := extentsAtOnce; n == extentsAtOnce && s.Next() < v.HW && err == nil; {
		n = 0
		err = l.store.Extents(l.stream, s.Next(), func(e journal.Extent) bool {
			if e.Last >= v.HW {
				return false
			}
			s.Add(retention.Batch{Base: e.Base, Last: e.Last, MaxTimestamp: e.MaxTimestamp, Bytes: e.Bytes}, rules)
			n++
			return n < extentsAtOnce
		})
	}
	return s, err
}

func writable(v partition.View) bool {
	return v.IsLeader && v.Role == partition.Writable && v.Fence == 0
}

// expireRecords applies retention.ms and retention.bytes at a leader. Followers and mirrors copy its log start.
func (c *Cleaner) expireRecords(l *Log) (waitMs int64) {
	id, img, v, cached := l.ID(), c.broker.Image(), l.View(), l.retained
	l.retained = nil
	topic, known := img.Topic(id.Topic)
	if !known || !writable(v) || v.HW == v.LogStart {
		return onChange
	}
	settings := c.broker.Layers(img, topic)
	number := settings.Number
	rules := retention.Rules{Ms: number("retention.ms"), Bytes: number("retention.bytes"), SegmentMs: number("segment.ms"), SegmentBytes: number("segment.bytes")}
	if !rules.Deletes() || !strings.Contains(settings.Effective("cleanup.policy"), "delete") {
		return onChange
	}
	if c.control.CleanLimit(img, id, v.HW) < v.HW {
		return nextRound
	}
	var err error
	if l.retained, err = l.scan(cached, v, rules); err != nil {
		c.system.Logger.Warn("retention cannot inspect the log", "replica", string(l.stream), "err", err)
		return nextRound
	}
	now := c.system.Clock.Now().Wall
	if start, why, ok := l.retained.Expired(rules, now, orders.RetentionLimit(l.Gates(), img.Sync[id.Topic].Gates, v)); ok && start > v.LogStart {
		reason := partition.ReasonTime
		if why == retention.Size {
			reason = partition.ReasonSize
		}
		c.system.Logger.Info("deleting records past retention", "topic", topic.Name, "partition", id.Index, "log_start", int64(v.LogStart), "to", int64(start), "size", why == retention.Size)
		l.Tell(partition.ExpireRecords{Epoch: v.Epoch, Before: start, Reason: reason})
	}
	if l.retained.Next() < v.HW { // the index is behind the log
		return nextRound
	}
	return l.retained.UntilExpired(rules, now)
}

// producers records when a log grew within one leader epoch. Older records count as written at its start.
type producers struct {
	retention.Idle
	epoch core.LeaderEpoch
}

// expireProducers applies producer.id.expiration.ms at a leader.
func (c *Cleaner) expireProducers(l *Log) (waitMs int64) {
	v := l.View()
	if !writable(v) || v.LEO <= v.Forgotten {
		l.producers = nil
		return onChange
	}
	if l.producers == nil || l.producers.epoch != v.Epoch {
		l.producers = &producers{epoch: v.Epoch}
	}
	now, after := c.system.Clock.Now().Mono, c.setting("producer.id.expiration.ms")*int64(time.Millisecond)
	l.producers.Note(now, after, v.LEO)
	if before := l.producers.Before(now, after); before > v.Forgotten {
		l.Tell(partition.ForgetProducers{Epoch: v.Epoch, Before: before})
	}
	return l.producers.Until(now, after, v.LEO) / int64(time.Millisecond)
}

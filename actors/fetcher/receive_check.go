package fetcher

import (
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/protocol/perr"
)

// receiveCheck hands the result of a divergence check to the partition actor, which truncates and adopts.
func (f *fetcher) receiveCheck(m checked, now time.Time) {
	f.checking = false
	if m.err != nil {
		f.unreachable(now, m.err)
		for _, q := range m.asked {
			if c, ok := f.cursors[q.id]; ok && c.attempt == q.attempt {
				c.phase = unaligned
				c.fail(now, perr.NetworkException, m.err.Error())
				f.mirror.reports.failing(c, f.mono())
			}
		}
		return
	}
	f.pause.reset()
	for i := range m.results {
		r := &m.results[i]
		c, ok := f.cursors[r.id]
		if !ok || c.attempt != r.attempt || c.phase != aligning {
			f.mirror.count.stale.Add(1)
			continue
		}
		if r.code != 0 {
			c.phase = unaligned
			f.refused(c, asked{session: c.Session, epoch: r.epoch, sent: f.mono()}, r.code, r.text, now)
			if c.phase == unaligned && !now.Before(c.until) {
				c.until = now.Add(c.pause.next(epochPace))
			}
			continue
		}
		c.cut, c.begins, c.source = r.cut(), r.begins, r.source
		c.cut.skipped = beyondShared(c.cut.skipped, c.Rejoin)
		c.noEpochs, c.stated = r.noEpochs, r.stated
		recopy := c.Recopy && !c.recopied
		f.ask(c, asked{offset: r.next, givesUp: r.rejoining && c.Rejoin.Force, recopy: recopy}, func(ref core.RequestID) partition.Command {
			return partition.AdoptSource{Ref: ref, Session: c.Session, SourceEpoch: r.epoch, SourceIncarnation: r.source,
				EndEpoch: r.endEpoch, EndOffset: r.endOffset, Differs: r.differs, OfLEO: r.next, OfEpoch: partition.NewestEpoch(r.epochs), KnowsLEO: true, SourceStart: r.start,
				LastUnclean: r.unclean, Stated: r.stated, FollowUnclean: f.followsUnclean(c), Accept: c.Accept, Claimed: c.Claimed,
				ListedFrom: c.ListedFrom, Unarmed: c.Unarmed, SourceRemoval: r.removal, MissedTombstones: recopy,
				Rejoin: c.Rejoin, Compared: r.compared, Matched: r.matched, Recopy: r.recopy, SourceCompaction: r.compaction, SourceWroteTail: r.wroteTail,
				SourceMayBeRestored: r.mayBeRestored, SourceMayReuseEpochs: r.mayReuseEpochs, Unverified: r.unverified, SourceIsCopy: r.copyEnd != core.Unknown}
		}, now)
	}
}

// followsUnclean: the topic's own setting at this cluster decides, else the mirror's, or what was copied from the source.
// It is read at the moment it matters, so that a change counts without a new session.
func (f *fetcher) followsUnclean(c *cursor) bool {
	if value, set := f.mirror.home().FollowsUnclean(c.ID.Topic); set && destinationDecidesUnclean {
		return value
	}
	return c.FollowUnclean
}

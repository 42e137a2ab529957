package partition

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/protocol/batch"
)

// A log that starts to follow another site may have removed records on its own, by retention, DeleteRecords or
// compaction, that the other site still has. If it later took the writes, the other site would lose them too. A log cannot
// be filled in, so it is emptied and copied again (C14).

// loosest returns settings that let compaction remove whatever c or other does.
func (c Compaction) loosest(other Compaction) Compaction {
	switch {
	case !c.Enabled:
		return other
	case !other.Enabled:
		return c
	}
	return Compaction{Enabled: true, MinLagMs: min(c.MinLagMs, other.MinLagMs), DeleteRetentionMs: min(c.DeleteRetentionMs, other.DeleteRetentionMs)}
}

// removedMoreThan reports whether the log may lack records that a writer with this log start and these settings keeps.
func (s *State) removedMoreThan(start core.Offset, writer Compaction) bool {
	if s.logStart > start && recopyDroppedHead {
		return true
	}
	compacted := max(s.emptied, s.sparse) > s.logStart
	allowed := writer.Enabled && writer.loosest(s.compactedUnder) == writer
	return compacted && !allowed && recopyCompacted
}

// takeoverEpochs is the step to which every takeover rounds the leader epoch up.
const takeoverEpochs = 1024

// MovedBetween reports whether the writes of a partition may have moved to another site between two of its epochs.
func MovedBetween(old, next core.LeaderEpoch) bool {
	return old >= 0 && next/takeoverEpochs > old/takeoverEpochs
}

// copiesAgain reports whether the leader gives up the prefix that it shares with the source, which ends at shared.
//
// A running mirror keeps it unless the writes have moved: an election at the source can lower the log start, and the claim rests on these records.
func (s *State) copiesAgain(c AdoptSource, shared core.Offset) bool {
	blank := !s.mirroring || s.wouldMissRestore(c)
	nothingToKeep := blank && s.leo == s.logStart || c.FollowUnclean && shared < s.logStart
	// The mirror has followed what its source removed as a former writer, and the source has since copied that again.
	moved := s.mirroring && c.Stated && MovedBetween(s.adopted, c.SourceEpoch) && s.refusesCut(c, shared) == "" && recopyAfterSourceMoved
	newSource := s.rejoining(c) || s.acceptancePending(c, shared < s.leo) || nothingToKeep || moved
	// A copy can give up its tail for another site's without an unclean election, and under any epoch.
	relayChanged := c.SourceIsCopy && s.mirroring && c.SourceEpoch != s.adopted && recopyAfterRelayChanged
	if s.lacksReplacements(shared) && (newSource || (s.sourceMayHaveGoneBack(c) || relayChanged) && shared == s.leo) {
		return true
	}
	// No record is left to show that the epochs mean the same at both sites, and the source's log may begin with an older one.
	unverifiable := shared == c.SourceStart && shared > 0 && s.lastEpoch() > 0 && forgetUnverifiableEpochs
	if unverifiable && (s.rejoining(c) || s.acceptancePending(c, shared < s.leo)) {
		return true
	}
	return newSource && s.removedMoreThan(c.SourceStart, c.SourceCompaction)
}

// lacksReplacements reports whether the log up to end may have neither the old nor the new value of a key. A source that
// has lost the new value still has the old one, and would never send it.
func (s *State) lacksReplacements(end core.Offset) bool {
	return s.sparse > s.logStart && end < s.completeAt && recopyWithoutReplacements
}

// completeAtAfter returns the completeAt that a fetch response implies, or 0. Followers do not track it, so a new leader
// takes it from its first response.
func (s *State) completeAtAfter(c AppendMirrored) core.Offset {
	if s.completeAt < s.sparse || slices.ContainsFunc(c.Batches, batch.Batch.Sparse) {
		return max(c.StatedHW, 0)
	}
	return 0
}

// wouldMissRestore reports whether an empty log has nothing by which to notice that a restore has taken the source back. It
// has only skipped to the source's start, or its records have expired and the source has filled their offsets again.
func (s *State) wouldMissRestore(c AdoptSource) bool {
	refilled := c.SourceMayBeRestored && c.SourceStart < s.logStart && c.EndOffset >= s.leo && emptiedCopyDoubtsRefill
	return s.lastEpoch() == core.NoEpoch && s.sourceMayHaveGoneBack(c) || refilled
}

// forgetForeignEpoch clears the history of an empty log whose last epoch the source does not have. No truncation would
// remove that epoch, and the source would refuse every fetch that names it.
func (d *decision) forgetForeignEpoch(c AdoptSource) {
	if s := &d.s; s.leo == s.logStart && c.EndEpoch != core.NoEpoch && c.EndEpoch < s.lastEpoch() {
		d.emit(LogStartedAt{Start: s.leo})
	}
}

// sourceMayHaveGoneBack is also true after an accepted loss, which is how a multi-node site returns from restored disks.
func (s *State) sourceMayHaveGoneBack(c AdoptSource) bool {
	return c.SourceMayBeRestored || c.Stated && c.LastUnclean > s.adopted && blankCopyFollowsAcceptedLoss
}

// sourceRegainedPurged reports whether a SYNC copy without records finds its source restored. Copying again
// would end the topic's claim, and with it the takeover that keeps the records of the other partitions.
func (s *State) sourceRegainedPurged(c AdoptSource) bool {
	blank := s.mirroring && s.leo == s.logStart && !MovedBetween(s.adopted, c.SourceEpoch)
	return blank && c.Claimed && s.wouldMissRestore(c) && c.SourceStart < s.logStart && !c.Accept && !c.FollowUnclean && blankClaimedCopyDiverges
}

// dropCleanedCopy empties a follower that crosses a rejoin with less than its leader kept, and reports whether it did.
// Every replica compacts on its own, and a former leader may be ahead with the log start.
func (d *decision) dropCleanedCopy(c Aligned) bool {
	s := &d.s
	if c.Rejoined.Session == s.rejoined.Session || !s.removedMoreThan(c.LogStart, c.Rejoined.Source) || !followersRecopy {
		return false
	}
	d.alignTo(AlignTo{From: c.From, Epoch: c.Epoch, Term: c.Term, EndEpoch: core.NoEpoch})
	return true
}

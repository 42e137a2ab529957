package partition

import "lockstep/actors/core"

// AdoptSource brings the result of the divergence check against the source leader of SourceEpoch:
// the source's largest epoch not above ours, and where it ends. The replica truncates as R11 allows,
// adopts the epoch, and answers where fetching goes on.
type AdoptSource struct {
	Ref         core.RequestID
	Session     core.MirrorSession
	SourceEpoch core.LeaderEpoch
	// SourceIncarnation is of the process that counted SourceEpoch: a restored copy of the source comes to the same epoch
	// again, and never to the same incarnation. Zero: the source states none.
	SourceIncarnation core.Incarnation
	EndEpoch          core.LeaderEpoch // NoEpoch with EndOffset 0: the source knows nothing we know
	EndOffset         core.Offset      // exclusive
	Differs           bool             // the source has another record where the common history ends by these
	SourceStart       core.Offset      // log start of the source: below it we reset (new data incarnation)
	// OfLEO is where our log ended and OfEpoch the newest epoch in it, as far as it was released, when the source was
	// asked. A log that was cut and filled again in between may end where it did. KnowsLEO: they are stated.
	OfLEO    core.Offset
	OfEpoch  core.LeaderEpoch
	KnowsLEO bool
	// LastUnclean is the source's cumulative lastUncleanEpoch; Stated is false for a plain peer.
	LastUnclean core.LeaderEpoch
	Stated      bool
	// FollowUnclean is the topic setting mirror.support.unclean.leader.election.
	FollowUnclean bool
	// Accept: an operator has taken this source's history, whatever it lost; what is cut is in quarantine first.
	Accept bool
	// ListedFrom limits Accept to the offsets from it on.
	ListedFrom core.Offset
	// Rejoin is set if the log held data before its mirror started.
	Rejoin Rejoin
	// Compared says that the logs were compared batch by batch, and are equal below Matched.
	Compared bool
	Matched  core.Offset
	// Recopy is how many shared offsets a truncation must also remove, so that they are copied again.
	Recopy core.Offset
	// SourceCompaction is read only for a rejoin, an Accept, or after a move or restore, and is zero if the source would not tell.
	SourceCompaction Compaction
	// SourceWroteTail: the first record that the source lacks is of one of its leader's WholeEpochs.
	SourceWroteTail bool
	// SourceMayBeRestored: the source cannot show that it is newer than all that the adopted incarnation acknowledged.
	SourceMayBeRestored bool
	// SourceMayReuseEpochs is stronger: unlike one that has only restarted, the source has no record of that incarnation.
	SourceMayReuseEpochs bool
	// SourceIsCopy says that the source mirrors the topic itself.
	SourceIsCopy bool
	// Unverified: the source may reuse epochs, and compaction prevents a comparison of the last batch that they show as shared.
	Unverified bool
	// Claimed says that the mirror may still claim to hold acknowledged records.
	Claimed bool
	// Unarmed says that it has no T and no armed partition, even if it is registered.
	Unarmed bool
	// SourceRemoval is nil if the source does not track removals. MissedTombstones is then the mirror's own conclusion.
	SourceRemoval    *RemovalMark
	MissedTombstones bool
}

// endsBeforeSource reports whether there is a gap between this log's end and the start of the source's.
func (s *State) endsBeforeSource(c AdoptSource) bool {
	return c.SourceStart > s.leo && followSourceStart
}

// cannotBeCompared reports whether a source that may have another history has none of the offsets of this log's confirmed records.
func (s *State) cannotBeCompared(c AdoptSource) bool {
	confirmed := s.mirroring && s.logStart < min(s.leo, s.highestFloor())
	return confirmed && c.SourceStart >= s.leo && c.SourceMayReuseEpochs && !c.Accept && !c.FollowUnclean && !s.rejoining(c) && gapProvesNoCleanup
}

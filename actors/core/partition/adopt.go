package partition

import (
	"fmt"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
)

// adopt takes the result of a divergence check: it finds where the common prefix ends, cuts there as R11
// allows, and puts the log under the source's epoch. The check runs on every source epoch change, clean
// or not, because a mirror reads past the source's HW (R3, F04).
func (d *decision) adopt(c AdoptSource) {
	s := &d.s
	switch {
	case !s.leading() || s.role != Mirroring || c.Session < s.session || (s.wasFenced && c.Session <= s.fenced && fenceOldSessions):
		d.answerMirror(c.Ref, MirrorStale, "")
		return
	case c.SourceEpoch < s.adopted && s.mirroring && refuseLowerSourceEpoch && !c.Accept && !s.rejoining(c):
		d.diverged(c, fmt.Sprintf("the source is at epoch %d, but epoch %d was mirrored already: it was restored or is another cluster", c.SourceEpoch, s.adopted))
		return
	case c.SourceEpoch > s.epoch-epochStride && raiseEpochAboveSource:
		d.answerMirror(c.Ref, MirrorEpochTooLow, fmt.Sprintf("leader epoch %d must be raised above source epoch %d", s.epoch, c.SourceEpoch))
		return
	case c.KnowsLEO && (c.OfLEO != s.leo || c.OfEpoch != NewestEpoch(s.epochs)) && askAboutWholeLog:
		// The question was about less than we hold: what a follower had appended when it became the leader may
		// not have been on disk, so its view did not show it. This answer is late: the next question is about all.
		d.late(d.mirrorAnswer(c.Ref, MirrorAgain, ""))
		return
	case s.refusesLateWrites(c) != "":
		d.diverged(c, s.refusesLateWrites(c))
		return
	case s.cannotBeCompared(c):
		d.divergedAt(c, fmt.Sprintf("the source was restored or copied again, and its log starts at %d, so it cannot show "+
			"that it had the records that this mirror confirmed; the local copy is kept", c.SourceStart), s.logStart)
		return
	case s.endsBeforeSource(c):
		d.startOver(c)
		return
	}
	to, final := s.commonEnd(c)
	if !final && !c.Compared {
		// The epoch it named is not in our log: ask again with ours. Nothing is cut on a guess.
		a := d.mirrorAnswer(c.Ref, MirrorAgain, "")
		a.LastEpoch = s.newestAtOrBelow(c.EndEpoch)
		d.late(a)
		return
	}
	if c.Differs && anotherRecordDiverges && !c.FollowUnclean && (!c.Accept || !operatorMayAccept) && !s.rejoining(c) {
		d.diverged(c, fmt.Sprintf("the source has a different record at offset %d in the same leader epoch %d: it was restored from an "+
			"older copy and reused the epoch; the local copy is kept", to-1, c.EndEpoch))
		return
	}
	if c.Unverified && !c.FollowUnclean && !c.Accept && keepUnverifiedTail {
		d.diverged(c, fmt.Sprintf("the source may have been restored from an older copy and written other records, and compaction "+
			"prevents a comparison at offset %d; the local copy is kept", to-1))
		return
	}
	// An acceptance without a list reads like one from offset 0. It counts as that if the source has nothing left to compare.
	to = s.sharedEnd(c, to)
	listed := c.ListedFrom > 0 || c.SourceStart == s.leo || to <= c.SourceStart && s.logStart < c.SourceStart
	if c.Accept && listed && c.ListedFrom < c.SourceStart {
		to = min(to, c.ListedFrom) // the source has since removed the records that showed where the logs part
	}
	if s.sourceRegainedPurged(c) {
		d.diverged(c, fmt.Sprintf("the source's log starts at %d, but it had removed everything below %d: it was restored from an older copy", c.SourceStart, s.logStart))
		return
	}
	anew := s.copiesAgain(c, to)
	if anew {
		c.Recopy = to
		if !s.rejoining(c) {
			c.Rejoin = Rejoin{Session: c.Session, Force: true} // its mark reaches the followers that are away
		}
	}
	stale := !anew && s.mirrorMissesRemovals(c, to)
	if stale {
		c.Recopy = to
	}
	if to-c.Recopy >= s.leo {
		d.forgetForeignEpoch(c)
		d.adoptNow(s.markOtherHistory(c, false), s.leo, false, "")
		return
	}
	// Only the divergent tail goes to quarantine. If compaction has dropped older records in favour of that tail, the
	// log is truncated further, and the shared records are copied again.
	parted := to
	to = s.whole(max(to-c.Recopy, 0))
	judged := to
	if s.rejoining(c) || anew || stale {
		judged = parted
	}
	tail := max(parted, s.logStart)
	atStake := tail
	if parted < min(c.SourceStart, s.leo) && !s.rejoining(c) && listRecordsBeforeAGap {
		atStake = s.logStart // the cut leaves a gap to the source's log start, so startOver would take the rest
	}
	if why := s.refusesCut(c, judged); why != "" && (!stale || parted < s.leo) {
		d.divergedAt(c, why, atStake)
		return
	}
	if c.Accept && atStake < tail {
		tail, to = atStake, min(to, atStake)
	}
	if c.Accept && tail < min(c.ListedFrom, s.leo) && cutOnlyWhatWasListed {
		d.divergedAt(c, fmt.Sprintf("the source lacks more than the offsets from %d on, which were accepted; the local copy is kept", c.ListedFrom), tail)
		return
	}
	if stale && c.Claimed && !c.Unarmed && unclaimBeforeTruncation {
		a := d.mirrorAnswer(c.Ref, MirrorClaimed, missedRemovalsText(s.leo))
		a.Stale = true
		d.late(a)
		return
	}
	if !stale && c.Claimed && (to < s.hw || s.voidsFloor(c, to)) && unclaimBeforeTruncation {
		d.answerMirror(c.Ref, MirrorClaimed, fmt.Sprintf("following the source truncates the log to %d, below an offset that this mirror had confirmed", to))
		return
	}
	d.endAdoption()
	d.emit(AdoptionBegan{Adopt: s.markOtherHistory(c, parted < s.leo), To: to, Tail: tail, Stale: stale})
	if !quarantineBeforeTruncation || parted >= s.leo {
		d.cutAndAdopt()
		return
	}
	d.quarantine(c, tail, s.droppedTail(c, parted), fmt.Sprintf("source epoch %d: the local log diverges from the source's log", c.SourceEpoch))
}

// quarantine asks for what will be cut to be saved (F43).
func (d *decision) quarantine(c AdoptSource, from, dropped core.Offset, reason string) {
	d.late(QuarantineRange{
		Session: c.Session, From: from, To: d.s.leo, Mirror: d.s.mirror, SourceEpoch: c.SourceEpoch, Epoch: d.s.epoch, Reason: reason,
		Dropped: dropped, BeforeGap: d.s.endsBeforeSource(c),
	})
}

// startOver follows a source whose log begins above our end: retention or DeleteRecords there went further than
// we had read. What we hold lies behind a gap that nobody can fill, so it moves to quarantine; the data that
// follows is another incarnation (R2, F52).
func (d *decision) startOver(c AdoptSource) {
	s := &d.s
	d.endAdoption()
	d.emit(AdoptionBegan{Adopt: c, To: s.logStart})
	if s.leo == s.logStart {
		d.beginAt(c, s.leo)
		return
	}
	if !quarantineBeforeTruncation {
		d.cutAndAdopt()
		return
	}
	d.quarantine(c, s.logStart, 0, gap(c, s.leo))
}

func gap(c AdoptSource, end core.Offset) string {
	return fmt.Sprintf("records %d to %d were deleted at the source before they were mirrored: its log begins at %d, the local log ended at %d",
		end, c.SourceStart-1, c.SourceStart, end)
}

// beginAt puts an empty log, which ended at end, where the source's begins. A copy that never held anything
// loses nothing by it.
func (d *decision) beginAt(c AdoptSource, end core.Offset) {
	reset := ""
	if end > 0 {
		reset = gap(c, end)
	}
	d.emit(LogStartedAt{Start: c.SourceStart})
	d.advanceLogStart(c.SourceStart, ReasonReplicated) // the source had committed it: HW is not below the log start
	d.adoptNow(c, c.SourceStart, false, reset)
}

// commonEnd is where our log and the source's part, exclusive; final is false if the source must be asked
// once more.
func (s *State) commonEnd(c AdoptSource) (to core.Offset, final bool) {
	if s.leo == s.logStart {
		if s.lastEpoch() != core.NoEpoch && c.EndEpoch != core.NoEpoch {
			return min(s.leo, max(c.EndOffset, 0)), true // all of it was deleted, and the source may have lost the end since
		}
		return s.leo, true
	}
	if c.EndEpoch == core.NoEpoch || (len(s.epochs) > 0 && c.EndEpoch < s.epochs[0].Epoch) {
		return min(max(c.EndOffset, 0), s.logStart), true
	}
	if !knownEpoch(s.epochs, c.EndEpoch) && c.EndEpoch < s.lastEpoch() {
		return 0, false
	}
	_, end := endOf(s.epochs, s.leo, c.EndEpoch)
	return min(end, max(c.EndOffset, 0)), true
}

// sharedEnd corrects the common end that the epochs give by a comparison of the batches, and by the limit of a rejoin.
func (s *State) sharedEnd(c AdoptSource, byEpochs core.Offset) core.Offset {
	end := byEpochs
	switch {
	case c.Compared:
		end = c.Matched
	case c.Differs && anotherRecordDiverges:
		end = s.logStart // reused epochs do not say where the two logs diverge
	}
	if s.rejoining(c) {
		return s.rejoinEnd(c, end)
	}
	return end
}

// NewestEpoch is the last epoch of a history, NoEpoch of an empty one.
func NewestEpoch(epochs []EpochStart) core.LeaderEpoch {
	if len(epochs) == 0 {
		return core.NoEpoch
	}
	return epochs[len(epochs)-1].Epoch
}

func (s *State) newestAtOrBelow(epoch core.LeaderEpoch) core.LeaderEpoch {
	found := core.NoEpoch
	for _, e := range s.epochs {
		if e.Epoch <= epoch {
			found = e.Epoch
		}
	}
	return found
}

// refusesCut says why R11 forbids a cut to to, or "". A source that lost committed data, noticed or not,
// must not make us destroy the last copy; one that only had a clean election must not stop us.
func (s *State) refusesCut(c AdoptSource, to core.Offset) string {
	if c.FollowUnclean || c.Accept && operatorMayAccept {
		return ""
	}
	if s.rejoining(c) {
		return s.refusesRejoin(c, to)
	}
	if s.mirroring && c.SourceEpoch == s.adopted && anEpochNeverShrinks {
		// A leader's log does not shrink within its epoch, and every restart is a new one (R12): this is an older
		// copy of the source, which counts its epochs again.
		return fmt.Sprintf("the source's log ends at %d in epoch %d, which was mirrored up to %d: it was restored from an older copy; the local copy is kept", to, c.SourceEpoch, s.leo)
	}
	h, r := s.trackedHW(), s.highestFloor()
	if s.mirroring && keepBelowShownHW {
		h = max(h, s.hw) // the source's HW is journaled only with records, so after a restart the local one can be newer
	}
	if to < h && keepBelowSourceHW {
		return fmt.Sprintf("the source diverges at offset %d, but had committed up to %d: it lost data; the local copy is kept", to, h)
	}
	if c.SourceWroteTail && to < r && aLeaderKeepsWhatItWrote {
		return fmt.Sprintf("the source's leader no longer has offsets %d to %d, which it wrote itself: it was restored from an older copy; the local copy is kept", to, s.leo-1)
	}
	if c.SourceMayBeRestored && to < r && s.mirroring && keepUnlessSourceContinues {
		return fmt.Sprintf("the source lacks offsets %d to %d, which this mirror had confirmed: it was restored from an older copy or is an incomplete copy itself, "+
			"or their former leader is absent and they were never acknowledged; the local copy is kept", to, s.leo-1)
	}
	if !keepBelowFloorUnlessClean {
		return ""
	}
	clean := c.Stated && c.LastUnclean <= s.adopted && followCleanLineage
	if c.Stated && !clean && to < r {
		return fmt.Sprintf("the source had an unclean election in epoch %d and diverges at offset %d, below offset %d that this mirror confirmed; the local copy is kept", c.LastUnclean, to, r)
	}
	return ""
}

// quarantined goes on when what will be cut is safe (F43).
func (d *decision) quarantined(c Quarantined) {
	s := &d.s
	if !s.leading() || s.adopting == nil || s.adopting.adopt.Session != c.Session ||
		s.adopting.tail != c.From || s.leo != c.To {
		return
	}
	d.cutAndAdopt()
}

// unsaved gives a cut up: the disk would not take the copy. Whoever asked asks again.
func (d *decision) unsaved(c QuarantineFailed) {
	if a := d.s.adopting; a != nil && a.adopt.Session == c.Session && a.tail == c.From && d.s.leo == c.To {
		d.emit(AdoptionEnded{})
		d.answerMirror(a.adopt.Ref, MirrorUnsaved, fmt.Sprintf("records %d to %d must be truncated but could not be quarantined: %s", c.From, c.To-1, c.Text))
	}
}

// endAdoption answers whoever asked for a cut that a change of seat or session forgets: unanswered, the
// fetcher would wait for ever.
func (d *decision) endAdoption() {
	if a := d.s.adopting; a != nil && answerForgottenCuts {
		d.emit(AdoptionEnded{})
		d.answerMirror(a.adopt.Ref, MirrorStale, "")
	}
}

// voidsFloor reports whether a cut may remove records that the source acknowledged because of a floor.
func (s *State) voidsFloor(c AdoptSource, to core.Offset) bool {
	clean := c.Stated && c.LastUnclean <= s.adopted
	return to < s.highestFloor() && (!clean || c.Recopy > 0 && s.mirroring && MovedBetween(s.adopted, c.SourceEpoch))
}

func (d *decision) cutAndAdopt() {
	s := &d.s
	c, to, tail := s.adopting.adopt, s.adopting.to, s.adopting.tail
	below, rearm := to < s.highestFloor(), s.voidsFloor(c, to)
	end, over := s.leo, s.endsBeforeSource(c)
	d.truncate(LogTruncated{From: s.leo, To: to, SourceEpoch: c.SourceEpoch, BelowFloor: below, WallMs: d.now.Wall})
	d.finishRejoin(c, tail, end)
	if over {
		d.beginAt(c, end)
		return
	}
	if c.Recopy > 0 && s.leo == s.logStart && c.SourceStart > s.leo {
		// The copy had these offsets, so it skips nothing by beginning where the source does.
		d.emit(LogStartedAt{Start: c.SourceStart})
		d.advanceLogStart(c.SourceStart, ReasonReplicated)
		to = s.leo
	}
	if s.adopting.stale && c.SourceRemoval == nil {
		d.markRemoval(end + 1) // a follower that is away may have the whole stale log
	}
	d.adoptNow(c, to, rearm, "")
}

// adoptNow begins a mirror term. Every follower is sent to align again: until it has, its LEO may count
// records we have just cut (R4, F05).
func (d *decision) adoptNow(c AdoptSource, leo core.Offset, rearm bool, reset string) {
	s := &d.s
	cut, stale := s.adopting != nil, s.adopting != nil && s.adopting.stale
	d.finishRejoin(c, leo, leo)
	marked := d.copyUnder(c.SourceRemoval) // followers learn the mark when they align in the new term
	same := c.SourceEpoch == s.adopted && c.SourceIncarnation == s.adoptedOf
	if s.current && same && c.Session == s.session && !cut && !marked {
		d.answerMirror(c.Ref, MirrorOK, "") // asked twice
		return
	}
	if !same || !s.mirroring {
		d.emit(SourceEpochAdopted{SourceEpoch: c.SourceEpoch, LEO: leo, Incarnation: c.SourceIncarnation})
	}
	if c.SourceStart > s.hw && c.SourceStart > s.logStart && c.SourceStart <= s.leo && dropWhatNobodyCompared {
		// What the source deleted could not be compared. It had committed records there, and ours may be others, which an
		// election had cut at the source: HW must not come to cover them.
		d.advanceLogStart(c.SourceStart, ReasonReplicated)
	}
	began := TermBegan{Term: s.term + 1, Session: c.Session, Epoch: c.SourceEpoch, LEO: leo, Cut: cut}
	if cut {
		began.TailFrom, began.TailTo = s.adopting.tail, d.was.leo
	}
	d.emit(began)
	d.tell(highwater.SourceAdopted{Term: s.term, SourceEpoch: c.SourceEpoch, SourceIncarnation: c.SourceIncarnation, LEO: leo, Truncated: cut})
	d.realign()
	d.report()
	d.publish()
	if cut {
		d.wake()
	}
	a := d.mirrorAnswer(c.Ref, MirrorOK, "")
	a.BelowFloor, a.Stale = rearm, stale
	switch {
	case stale:
		a.Text = missedRemovalsText(d.was.leo)
	case reset != "":
		a.Reset, a.Text = true, reset
	case rearm:
		a.Text = fmt.Sprintf("truncated to %d, below an offset that this mirror had confirmed", leo)
	}
	d.late(a)
}

func (d *decision) realign() {
	s := &d.s
	if !realignFollowersEachTerm {
		return
	}
	for _, f := range s.followers {
		d.alignFollower(f.ID, s.lastEpoch(), s.leo)
	}
}

// diverged refuses a truncation before it has been worked out, and lists what an acceptance would give up.
func (d *decision) diverged(c AdoptSource, why string) {
	s := &d.s
	to, final := s.commonEnd(c)
	if !final {
		_, to = endOf(s.epochs, s.leo, c.EndEpoch) // a further question can lower it, and the operator is then asked again
	}
	d.divergedAt(c, why, max(s.sharedEnd(c, to), s.logStart))
}

// divergedAt refuses to quarantine the log from tail on, and lists that range for the operator.
func (d *decision) divergedAt(c AdoptSource, why string, tail core.Offset) {
	a := d.mirrorAnswer(c.Ref, MirrorDiverged, why)
	if a.ListedFrom = tail; tail < d.s.leo {
		a.Text = fmt.Sprintf("%s (following the source gives up offsets %d to %d)", why, tail, d.s.leo-1)
	}
	d.emit(Troubled{Text: "DIVERGED: " + a.Text})
	d.publish()
	d.late(a)
}

package partition

import (
	"fmt"
	"slices"
	"sort"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
)

// Rejoin describes how a log that has been writable here becomes a mirror of another copy of the same topic.
//
// Leader epochs alone cannot align the two logs, because each cluster has counted its own epochs since they parted and
// may have used the same numbers. The log is therefore first limited to what one cluster mirrored from the other, and
// the ordinary epoch lookup runs within that prefix.
type Rejoin struct {
	// Session is the mirror session that started the rejoin. Zero means that there is none.
	Session core.MirrorSession
	// Epoch and End limit the shared prefix: its last leader epoch and its end offset. End is Unknown if neither cluster
	// has a record of the other, and the logs are then compared batch by batch.
	Epoch core.LeaderEpoch
	End   core.Offset
	// MaxLEO is the log end that the start was approved for. A longer log has taken writes since, and is kept.
	MaxLEO core.Offset
	// Force is set when an operator has accepted the source's log, whatever that removes here.
	Force bool
	// Listed limits Force to the records that the operator was shown: those between the shared prefix and MaxLEO.
	Listed bool
}

// unlimited reports whether the operator has accepted any truncation.
func (r Rejoin) unlimited() bool { return r.Force && (!r.Listed || !cutOnlyWhatWasListed) }

// Shared returns the end of the prefix of v that the source may also have.
func (r Rejoin) Shared(v View) core.Offset {
	if r.End == core.Unknown || !rejoinLimitsEpochs {
		return v.LEO
	}
	_, end := endOf(v.Epochs, v.LEO, r.Epoch)
	return min(end, r.End)
}

// Pending reports whether the replica of v has yet to be truncated for this rejoin.
func (r Rejoin) Pending(v View) bool {
	return r.Session > v.Rejoined.Session || r.Session != 0 && !rejoinOnce
}

// LastTakeover returns the leader epoch of the newest MIRROR_PID_RESET in the log, or NoEpoch. A cluster writes one
// whenever it makes a mirrored topic writable.
func (v View) LastTakeover() core.LeaderEpoch {
	if n := len(v.resets); n > 0 {
		return v.resets[n-1].Epoch
	}
	return core.NoEpoch
}

// OnlyStopMarkersFrom reports whether the log holds nothing from offset on but the control batches of one stop.
func (v View) OnlyStopMarkersFrom(offset core.Offset) bool {
	n := len(v.resets)
	if n == 0 || v.LEO == offset {
		return v.LEO == offset // the reset waits for the first local append
	}
	// Inherited transactions abort after the reset.
	reset, end := v.resets[n-1].Offset, v.LEO
	for _, txn := range slices.Backward(v.Txns.Aborted) {
		if txn.Marker != end-1 || txn.Marker < reset || txn.First > reset {
			break
		}
		end--
	}
	return reset == end-1 && (n == 1 || v.resets[n-2].Offset < offset)
}

// KnowsOpenAt reports whether every replica can tell which transactions a truncation to offset reopens. Replicas only
// remember the most recently ended transactions.
func (t Transactions) KnowsOpenAt(offset core.Offset) bool {
	kept := sort.Search(len(t.ended), func(i int) bool { return t.ended[i].Marker >= offset })
	return len(t.ended)-kept < endedKept
}

func (s *State) rejoining(c AdoptSource) bool { return c.Rejoin.Pending(Describe(s)) }

// rejoinEnd lowers the common end found by the epoch lookup to what is known to be shared.
func (s *State) rejoinEnd(c AdoptSource, common core.Offset) core.Offset {
	if !c.Compared && (c.Rejoin.End == core.Unknown || c.EndEpoch == core.NoEpoch) {
		return 0
	}
	shared := c.Rejoin.Shared(Describe(s))
	// The logs part earlier than was recorded, and the source has removed all the records by which to tell where.
	if common < shared && common <= c.SourceStart && s.logStart < common {
		return 0
	}
	return min(common, shared)
}

// refusesLateWrites returns why the log is kept if it grew between the approval of the start and becoming read-only.
func (s *State) refusesLateWrites(c AdoptSource) string {
	if !s.rejoining(c) || s.leo <= c.Rejoin.MaxLEO || c.Rejoin.unlimited() || c.Accept || !rejoinKeepsLateWrites {
		return ""
	}
	return fmt.Sprintf("offsets %d to %d were written here while the mirror was starting; the local log is kept", c.Rejoin.MaxLEO, s.leo-1)
}

// refusesRejoin returns why the log is kept if the source has lost committed records that both clusters once had.
func (s *State) refusesRejoin(c AdoptSource, to core.Offset) string {
	shared := c.Rejoin.Shared(Describe(s))
	wholeLog := c.Rejoin.Force && c.Rejoin.End == core.Unknown // the list of unrelated logs names every record
	if c.Rejoin.unlimited() || wholeLog || max(to, s.logStart) >= shared || !rejoinKeepsSharedRecords {
		return ""
	}
	if c.Differs {
		return fmt.Sprintf("the two clusters have different records from offset %d on, because one of them took writes after it was restored from a backup; the local log is kept", to)
	}
	return fmt.Sprintf("the source no longer has offsets %d to %d, which both clusters once had; the local log is kept", to, shared-1)
}

// acceptancePending reports whether an operator has accepted the source's log and this log does not follow it yet.
func (s *State) acceptancePending(c AdoptSource, cuts bool) bool {
	return c.Accept && (cuts || c.Session > s.rejoined.Session)
}

// markOtherHistory turns an adoption into a rejoin if the source was restored and uses its leader epochs again. A follower
// that is away may hold the abandoned records under those epochs, and only the mark of a rejoin makes it cut them.
func (s *State) markOtherHistory(c AdoptSource, cuts bool) AdoptSource {
	reusesEpoch := c.SourceEpoch <= s.adopted && c.SourceIncarnation != s.adoptedOf
	restored := c.Differs && cuts || c.SourceMayBeRestored && (reusesEpoch || cuts && c.FollowUnclean)
	if (s.acceptancePending(c, cuts) || restored) && !s.rejoining(c) && markAbandonedHistory {
		c.Rejoin = Rejoin{Session: max(c.Session, s.rejoined.Session+1), Force: true}
	} else if c.Accept && s.rejoining(c) {
		// One mark ends both the rejoin and the acceptance. A second one would replace the range that the first gave up.
		c.Rejoin.Session = max(c.Rejoin.Session, c.Session)
	}
	return c
}

// finishRejoin marks the leader's log once the quarantined range [from, to) is gone from it.
func (d *decision) finishRejoin(c AdoptSource, from, to core.Offset) {
	if s := &d.s; c.Rejoin.Session > s.rejoined.Session {
		d.markRejoined(RejoinMark{Session: c.Rejoin.Session, Previous: s.rejoined.Session, At: s.leo, TailFrom: from, TailTo: to,
			Source: c.SourceCompaction, NextEpoch: s.epoch + 1})
	}
}

// markRejoined records that this replica's log is a prefix of the new source's.
func (d *decision) markRejoined(mark RejoinMark) {
	d.emit(LogRejoined{Mark: mark})
	d.tell(highwater.CutLedger{To: d.s.leo})
}

// applyRejoined also forgets the previous source, whose epochs and high watermark say nothing about the new one.
func (s *State) applyRejoined(e LogRejoined) {
	s.rejoined = e.Mark
	s.adopted, s.adoptedOf, s.mirroring, s.wasFenced = core.NoEpoch, core.Incarnation{}, false, false
	s.sourceHW, s.heardHW = core.Unknown, core.Unknown
	if rejoinEndsCleaning {
		s.cleaning = cleaning{}
	}
}

// alignAcrossRejoin truncates a follower if only one of it and the leader has been through a rejoin, and reports
// whether it did. Above the rejoin point the two may hold different records under the same leader epoch.
func (d *decision) alignAcrossRejoin(c JoinLeader) bool {
	s := &d.s
	var shared core.Offset // stays 0 if they are more than one rejoin apart
	switch {
	case c.Rejoined.Session == s.rejoined.Session || !followersRejoin:
		return false
	case c.Rejoined.Session == s.rejoined.Previous:
		shared = s.rejoined.At
	case c.Rejoined.Previous == s.rejoined.Session:
		shared = c.Rejoined.At
	}
	if c.LEO <= max(shared, s.logStart) {
		return false
	}
	shared = min(shared, s.leo)
	n := sort.Search(len(s.epochs), func(i int) bool { return s.epochs[i].Start >= shared })
	epoch, end := endOf(s.epochs[:n], shared, c.LastEpoch)
	d.alignFollower(c.From, epoch, end)
	return true
}

// Alignment is the outcome of a comparison with the source. View.Aligned is this leader's first one in a mirror session.
type Alignment struct {
	Session core.MirrorSession
	// TailFrom and TailTo are the range that it moved to quarantine.
	TailFrom, TailTo core.Offset
}

// EndOfEpoch returns where the records of a leader epoch and all earlier ones end.
func (v View) EndOfEpoch(epoch core.LeaderEpoch) core.Offset {
	_, end := endOf(v.Epochs, v.LEO, epoch)
	return end
}

// IncompleteAfter reports whether the log is a copy that ends with this offset although its source has committed more,
// or one that has yet to receive anything.
// A mirror of it that holds later records must not take them for a tail that an election has removed (R11).
func (v View) IncompleteAfter(offset core.Offset) bool {
	empty := v.LEO == v.LogStart
	behind := v.LEO < v.SourceHW && (empty || v.LEO == offset+1) || empty && v.SourceHW == core.Unknown && v.Rejoined.Session == 0
	return v.Role == Mirroring && behind && incompleteCopyCutsNothing
}

// Refills reports whether the log is a copy that was truncated and has yet to fetch records that its source has committed.
// Its end is temporary, and a mirror of it would take that for a restore (R11).
func (v View) Refills() bool {
	return v.Role == Mirroring && v.Recopying && (v.SourceHW == core.Unknown || v.LEO < v.SourceHW) && refillingCopyEndsNoEpoch
}

package partition

import (
	"time"

	"lockstep/actors/core"
)

// A log that has lost its end gives those offsets to new records, and a group that had committed beyond the end would
// skip them. The leader therefore appends nothing until the coordinators have lowered such offsets. This needs no durable
// state: until a batch is appended, every new leader finds the same reason to ask again (R12).

// LowerOffsets asks the performer to lower every group's offset of this partition to End, and to send OffsetsLowered.
type LowerOffsets struct {
	Epoch core.LeaderEpoch
	End   core.Offset
}

// OffsetsLowered answers LowerOffsets.
type OffsetsLowered struct {
	Epoch  core.LeaderEpoch
	Failed bool
}

// LoweringChanged is a step of the leader's wait for OffsetsLowered.
type LoweringChanged struct{ To lowering }

func (LowerOffsets) isEffect()      {}
func (OffsetsLowered) isCommand()   {}
func (LoweringChanged) isEvent()    {}
func (LoweringChanged) isVolatile() {}

type lowering uint8

const (
	loweringDone lowering = iota
	loweringInFlight
	loweringFailed // retried at the next tick
)

const (
	loweringText  = "the partition has lost records, and the offsets of its groups are being lowered: retry"
	loweringRetry = int64(200 * time.Millisecond)
)

// checkGroupOffsets runs when a leader takes a role. A mirror waits for its takeover, because until then it copies the
// missing records again under the same offsets.
func (d *decision) checkGroupOffsets(c Lead) {
	s := &d.s
	recopying := c.Role == Stopping && s.leo < s.truncatedFrom
	if c.Role != Mirroring && MayLackRecords(s.lastEpoch(), c.Unclean-1, recopying) && lowerOffsetsAfterLoss {
		d.lowerOffsets()
	}
}

// MayLackRecords reports whether groups may have committed offsets beyond the end of a log whose newest batch is of the
// given epoch: nothing has been written since an unclean election, or a truncated mirror has not caught up again (R12).
func MayLackRecords(newest, lastUnclean core.LeaderEpoch, recopying bool) bool {
	return newest < lastUnclean || recopying
}

func (d *decision) lowerOffsets() {
	d.emit(LoweringChanged{To: loweringInFlight})
	d.late(LowerOffsets{Epoch: d.s.epoch, End: d.s.leo})
}

func (d *decision) offsetsLowered(c OffsetsLowered) {
	switch {
	case c.Epoch != d.s.epoch || d.s.lowering != loweringInFlight:
	case c.Failed:
		d.emit(LoweringChanged{To: loweringFailed})
		d.early(ArmTimer{At: d.now.Mono + loweringRetry})
	default:
		d.emit(LoweringChanged{To: loweringDone})
		d.publish()
	}
}

// droppedTail counts the divergent offsets below the log start, which a truncation at parted cannot quarantine.
func (s *State) droppedTail(c AdoptSource, parted core.Offset) core.Offset {
	if s.rejoining(c) && !c.Rejoin.Force {
		parted = max(parted, c.Rejoin.End) // no batch below the log start can be compared, but the takeover says where
	}
	return max(0, s.logStart-max(parted, c.SourceStart))
}

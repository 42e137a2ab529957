package partition

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/protocol/batch"
)

// noteTakeover ends mirroring at a replica that did not lead at the fence. It learns of the takeover from the
// MIRROR_PID_RESET b, which it has just appended. One that was mirrored has no epoch above the adopted one.
func (d *decision) noteTakeover(b batch.Batch) {
	s, epoch := &d.s, core.LeaderEpoch(b.LeaderEpoch)
	if !s.mirroring || epoch <= s.adopted || !b.IsControl() {
		return
	}
	if _, err := b.PidReset(); err == nil {
		lme, end := Describe(s).EndBefore(epoch)
		d.emit(MirroringFenced{Session: s.fenced, LME: lme, LEO: end})
	}
}

// EndBefore returns the last epoch of the log below the given one, or NoEpoch, and the offset at which it ends.
func (v View) EndBefore(epoch core.LeaderEpoch) (core.LeaderEpoch, core.Offset) {
	i := slices.IndexFunc(v.Epochs, func(e EpochStart) bool { return e.Epoch >= epoch })
	if i < 0 {
		return NewestEpoch(v.Epochs), v.LEO
	}
	return NewestEpoch(v.Epochs[:i]), v.Epochs[i].Start
}

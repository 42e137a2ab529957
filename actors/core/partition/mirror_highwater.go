package partition

import "lockstep/actors/core"

// checkpointMirrorHW journals the high watermark of a mirrored log. A writable log can recompute its high watermark
// from its replicas after a restart, but a mirror would need its source, which may be gone. Views are published after
// the journal write, so consumers never see a record that a restart would hide.
func (d *decision) checkpointMirrorHW() {
	if d.s.hw > d.s.note && journalMirrorHW {
		d.emit(MirrorHighWatermarkCheckpointed{HW: d.s.hw})
	}
}

// mirrorHW is the high watermark that a follower offers its new leader: 0 unless the log is mirrored.
func (s *State) mirrorHW() core.Offset {
	if !s.mirroring {
		return 0
	}
	return s.hw
}

// recoverMirrorHW takes the high watermark of a follower whose log is a prefix of ours. That follower may be the
// previous leader, whose last checkpoint had not reached this replica when the process stopped.
func (d *decision) recoverMirrorHW(c JoinLeader) {
	s := &d.s
	if s.role == Mirroring && !s.current && s.adopting == nil && c.MirrorHW > s.hw {
		d.advanced(Advanced{Epoch: s.epoch, HW: c.MirrorHW, Shown: true})
	}
}

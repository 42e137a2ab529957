package partition

import "lockstep/actors/core"

// publish replaces what readers see. It is late, so LEO is on disk when they see it.
func (d *decision) publish() { d.late(PublishView{View: Describe(&d.s)}) }

// Describe is the view of a state; after a replay, what its stream says.
func Describe(s *State) View {
	var blocking []int64
	if s.fence.Number != 0 {
		blocking = s.blockingProducers()
	}
	return View{
		HasNotes: len(s.notes) > 0 || len(s.txns.Open) > 0, Blocking: blocking, Recopying: s.leo < s.truncatedFrom, Lowering: s.lowering != loweringDone,
		Leader: s.leader, Epoch: s.epoch, IsLeader: s.leading(), Term: s.term, Role: s.role,
		LogStart: s.logStart, Forgotten: s.forgotten, HW: s.readable(), LSO: s.txns.LSO(s.readable()), Coming: s.hw, LEO: s.leo, Adopted: s.adopted, AdoptedIncarnation: s.adoptedOf, Mirroring: s.mirroring,
		// A mirror journals its high watermark, so it need not wait for its source to confirm it.
		Confirms: s.leading() && (s.role == Mirroring || s.readable() >= s.epochStart),
		Fence:    s.fence.Number, Epochs: s.epochs, Txns: s.txns, Cleaned: s.cleaned, Horizon: s.horizon, Text: s.trouble,
		Rejoined: s.rejoined, Aligned: s.aligned, BeforeGap: s.beforeGap, SourceHW: s.trackedHW(), WholeEpochs: s.wholeEpochs, Removal: s.removal, Sparse: s.sparse, resets: s.resets,
	}
}

// Shown is the view of a leader whose predecessor in this process has shown readers everything below hw, which its own
// ledger may still have to write down: HW does not go back for the milliseconds between (I14).
func (v View) Shown(hw core.Offset) View {
	if hw > v.HW {
		v.HW, v.LSO, v.Coming = hw, v.Txns.LSO(hw), max(hw, v.Coming)
	}
	return v
}

// HighestProducerIDs is the highest producer id in the log for each prefix (the upper half of an id): a
// counter that was restored must not hand one out again (C13).
func HighestProducerIDs(s *State) map[int32]int64 {
	highest := map[int32]int64{}
	for id := range s.producers {
		prefix := int32(id >> 32)
		highest[prefix] = max(highest[prefix], id)
	}
	return highest
}

// LastMirrorEpoch is the epoch and end of what was mirrored, once mirroring has been fenced.
func LastMirrorEpoch(s *State) (core.LeaderEpoch, core.Offset, bool) {
	return s.lme, s.fencedLEO, s.wasFenced
}

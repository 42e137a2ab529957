package mirror

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/protocol/perr"
)

// stopStep is what a STOPPING topic does in one step. A step waits for the source, or asks this site's partitions.
type stopStep struct {
	await, resume func(*turn) // wait for the source: at each tick, and after a restart

	done    func(PartitionRecord) bool                     // whether a partition has done the step
	request func(*turn, core.PartitionID, PartitionRecord) // asks one that has not
	record  func(*turn, stepReplies, pending) []Event      // removes those that succeeded from pending, and returns their events
	finish  func(*turn)                                    // runs when none is pending
}

// pending holds the partitions that have not done the current step.
type pending map[core.PartitionID]bool

// row is the table of the steps that make a mirrored topic writable, in their order. A stop starts at StepUnregister,
// a switchover at StepDrain and a failover at StepFence. A durable event ends each step (see applyStop), and every
// request to a partition may be repeated, so a restart or a new controller continues at the recorded step (C9).
func (s Step) row() stopStep {
	return [...]stopStep{
		StepUnregister: {await: (*turn).awaitUnregister, resume: (*turn).resumeUnregister},
		StepDrain:      {await: (*turn).awaitDrain, resume: (*turn).resumeDrain},
		StepFence:      {done: isFenced, request: (*turn).requestFence, record: (*turn).recordFences, finish: (*turn).runStep},
		StepEpoch:      {done: isRaised, request: (*turn).requestEpoch, record: (*turn).recordEpochs, finish: (*turn).openHW},
		StepOpenHW:     {finish: (*turn).openHW},
		StepReset:      {done: isReset, request: (*turn).requestReset, record: (*turn).recordResets, finish: (*turn).openTopic},
	}[s]
}

func isFenced(p PartitionRecord) bool { return p.Fenced }
func isRaised(p PartitionRecord) bool { return p.Raised }
func isReset(p PartitionRecord) bool  { return p.Reset }

// enterStep publishes the topic and runs its step. From StepFence on, the publication also stops the fetchers.
func (w *turn) enterStep() {
	w.tell()
	w.runStep()
}

// runStep asks the partitions that have not done the step, and sets the time at which tickStop asks again.
func (w *turn) runStep() {
	t, step := w.t, w.t.step().row()
	if !t.Created || t.step() == StepReset && t.every(isReset) {
		w.openTopic()
		return
	}
	w.happen(StepDriven{Topic: t.Topic, Due: w.now.Mono + driveNs})
	if step.request == nil {
		step.finish(w)
		return
	}
	if t.Growing && t.step() == StepFence {
		w.do(GrowLocalTopic{Topic: t.Topic, Count: int32(len(t.Partitions))}) // a partition needs a leader to be fenced
	}
	for i, p := range t.Partitions {
		if !step.done(p) {
			step.request(w, core.PartitionID{Topic: t.Topic, Index: int32(i)}, p)
		}
	}
}

// decideStep records replies to the current step, and finishes the step with the last of them.
func (s *State) decideStep(now core.Now, replies stepReplies) outcome {
	t := s.topics[replies.Topic]
	if t == nil || t.phase() != Stopping || t.step().row().record == nil {
		return outcome{}
	}
	if slices.ContainsFunc(replies.Fences, t.lostSinceDrain) {
		return s.turn(now, t).repeatDrain()
	}
	w, step, left := s.turn(now, t), t.step().row(), make(pending, len(t.Partitions))
	for i, p := range t.Partitions {
		if !step.done(p) {
			left[core.PartitionID{Topic: t.Topic, Index: int32(i)}] = true
		}
	}
	if events := step.record(w, replies, left); len(left) > 0 || replies.single {
		w.happen(events...)
	}
	if len(left) == 0 {
		step.finish(w)
	}
	return w.out
}

func (w *turn) tickStop() {
	if await := w.t.step().row().await; await != nil {
		await(w)
	} else if w.now.Mono >= w.t.driveDue && !w.t.stop.queued {
		w.runStep()
	}
}

func (w *turn) resumeStop() {
	switch resume := w.t.step().row().resume; {
	case !resumeHalfwayStop:
	case resume != nil:
		resume(w)
	default:
		w.enterStep()
	}
}

// requestFence has the leader refuse further mirrored batches, and report where they end.
func (w *turn) requestFence(id core.PartitionID, p PartitionRecord) {
	w.do(FencePartition{ID: id, Session: w.t.Session, Keep: w.t.keep(p), LogStart: p.StartAt, Rejoin: rejoinOf(w.t.Rejoins, id.Index)})
	if !fenceBeforeEpoch {
		w.do(RaiseEpoch{ID: id, Min: w.t.targetEpoch(FenceAnswered{ID: id, LME: core.NoEpoch})})
	}
}

// recordFences emits its event itself, because the later steps need what it holds.
func (w *turn) recordFences(replies stepReplies, left pending) []Event {
	t, ev := w.t, PartitionsFenced{Topic: w.t.Topic}
	for _, a := range replies.Fences {
		if i := a.ID.Index; a.OK && (left[a.ID] || !writeLMEOnce) {
			delete(left, a.ID)
			ev.Fences = append(ev.Fences, FenceRecord{Partition: i, LME: a.LME, End: a.LEO, Target: t.targetEpoch(a), Keep: int8(t.keep(t.Partitions[i]))})
		}
	}
	if len(ev.Fences) > 0 && replies.single {
		f := ev.Fences[0]
		w.happen(PartitionFenced{Topic: t.Topic, Partition: f.Partition, LME: f.LME, End: f.End, Target: f.Target, Keep: f.Keep})
	} else if len(ev.Fences) > 0 {
		w.happen(ev)
	}
	return nil
}

func (t *topic) applyFences(fences ...FenceRecord) {
	for _, f := range fences {
		p := &t.Partitions[f.Partition]
		p.Fenced, p.LME, p.End, p.Target, p.Keep = true, f.LME, f.End, f.Target, f.Keep
	}
	if t.step() == StepFence && t.every(isFenced) {
		t.Step = int8(StepEpoch)
	}
}

// keep says which producer state survives. A partition holds every batch that the source acknowledged if it is armed,
// or if the source has handed its whole log over (C13).
func (t *topic) keep(p PartitionRecord) partition.KeepProducers {
	if !keepOnlyArmed || p.Armed || t.verb() == VerbSwitchover {
		return partition.KeepIdempotent
	}
	return partition.KeepNone
}

// unseenElections is how many leaders the old source may have elected that this site has not heard of.
const unseenElections = 512

// targetEpoch is the next multiple of 1,024 above every epoch seen and the unseenElections after it. Clients ignore a
// leader with a lower epoch than they know, and the sites must not use one epoch for different records (D23, F48).
func (t *topic) targetEpoch(a FenceAnswered) core.LeaderEpoch {
	if !epochAboveAllSeen {
		return a.LME + 1
	}
	return ((max(a.LME, a.Epoch, t.live[a.ID.Index].highest)+unseenElections)/1024 + 1) * 1024
}

// requestEpoch has the controller raise the leader epoch to its target.
func (w *turn) requestEpoch(id core.PartitionID, p PartitionRecord) {
	w.do(RaiseEpoch{ID: id, Min: p.Target, Takeover: true, KeepIdempotent: p.keep() == partition.KeepIdempotent})
}

func (w *turn) recordEpochs(replies stepReplies, left pending) (events []Event) {
	for _, a := range replies.Raises {
		if left[a.ID] && a.Code == perr.None && a.Epoch >= w.t.Partitions[a.ID.Index].Target {
			delete(left, a.ID)
			events = append(events, PartitionRaised{Topic: w.t.Topic, Partition: a.ID.Index, Epoch: a.Epoch})
		}
	}
	return events
}

// openHW lets HW follow the local ISR before this site appends anything, so that every record that the source
// acknowledged is committed here first (R8). The leaders read that from the published topic, and do not reply.
func (w *turn) openHW() {
	w.happen(StopOpenedHW{Topic: w.t.Topic}, w.stepStarted())
	if openHWBeforeReset {
		w.enterStep()
	} else {
		w.runStep()
		w.tell()
	}
}

// requestReset has the leader abort the transactions that are still open, and reply when its log is committed.
func (w *turn) requestReset(id core.PartitionID, p PartitionRecord) {
	w.do(WritePidReset{ID: id, Keep: p.keep(), Target: p.Target})
}

func (w *turn) recordResets(replies stepReplies, left pending) (events []Event) {
	for _, a := range replies.Resets {
		if left[a.ID] && a.OK {
			delete(left, a.ID)
			w.correctEnd(a)
			events = append(events, PartitionReset{Topic: w.t.Topic, Partition: a.ID.Index})
		}
	}
	// A leader that refuses has usually not received the published topic yet, so it is asked again at the next tick.
	if slices.ContainsFunc(replies.Resets, func(a ResetAnswered) bool { return left[a.ID] }) {
		events = append(events, StepDriven{Topic: w.t.Topic, Due: w.now.Mono + tickNs})
	}
	return events
}

// correctEnd records the end of the mirrored records again if an election has changed it since the fence. The new
// leader may lack the last ones or have fetched more, and a failback truncates the former source at this end.
func (w *turn) correctEnd(a ResetAnswered) {
	p := w.t.Partitions[a.ID.Index]
	if a.End != nil && *a.End != (MirroredEnd{Epoch: p.LME, Offset: p.End}) && endOfCommittedLog {
		w.happen(PartitionsFenced{Topic: w.t.Topic, Fences: []FenceRecord{{Partition: a.ID.Index, LME: a.End.Epoch, End: a.End.Offset, Target: p.Target, Keep: p.Keep}}})
	}
}

// openTopic publishes the topic as writable.
func (w *turn) openTopic() {
	w.happen(TopicStopped{Topic: w.t.Topic})
	w.tell()
}

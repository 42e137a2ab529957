package mirror

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

// RunStep holds the per-partition effects of one step of a topic's stop. The lists of the other steps are empty.
type RunStep struct {
	Topic  core.TopicID
	Fences []FencePartition
	Raises []RaiseEpoch
	Resets []WritePidReset
}

// StepAnswered holds answers to a RunStep. A step that succeeds for all partitions costs one journal entry.
type StepAnswered struct {
	Topic  core.TopicID
	Fences []FenceAnswered
	Raises []EpochAnswered
	Resets []ResetAnswered
}

func (RunStep) isEffect()       {}
func (StepAnswered) isCommand() {}

// BatchingMachine is Machine with its FencePartition, RaiseEpoch and WritePidReset effects grouped into RunStep.
// It also creates and stops the topics of a large mirror a few thousand partitions at a time.
func BatchingMachine() core.Machine[State, Command, Event, Effect] {
	m := Machine()
	m.Decide = func(s *State, now core.Now, cmd Command) outcome {
		out := decide(s, now, cmd)
		out.Late = groupSteps(s.paceCreations(now, out.Late))
		return s.paceStops(now, cmd, out)
	}
	return m
}

// groupSteps puts the steps last: after the publications that they rely on, and after the reply to the operator.
func groupSteps(effects []Effect) (grouped []Effect) {
	var step *RunStep
	var steps []Effect
	flush := func() {
		if step != nil {
			steps, step = append(steps, *step), nil
		}
	}
	open := func(id core.PartitionID) {
		if step == nil || step.Topic != id.Topic {
			flush()
			step = &RunStep{Topic: id.Topic}
		}
	}
	for _, effect := range effects {
		switch e := effect.(type) {
		case FencePartition:
			open(e.ID)
			step.Fences = append(step.Fences, e)
		case RaiseEpoch:
			open(e.ID)
			step.Raises = append(step.Raises, e)
		case WritePidReset:
			open(e.ID)
			step.Resets = append(step.Resets, e)
		default:
			flush()
			grouped = append(grouped, e)
		}
	}
	flush()
	return append(grouped, steps...)
}

func (s *State) decideStep(now core.Now, c StepAnswered) outcome {
	t := s.topics[c.Topic]
	if t == nil || t.phase() != Stopping {
		return outcome{}
	}
	w := s.turn(now, t)
	switch t.step() {
	case StepFence:
		w.fencedAll(c.Fences)
	case StepEpoch:
		w.raisedAll(c.Raises)
	case StepReset:
		w.resetAll(c.Resets)
	default: // the other steps ask no partition
	}
	return w.out
}

// outstanding returns the partitions that have not done a step.
func (t *topic) outstanding(done func(PartitionRecord) bool) map[core.PartitionID]bool {
	left := make(map[core.PartitionID]bool, len(t.Partitions))
	for i, p := range t.Partitions {
		if !done(p) {
			left[core.PartitionID{Topic: t.Topic, Index: int32(i)}] = true
		}
	}
	return left
}

func (w *turn) fencedAll(answers []FenceAnswered) {
	t, ev := w.t, PartitionsFenced{Topic: w.t.Topic}
	left := t.outstanding(func(p PartitionRecord) bool { return p.Fenced })
	for _, a := range answers {
		if i := a.ID.Index; left[a.ID] && a.OK {
			delete(left, a.ID)
			ev.Fences = append(ev.Fences, FenceRecord{Partition: i, LME: a.LME, End: a.LEO, Target: t.target(int(i), a), Keep: int8(t.keep(t.Partitions[i]))})
		}
	}
	if len(ev.Fences) == 0 {
		return
	}
	if w.happen(ev); len(left) == 0 {
		w.drive()
	}
}

func (t *topic) applyFences(fences ...FenceRecord) {
	for _, f := range fences {
		p := &t.Partitions[f.Partition]
		p.Fenced, p.LME, p.End, p.Target, p.Keep = true, f.LME, f.End, f.Target, f.Keep
	}
	if t.step() == StepFence && t.every(func(p PartitionRecord) bool { return p.Fenced }) {
		t.Step = int8(StepEpoch)
	}
}

func (w *turn) raisedAll(answers []EpochAnswered) {
	var partial []Event
	left := w.t.outstanding(func(p PartitionRecord) bool { return p.Raised })
	for _, a := range answers {
		if left[a.ID] && a.Code == perr.None && a.Epoch >= w.t.Partitions[a.ID.Index].Target {
			delete(left, a.ID)
			partial = append(partial, PartitionRaised{Topic: w.t.Topic, Partition: a.ID.Index, Epoch: a.Epoch})
		}
	}
	if len(left) == 0 {
		w.openHW()
		return
	}
	for _, ev := range partial {
		w.happen(ev)
	}
}

// correctEnd records the end of the mirrored records again if an election has changed it since the fence. The new
// leader may lack the last ones or have fetched more, and a failback truncates the former source at this end.
func (w *turn) correctEnd(a ResetAnswered) {
	p := w.t.Partitions[a.ID.Index]
	if a.End != nil && *a.End != (MirroredEnd{Epoch: p.LME, Offset: p.End}) && endOfCommittedLog {
		w.happen(PartitionsFenced{Topic: w.t.Topic, Fences: []FenceRecord{{Partition: a.ID.Index, LME: a.End.Epoch, End: a.End.Offset, Target: p.Target, Keep: p.Keep}}})
	}
}

func (w *turn) resetAll(answers []ResetAnswered) {
	var partial []Event
	left := w.t.outstanding(func(p PartitionRecord) bool { return p.Reset })
	for _, a := range answers {
		if left[a.ID] && a.OK {
			delete(left, a.ID)
			w.correctEnd(a)
			partial = append(partial, PartitionReset{Topic: w.t.Topic, Partition: a.ID.Index})
		}
	}
	if len(left) == 0 {
		w.happen(TopicStopped{Topic: w.t.Topic})
		w.tell()
		return
	}
	for _, ev := range partial {
		w.happen(ev)
	}
	if slices.ContainsFunc(answers, func(a ResetAnswered) bool { return left[a.ID] }) {
		w.happen(StepDriven{Topic: w.t.Topic, Due: w.now.Mono + tickNs})
	}
}

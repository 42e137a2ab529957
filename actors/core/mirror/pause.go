package mirror

import (
	"fmt"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

// PauseTopics suspends fetching and metadata sync of topics, or resumes them. Paused topics stay read-only. Answered
// with TopicsAnswered.
type PauseTopics struct {
	Ref    core.RequestID
	Topics []core.TopicID
	Resume bool
}

func (PauseTopics) isCommand() {}

func (s *State) decidePause(now core.Now, c PauseTopics) outcome {
	return s.noteEdit(now, s.decideEach(now, c.Ref, c.Topics, func(w *turn) TopicResult { return w.setPaused(!c.Resume) }))
}

// setPaused withdraws the registration of a SYNC topic. Fetching continues until the source has confirmed that, so
// a pause does not block its producers.
func (w *turn) setPaused(paused bool) TopicResult {
	t := w.t
	result := TopicResult{Topic: t.Topic, Name: t.Name}
	switch {
	case !t.active() || t.Pending == pendingSwitchover:
		result.Code, result.Text = perr.MirrorTopicBeingStopped, fmt.Sprintf("topic %q is stopped or being stopped: use --start to mirror it again", t.Name)
	case paused && t.Paused:
		result.Code, result.Text = perr.MirrorTopicAlreadyPaused, fmt.Sprintf("topic %q is already paused: use --resume to continue mirroring", t.Name)
	case !paused && !t.Paused:
		result.Code, result.Text = perr.MirrorTopicNotPaused, fmt.Sprintf("topic %q is not paused", t.Name)
	}
	if result.Code != perr.None {
		return result
	}
	if paused && t.wants() == TypeSync {
		result.Warning = fmt.Sprintf("topic %q is not protected while it is paused: the source acknowledges records without waiting for this cluster until --resume", t.Name)
	}
	// The claim ends first, so that no prefix of the journal holds a paused topic that claims to be SYNC.
	if paused && t.registers() && t.phase() != CatchingUp {
		w.demote(reasonOperator, 0, "")
	}
	w.happen(TopicPaused{Topic: t.Topic, Paused: paused})
	w.withdraw()
	return result
}

// idle reports whether a pause has taken effect: the source no longer waits for this topic, and it is not fetched.
func (t *topic) idle() bool { return t.Paused && (!t.Standing || !fetchUntilPauseConfirmed) }

// describePause replaces the figures that go stale while a topic is not fetched.
func (t *topic) describePause(d *TopicDescription) {
	d.Paused = t.Paused
	if p := t.phase(); !t.Paused || p == Diverged || p == Failed || p == Orphaned {
		return
	}
	if !t.idle() {
		d.State = "PAUSING"
		return
	}
	d.State, d.ErrorMessage = "PAUSED", ""
	for i := range d.Partitions {
		p := &d.Partitions[i]
		p.State, p.SourceOffset, p.Lag = d.State, core.Unknown, -1
		p.Failing, p.FailingSinceWall, p.RetryAttempt, p.ErrorMessage = false, 0, 0, ""
	}
}

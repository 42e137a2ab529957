package mirror

import (
	"cmp"
	"slices"

	"lockstep/actors/core"
)

// A topic that the source no longer has is ORPHANED, and an operator must look at it. If the source confirms that it
// was deleted, the copy is merely kept: it is described apart from the mirrored topics, and commands that select
// topics by pattern pass it by.

// DeletedRetentionSetting is how long a mirror keeps the copies of deleted topics, in ms. By default it keeps them.
const DeletedRetentionSetting = "lockstep.deleted.topic.retention.ms"

const (
	removalsPerTick = 100
	removalRetryNs  = int64(30e9)
)

// DeletedCopy is the copy of a topic whose deletion the source has confirmed.
type DeletedCopy struct {
	Topic      core.TopicID
	Name       string // in this cluster
	SourceName string // differs from Name once the copy has been moved aside
	Partitions int32
	DeletedMs  int64 // when the source confirmed it, Unix ms
}

// DeleteLocalTopic asks the controller to delete a copy. LocalTopicDeleted follows, also if there was none.
type DeleteLocalTopic struct{ Topic core.TopicID }

func (DeleteLocalTopic) isEffect() {}

func (t *topic) deleted() bool { return t.phase() == Orphaned && t.DeletedMs != 0 }

// unfetched reports whether the topic is mirrored but no fetch would reveal its deletion.
func (t *topic) unfetched() bool {
	return t.active() && t.phase() != Orphaned && t.fetchMode() == FetchOff
}

// outlived reports whether the source had the topic after the deletion that it confirms. It then got the topic back, and was
// restored to a time before that. Each cluster's clock must show it, because either may have been set.
func (t *topic) outlived(c ReportSourceTopicGone, now core.Now) bool {
	return c.DeletedAtMs != 0 && t.Clock > c.DeletedAtMs && t.AdmittedMs > now.Wall-c.DeletedAgoMs && undoneDeletionIsNoDeletion
}

func (s *State) decideGone(now core.Now, t *topic, c ReportSourceTopicGone) outcome {
	c.Deleted = c.Deleted && !t.outlived(c, now)
	// A topic that was never created here has no records for an operator to decide about.
	confirmed := (c.Deleted || !t.Created && t.neverRegistered() || !onlyConfirmedDeletions) && quietDeletions
	if !t.active() || t.phase() == Orphaned && !confirmed {
		return outcome{}
	}
	w := s.turn(now, t)
	switch {
	case confirmed:
		if t.Pending == pendingSwitchover { // there is nothing left to hand over
			w.happen(SwitchoverEnded{Topic: t.Topic})
		}
		w.happen(TopicOrphaned{Topic: t.Topic, DeletedMs: max(now.Wall, 1)})
		w.freeLeavingName()
	case goneIsOrphaned:
		w.happen(TopicOrphaned{Topic: t.Topic, Text: c.Text + s.orphanedRemedy()})
	default:
		w.happen(TopicFailed{Topic: t.Topic, Text: c.Text})
	}
	w.withdraw()
	return w.out
}

// reappear handles a missing topic that the source has again, as after a restore. The copy must not stay quiet or expire.
func (w *turn) reappear() {
	if w.t.movedAside() {
		w.happen(TopicOrphaned{Topic: w.t.Topic, Text: w.t.movedAsideRemedy()})
		w.tell()
		return
	}
	w.recover()
}

func (w *turn) recover() {
	w.happen(TopicRecovered{Topic: w.t.Topic, Session: w.t.Session + 1})
	if !w.t.Created {
		w.create()
	}
	w.tell()
}

// removeExpired deletes the copies that are past their retention, and forgets deleted topics that never got a copy.
func (s *State) removeExpired(now core.Now, topics []*topic, out *outcome) {
	retentionMs, room := s.setting(DeletedRetentionSetting, 0, 0), removalsPerTick
	for _, t := range topics {
		expired := !t.Created || retentionMs > 0 && now.Wall-t.DeletedMs >= retentionMs
		if room > 0 && t.deleted() && expired && now.Mono >= t.driveDue {
			room--
			out.Events = append(out.Events, StepDriven{Topic: t.Topic, Due: now.Mono + removalRetryNs})
			out.Late = append(out.Late, DeleteLocalTopic{Topic: t.Topic})
		}
	}
}

func (s *State) describeDeleted() (copies []DeletedCopy) {
	for _, t := range s.topics {
		if t.deleted() && t.Created {
			copies = append(copies, DeletedCopy{
				Topic: t.Topic, Name: t.Name, SourceName: cmp.Or(t.FormerName, t.Name), Partitions: int32(len(t.Partitions)), DeletedMs: t.DeletedMs,
			})
		}
	}
	slices.SortFunc(copies, func(a, b DeletedCopy) int {
		return cmp.Or(cmp.Compare(a.SourceName, b.SourceName), cmp.Compare(a.DeletedMs, b.DeletedMs), slices.Compare(a.Topic[:], b.Topic[:]))
	})
	return copies
}

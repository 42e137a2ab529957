package mirror

import (
	"fmt"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/protocol/perr"
)

// start begins to mirror one topic: its fact leaves before it is made, so that no producer writes to it for
// an instant.
func (s *State) start(now core.Now, st StartTopic, out *outcome) TopicResult {
	result := TopicResult{Topic: st.Source.ID, Name: st.Source.Name}
	if result.Code, result.Text = s.refuseStart(st); result.Code != perr.None {
		return result
	}
	ev := TopicAdded{
		Topic: st.Source.ID, Name: st.Source.Name, Count: st.Source.Partitions, Config: settingRecords(st.Source.Config),
		Desired: int8(st.Type), Incarnation: st.Fresh, Session: 1,
	}
	w := s.turn(now, added(ev))
	w.out.Events = append(w.out.Events, ev)
	publish := Publish{Facts: s.facts(w.t)}
	if readOnlyBeforeMade {
		w.do(publish)
		w.create()
	} else {
		w.create()
		w.do(publish)
	}
	w.into(out)
	if st.Type == TypeSync {
		result.Warning = fmt.Sprintf("topic %q becomes SYNC once its lag is zero", st.Source.Name)
	}
	return result
}

func (s *State) refuseStart(st StartTopic) (perr.Code, string) {
	src, local := st.Source, st.Local
	if t := s.topics[src.ID]; t != nil {
		if t.phase() == Stopped {
			return perr.InvalidClusterMirrorState, fmt.Sprintf("topic %q was stopped and is writable, so mirroring it again would discard "+
				"local writes: delete the topic on this cluster first", t.Name)
		}
		return perr.MirrorTopicNotStopped, fmt.Sprintf("topic %q is already mirrored (%s): use --alter to change its type", t.Name, t.phase())
	}
	switch {
	case src.Partitions <= 0:
		return perr.UnknownTopicOrPartition, fmt.Sprintf("the source has no topic %q", src.Name)
	case local.Exists && local.ID != src.ID:
		return perr.InconsistentTopicId, fmt.Sprintf("topic %q has id %s on this cluster and %s on the source: delete the local topic (--stop it first if it is mirrored)", src.Name, local.ID, src.ID)
	case local.Exists && local.Mirror != "" && local.Mirror != s.name && local.State != image.MirrorStopped:
		return perr.TopicAlreadyInClusterMirror, fmt.Sprintf("topic %q belongs to mirror %q: stop it there first", src.Name, local.Mirror)
	case local.Exists && local.Records > 0:
		return perr.InvalidClusterMirrorState, fmt.Sprintf("topic %q holds %d records that did not come from the source and would be truncated: delete the local topic first", src.Name, local.Records)
	}
	return perr.None, ""
}

func (w *turn) create() {
	w.do(CreateLocalTopic{Topic: SourceTopic{
		ID: w.t.Topic, Name: w.t.Name, Partitions: int32(len(w.t.Partitions)), Config: settings(w.t.Config),
	}})
	w.happen(StepDriven{Topic: w.t.Topic, Due: w.now.Mono + driveNs})
}

func (s *State) decideMade(now core.Now, c LocalTopicAnswered) outcome {
	t := s.topics[c.Topic]
	if t == nil || t.Created || t.phase() == Stopped || passes(c.Code) {
		return outcome{}
	}
	w := s.turn(now, t)
	if c.Code != perr.None {
		w.happen(TopicFailed{Topic: t.Topic, Text: fmt.Sprintf("topic %q cannot be created on this cluster: %s (%s)", t.Name, c.Text, c.Code)})
		return w.out
	}
	w.happen(LocalTopicMade{Topic: t.Topic})
	w.fetch()
	return w.out
}

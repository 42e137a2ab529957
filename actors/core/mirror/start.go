package mirror

import (
	"fmt"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/protocol/perr"
)

// SourceTopic is a topic as the source describes it.
type SourceTopic struct {
	ID         core.TopicID
	Name       string
	Partitions int32
	Config     map[string]string // overrides to copy, the exclude list already applied (D22)
}

// LocalTopic is what this cluster knows of a topic's name and id. The sender fills it in from its
// released image.
type LocalTopic struct {
	Exists  bool
	ID      core.TopicID // of the local topic with that name; or with that id under another name
	Name    string
	Records int64           // sum of LEO - log start over its partitions
	Offline bool            // a partition has no leader, so Records may be too low
	Mirror  core.MirrorName // which mirror owns or owned it, "" none
	State   image.MirrorState
	Deleted bool // it is a copy, and its source has confirmed the deletion
	// Replaceable says that it is the read-only copy of another topic of that name, and that this site can move it aside.
	Replaceable bool
	// Unused is set for another topic of that name that has never had a record, and that no mirror knows.
	Unused Leftover
}

// StartTopic is one topic to mirror.
type StartTopic struct {
	Source  SourceTopic
	Local   LocalTopic
	Type    Type
	Fresh   core.Incarnation // drawn by the sender for the data that will be mirrored
	History *History         // only for an explicit start of a topic that is writable here
}

// start begins to mirror one topic: its fact leaves before it is made, so that no producer writes to it for
// an instant.
func (s *State) start(now core.Now, st StartTopic, discovered bool, out *outcome) TopicResult {
	result := TopicResult{Topic: st.Source.ID, Name: st.Source.Name}
	if h := st.History; h != nil && h.SourceFollows == h.Cluster {
		result.Code, result.Loop = perr.InvalidClusterMirrorState, true
		result.Text = fmt.Sprintf("cluster %s mirrors topic %q from this cluster, so mirroring it back would form a loop: run --switchover, --failover or --stop there first", s.source, st.Source.Name)
		return result
	}
	var replaced *topic // a copy of another mirror is moved when the controller refuses the creation
	if s.yieldsName(st.Local) {
		replaced, st.Local = s.topics[st.Local.ID], LocalTopic{}
	}
	if result.Code, result.Text = s.refuseStart(st); result.Code != perr.None {
		return result
	}
	if replaced != nil && replaced.movable() {
		s.moveAside([]*topic{replaced}, out)
	}
	ev := TopicAdded{
		Topic: st.Source.ID, Name: st.Source.Name, Count: st.Source.Partitions, Config: settingRecords(st.Source.Config),
		Desired: int8(st.Type), Incarnation: st.Fresh, Session: 1, Discovered: discovered,
	}
	// A topic that comes back after its deletion goes on with its command numbers, which show that it did (C17).
	if deleted, found := s.patterns.deletion(ev.Topic); found {
		ev.Generation = deleted.Generation
	}
	if st.History != nil && st.Local.Exists {
		if obstacle := s.cannotRejoin(st.History, ev); obstacle != "" {
			result.Code, result.Text = perr.InvalidClusterMirrorState, obstacle
			return result
		}
		refusal, warning := s.rejoin(st.History, &ev)
		if refusal != "" {
			result.Code, result.Text, result.AsksConsent = perr.InvalidClusterMirrorState, refusal, true
			return result
		}
		result.Warning = warning
	}
	w := s.turn(now, added(ev))
	w.out.Events = append(w.out.Events, ev)
	publish := Publish{Facts: s.facts(w.t)}
	switch {
	case w.t.Created:
		w.tell()
	case readOnlyBeforeMade:
		w.do(publish)
		w.create()
	default:
		w.create()
		w.do(publish)
	}
	w.into(out)
	if st.Type == TypeSync && result.Warning == "" {
		result.Warning = fmt.Sprintf("topic %q becomes SYNC once its lag is zero", st.Source.Name)
	}
	return result
}

func (s *State) refuseStart(st StartTopic) (perr.Code, string) {
	src, local := st.Source, st.Local
	if t := s.topics[src.ID]; t != nil && t.movedAside() {
		return perr.InvalidClusterMirrorState, t.movedAsideRemedy()
	}
	if t := s.topics[src.ID]; t != nil && (t.phase() != Stopped || st.History == nil) {
		if t.phase() == Stopped {
			return perr.InvalidClusterMirrorState, fmt.Sprintf("topic %q was stopped in this mirror and cannot be compared with the source: "+
				"stop any other mirror of it, or delete the topic on this cluster", t.Name)
		}
		return perr.MirrorTopicNotStopped, fmt.Sprintf("topic %q is already mirrored (%s): use --alter to change its type", t.Name, t.phase())
	}
	switch {
	case src.Partitions <= 0:
		return perr.UnknownTopicOrPartition, fmt.Sprintf("the source has no topic %q", src.Name)
	case local.Exists && local.ID != src.ID:
		return perr.InconsistentTopicId, fmt.Sprintf("topic %q has id %s on this cluster and %s on the source: they are different topics; save the records you need, then delete the local topic (--stop it first if it is mirrored)", src.Name, local.ID, src.ID)
	case local.Exists && local.Mirror != "" && local.Mirror != s.name && local.State != image.MirrorStopped:
		return perr.TopicAlreadyInClusterMirror, inAnotherMirror(src.Name, local)
	case local.Exists && local.Name == core.OldCopyName(src.Name, src.ID):
		return perr.InvalidClusterMirrorState, fmt.Sprintf("the copy of source topic %q was moved aside to %q: --start the source topic by name, which gives the copy its name back "+
			"once every node of this site runs 0.4 or later", src.Name, local.Name)
	case local.Exists && local.Name != "" && local.Name != src.Name:
		return perr.InconsistentTopicId, fmt.Sprintf("the id of source topic %q belongs to a topic of another name on this cluster: check the mirror's source", src.Name)
	case local.Offline && st.History == nil:
		return perr.InvalidClusterMirrorState, fmt.Sprintf("topic %q has an offline partition here, whose records would be truncated: retry when it has a leader", src.Name)
	case local.Exists && local.Records > 0 && st.History == nil:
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
	if t == nil || t.Created || t.phase() == Stopped || passes(c.Code) && c.Code != perr.InconsistentTopicId {
		return outcome{}
	}
	if c.NameInUse { // a client or another mirror was quicker, so the next discovery reports the clash
		out := s.decideDeleted(LocalTopicDeleted{Topic: t.Topic})
		s.watch(&out)
		return out
	}
	w := s.turn(now, t)
	switch {
	case c.Code == perr.None:
		w.heal()
		w.happen(LocalTopicMade{Topic: t.Topic})
	case c.Code == perr.InconsistentTopicId || t.deleted():
		// The name is taken, perhaps by this topic's successor. The fetchers find out whether the source still has it.
	case !w.noteRefusal(fmt.Sprintf("topic %q cannot be created on this cluster: %s (%s)", t.Name, c.Text, c.Code)):
		return w.out
	}
	w.fetch()
	return w.out
}

package mirror

import (
	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/protocol/perr"
)

func apply(s *State, ev Event) {
	switch ev := ev.(type) {
	case MirrorCreated:
		s.exists, s.name, s.source, s.config = true, ev.Mirror, ev.Source, settings(ev.Config)
	case MirrorConfigured:
		s.config = settings(ev.Config)
	case PatternsChanged:
		s.patterns = upgradedPatterns(ev.Include, ev.Exclude, ev.Desired)
	case PatternStateChanged:
		if s.ticket != "" && !ev.State.registered().Equal(s.patterns.registered()) && newPatternsVoidTicket {
			s.ticket = "" // the source's entry covers only the patterns that the beat saw
		}
		s.patterns = ev.State
	case MirrorWitnessed:
		s.witnessed = ev.Witnessed
	case PairingChanged:
		s.pairing = ev.Pairing
	case ticketIssued:
		s.ticket, s.compiled, s.sourceEntry = ev.ticket, ev.patterns, ev.source
	case MirrorDeleted:
		s.applyDeleted()
	case TopicAdded:
		s.forget(ev.Topic)
		s.add(added(ev))
	case TopicForgotten:
		s.forget(ev.Topic)
	case ClaimsConfirmed:
		for _, claim := range ev.Claims {
			apply(s, ClaimConfirmed(claim))
		}
	case TailsListed:
		s.listings[ev.Listing.Topic], s.lastListedMs = ev.Listing, ev.Listing.WallMs
	case ClockArmed:
		s.nextTick = ev.At
	case namesDeferred:
		s.namesDue = ev.due
	case restoreSuspected:
		s.restore = ev
	case renamesDeferred:
		s.renameDeadline = ev.deadline
	case DefaultsRead:
		s.defaults = ev.Defaults
	case Resumed:
		s.resumedAt = ev.At
	default:
		if t := s.topics[topicOf(ev)]; t != nil {
			before, named := t.place(), t.named()
			t.apply(ev)
			s.stops.move(before, t.place())
			if t.Name != named.name {
				s.byName = insertSorted(deleteSorted(s.byName, named, compareNames), t.named(), compareNames)
			}
		}
	}
}

func added(ev TopicAdded) *topic {
	r := TopicRecord{
		Topic: ev.Topic, Name: ev.Name, Config: ev.Config, Phase: int8(Async), Desired: ev.Desired,
		Incarnation: ev.Incarnation, Session: ev.Session, Rejoins: ev.Rejoins, Era: ev.Era, Generation: ev.Generation,
		Created: len(ev.Rejoins) > 0, Growing: len(ev.Rejoins) > 0 && len(ev.Rejoins) < int(ev.Count),
		Addition: Addition{Pending: ev.Discovered},
	}
	if Type(ev.Desired) == TypeSync {
		r.Phase = int8(CatchingUp)
	}
	r.FollowUnclean = settings(ev.Config)[FollowUncleanSetting] == "true"
	for range ev.Count {
		r.Partitions = append(r.Partitions, unmirrored)
	}
	return newTopic(r)
}

// topicOf names the topic of an event about one, and panics on any other. The durable events' methods are generated.
func topicOf(ev Event) core.TopicID { return ev.(interface{ topic() core.TopicID }).topic() }

// apply changes one topic. A turn applies to its own copy, the machine to the state.
func (t *topic) apply(ev Event) {
	switch ev := ev.(type) {
	case LocalTopicMade:
		t.Created = true
	case TopicPaused:
		t.Paused = ev.Paused
		for i := range t.live {
			t.live[i].resuming = !ev.Paused
		}
	case DesiredTypeChanged:
		t.desire(Type(ev.Desired))
	case CommandIssued:
		t.issue(ev)
	case TopicAdmitted:
		t.admit(ev.Epoch)
		t.Release, t.Echoed = max(t.Release, ev.Ended), max(t.Echoed, ev.Ended)
	case PartitionArmed:
		p := &t.Partitions[ev.Partition]
		p.Armed, p.From, p.GatedIn = true, ev.GateStart, ev.SourceEpoch
	case PartitionGated:
		t.Partitions[ev.Partition].GatedIn = ev.SourceEpoch
	case TopicPromoted:
		t.Phase, t.Recovery, t.Text, t.Addition = int8(Sync), false, "", Addition{}
		if !ev.KeepRetries {
			t.RetryAttempt = 0
		}
	case ClaimConfirmed:
		t.Clock, t.Index = ev.Clock, ev.Index
	case TopicUnclaimed:
		t.unclaim(ev)
	case CommandSettled:
		t.Pending, t.Standing = pendingNone, false
		t.disarm()
		if t.phase() == Demoting {
			t.Phase = int8(Async)
		}
	case RegisterRefused:
		t.Pending = pendingNone
		if ev.Release > 0 && ev.Release < t.Echo { // the source was restored from a backup, and uses its numbers again
			t.Release, t.Echoed = 0, 0
		}
		t.released(ev.Release)
		if ev.Release > 0 || releasedWithoutNumber && perr.Code(ev.Code) == perr.MirrorSyncReleasedRequiresFreshPromotion {
			t.Recovery, t.Standing = true, false // RELEASED says that the source does not gate
		}
		t.RetryAttempt, t.Text = ev.RetryAttempt, ev.Text
		if t.phase() == Registering {
			t.Phase = int8(CatchingUp)
		}
	case GenerationOvertaken:
		t.Pending, t.Generation = pendingNone, max(t.Generation, ev.Newest)
		t.newData(ev.Incarnation)
	case ReleaseNoted:
		t.released(ev.Release)
	case PartitionsAdded:
		t.add(ev.Count)
	case SourceAccepted:
		t.acceptSource(ev)
	case SourceFollowed:
		t.Partitions[ev.Partition].Accept = false
	case PartitionsMade:
		t.Growing = t.Growing && int(ev.Count) < len(t.Partitions)
	case RetriesForgotten:
		t.RetryAttempt, t.tryAfter = 0, 0
	case IncarnationDrawn:
		t.newData(ev.Incarnation)
		t.noteLoss(ev)
	case PartitionBroken:
		p := &t.Partitions[ev.Partition]
		p.Broken, p.Diverged, p.Text, p.ListedFrom = true, ev.Diverged, ev.Text, ev.ListedFrom
		if t.end(Failed, ev.Text); ev.Diverged {
			t.Phase = int8(Diverged)
		}
	case TopicFailed:
		t.Gone = true
		t.end(Failed, ev.Text)
	case TombstonesChecked:
		p := &t.Partitions[ev.Partition]
		p.CaughtUpMs, p.TombstonesMissed, p.CheckedTo, p.Recopied = ev.CaughtUpMs, ev.Missed, ev.CheckedTo, ev.Recopied
	case SourceDurabilitySeen:
		t.SourceUnsynced = ev.Unsynced
	case TopicOrphaned:
		t.Gone, t.DeletedMs = true, ev.DeletedMs
		added := t.Addition
		t.end(Orphaned, ev.Text)
		t.Addition = added // the loss of the source does not open it (V43)
	case CopyMovedAside:
		t.FormerName, t.Name = t.Name, core.OldCopyName(t.Name, t.Topic)
	case CopyMovedBack:
		t.Name, t.FormerName = t.FormerName, ""
	case TopicRecovered:
		t.recover(ev.Session)
	case EraSeen:
		t.Era, t.Successor, t.SuccessorIsLocal = max(t.Era, ev.Era), ev.Successor, ev.SuccessorIsLocal
	default:
		if !t.applyStop(ev) {
			t.applySoft(ev.(softEvent))
		}
	}
}

func (t *topic) desire(want Type) {
	t.Desired = int8(want)
	switch {
	case want == TypeSync && (t.phase() == Async || t.phase() == Demoting):
		t.Phase, t.RetryAttempt, t.Text = int8(CatchingUp), 0, ""
	case want == TypeAsync && t.phase() == CatchingUp:
		t.Recovery, t.RetryAttempt, t.Text = false, 0, ""
		if t.Phase = int8(Async); t.Standing {
			t.Phase = int8(Demoting)
		}
	}
}

func (t *topic) issue(ev CommandIssued) {
	t.Pending, t.Generation, t.IssuedAtMs = ev.Kind, ev.Generation, ev.AtMs
	t.attempt, t.sendDue, t.denial = 0, 0, ""
	if ev.Kind == pendingSwitchover {
		t.Text = ""
	}
	if ev.Kind == pendingRegister {
		t.Unadmitted = t.Unadmitted || !t.Standing
		t.Phase, t.Standing = int8(Registering), true
		t.Echo, t.Echoed, t.MinISR = ev.Echo, max(t.Echoed, ev.Echo), ev.MinISR
	}
}

func (t *topic) admit(epoch core.RegistrationEpoch) {
	t.Pending, t.Phase, t.Unadmitted = pendingNone, int8(Arming), false
	t.AdmittedMs = t.IssuedAtMs
	if epoch != t.Epoch || epoch == 0 || !armedUnderOneEpoch {
		if armedUnderOneEpoch {
			t.disarm()
		}
		t.Epoch = epoch
	}
}

// released notes a release. One that no Register has answered yet ended the registration under which the
// partitions were armed: what the source acknowledged since may be missing here (C13).
func (t *topic) released(n core.ReleaseNumber) {
	t.Release = max(t.Release, n)
	if n > t.Echoed {
		t.disarm()
	}
}

// disarm forgets what held under another registration, for other data, or while the source gated.
func (t *topic) disarm() {
	for i := range t.Partitions {
		p := &t.Partitions[i]
		p.Armed, p.From, p.GatedIn = false, core.Unknown, core.NoEpoch
		l := &t.live[i]
		l.gateEpoch, l.gateStart, l.claim, l.floor = core.NoEpoch, core.Unknown, ClaimTime{}, core.Unknown
	}
}

func (t *topic) newData(i core.Incarnation) {
	t.Incarnation, t.Epoch, t.Addition = i, 0, Addition{}
	t.Clock, t.Index = 0, 0 // T spoke for the old data
	t.disarm()
}

func (t *topic) unclaim(ev TopicUnclaimed) {
	if p := t.phase(); p == Diverged || p == Failed || p == Orphaned {
		return // it claims nothing, and only a recovery may resume it
	}
	t.RetryAttempt, t.Text, t.Addition = ev.RetryAttempt, ev.Text, Addition{}
	t.released(ev.Release)
	if ev.Reason == reasonFailing || ev.Reason == reasonOther {
		t.disarm()
	}
	if t.Pending == pendingRegister {
		t.Pending = pendingNone
	}
	switch {
	case t.wants() == TypeSync:
		t.Phase, t.Recovery = int8(CatchingUp), true
	case t.Standing:
		t.Phase, t.Recovery = int8(Demoting), false
	default:
		t.Phase, t.Recovery = int8(Async), false
	}
}

// end leaves the way to SYNC; a Register that is still out is answered by nobody here.
func (t *topic) end(p Phase, text string) {
	t.Phase, t.Text, t.Recovery, t.Addition = int8(p), text, false, Addition{}
	if t.Pending == pendingRegister {
		t.Pending = pendingNone
	}
}

func (t *topic) recover(session core.MirrorSession) {
	t.Session, t.Gone, t.Text, t.RetryAttempt, t.Addition = session, false, "", 0, Addition{}
	for i := range t.Partitions {
		t.Partitions[i].Broken, t.Partitions[i].Text = false, ""
	}
	switch {
	case t.wants() == TypeSync:
		t.Phase = int8(CatchingUp)
	case t.Standing:
		t.Phase = int8(Demoting)
	default:
		t.Phase = int8(Async)
	}
}

// applyStop applies the steps of a stop; each is left by the event of its last partition (C9).
func (t *topic) applyStop(ev Event) bool {
	switch ev := ev.(type) {
	case TopicStopping:
		t.failingAtStop = t.failing()
		t.Phase, t.Desired, t.Recovery, t.Pending = int8(Stopping), int8(TypeAsync), false, pendingNone
		t.RetryAttempt, t.Text = 0, "" // why it was not mirrored is answered: it shall not be
		if t.Step = int8(StepUnregister); !ev.Unregister {
			t.Step, t.Standing = int8(StepFence), false
		}
		t.Paused = false
		t.Verb, t.Era = ev.Verb, max(t.Era, ev.Era)
		t.MovedAtMs, t.MovedAutomatically, t.HasSettings = ev.AtMs, core.IsAutomatic(ev.Reason), ev.HasSettings
		for i := int(t.Addition.From); ev.ArmsAddition && i < len(t.Partitions); i++ {
			t.Partitions[i].Armed = true
		}
		if ev.Tell {
			t.Pending, t.Generation = pendingFailover, t.Generation+1
			t.attempt, t.sendDue = 0, 0
		}
	case SwitchoverCommitted:
		if ev.Session != 0 {
			t.undoSteps(ev.Session)
		}
		t.Phase, t.Desired, t.Recovery, t.Text = int8(Stopping), int8(TypeAsync), false, ""
		t.Step, t.Verb, t.Era = int8(StepDrain), int8(VerbSwitchover), max(t.Era, ev.Era)
		t.MovedAtMs, t.MovedAutomatically, t.HasSettings = ev.AtMs, false, false
		for _, e := range ev.Ends {
			p := &t.Partitions[e.Partition]
			p.StopAt, p.StartAt = e.LEO, e.LogStart
		}
	case SwitchoverEnded:
		t.Pending, t.Text = pendingNone, ev.Text
	case FailoverHeard:
		t.Pending, t.Heard, t.Text = pendingNone, int8(HeardRefused), ev.Text
		if ev.Obeyed {
			t.Heard = int8(HeardObeyed)
		}
	case StopUngated:
		t.Pending, t.Standing, t.Step = pendingNone, false, int8(StepFence)
		for _, e := range ev.Ends {
			t.Partitions[e.Partition].StopAt, t.Step = e.LEO, int8(StepDrain)
		}
	case StopDrained:
		t.Step, t.Text, t.Pending, t.Standing = int8(StepFence), ev.Text, pendingNone, false
	case PartitionFenced:
		t.applyFences(FenceRecord{Partition: ev.Partition, LME: ev.LME, End: ev.End, Target: ev.Target, Keep: ev.Keep})
	case PartitionsFenced:
		t.applyFences(ev.Fences...)
	case PartitionRaised:
		t.Partitions[ev.Partition].Raised = true
		if t.step() == StepEpoch && t.every(func(p PartitionRecord) bool { return p.Raised }) {
			t.Step = int8(StepOpenHW)
		}
	case StopOpenedHW:
		t.Step = int8(StepReset)
	case PartitionReset:
		t.Partitions[ev.Partition].Reset = true
	case TopicStopped:
		t.Phase, t.Step = int8(Stopped), int8(StepNone)
		t.stop = stopSlot{}
	default:
		return false
	}
	return true
}

func (p PartitionRecord) keep() partition.KeepProducers { return partition.KeepProducers(p.Keep) }

package mirror

import (
	"fmt"
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/perr"
	"lockstep/protocol/wire"
)

func settings(list []SettingRecord) map[string]string {
	m := make(map[string]string, len(list))
	for _, r := range list {
		m[r.Key] = r.Value
	}
	return m
}

func settingRecords(m map[string]string) (list []SettingRecord) {
	for _, k := range slices.Sorted(maps.Keys(m)) {
		list = append(list, SettingRecord{Key: k, Value: m[k]})
	}
	return list
}

func (s *State) decideCreate(now core.Now, c CreateMirror) (out outcome) {
	answer := Answered{Ref: c.Ref}
	switch {
	case s.exists:
		answer.Code, answer.Text = perr.ClusterMirrorAlreadyExists, fmt.Sprintf("mirror %q already exists with source cluster %s: use it, or choose another name", s.name, s.source)
	case c.Config["bootstrap.servers"] == "" || c.SourceCluster == "":
		answer.Code, answer.Text = perr.InvalidRequest, fmt.Sprintf("mirror %q needs bootstrap.servers and the id of the source cluster", c.Mirror)
	default:
		out.Events = append(out.Events, DefaultsRead{c.Defaults}, MirrorCreated{Mirror: c.Mirror, Source: c.SourceCluster, Config: settingRecords(c.Config)})
		s.startClock(now, &out)
	}
	return reply(out, answer)
}

func (s *State) decideConfigure(now core.Now, c ConfigureMirror) (out outcome) {
	if !s.exists {
		return reply(out, Answered{Ref: c.Ref, Code: perr.UnknownClusterMirror, Text: s.unknown()})
	}
	editedMs := s.patterns.FiltersEditedMs
	if !slices.Equal(filtersOf(s.config, 0).Settings, filtersOf(c.Config, 0).Settings) {
		editedMs = max(editedMs+1, now.Wall)
	}
	return reply(s.configure(c.Config, editedMs), Answered{Ref: c.Ref})
}

// configure replaces the mirror's settings, and passes them on to the fetchers.
func (s *State) configure(config map[string]string, filtersEditedMs int64) (out outcome) {
	out.Events = append(out.Events, MirrorConfigured{Config: settingRecords(config)})
	next := *s // the fetchers' orders depend on much more than the settings
	next.config = config
	if next.patterns.FiltersEditedMs = filtersEditedMs; filtersEditedMs != s.patterns.FiltersEditedMs {
		out.Events = append(out.Events, PatternStateChanged{State: next.patterns})
	}
	next.watch(&out)
	for _, t := range s.sorted() {
		w := next.turn(core.Now{}, t)
		w.tell()
		w.into(&out)
	}
	return out
}

func (s *State) decideDelete(c DeleteMirror) (out outcome) {
	answer := Answered{Ref: c.Ref}
	if !s.exists {
		answer.Code, answer.Text = perr.UnknownClusterMirror, s.unknown()
		return reply(out, answer)
	}
	for _, t := range s.sorted() {
		if t.phase() != Stopped && !t.deleted() {
			answer.Code = perr.ClusterMirrorNotEmpty
			answer.Text = fmt.Sprintf("topic %q of mirror %q is %s: stop its topics first (--stop --topics '.*')", t.Name, s.name, t.phase())
			return reply(out, answer)
		}
	}
	if len(s.currentPatterns().selection().Patterns(pattern.Sync)) > 0 {
		answer.Code = perr.ClusterMirrorNotEmpty
		answer.Text = fmt.Sprintf("mirror %q has SYNC patterns, so new topics at the source would wait for it: run --stop --topics '.*' first", s.name)
		return reply(out, answer)
	}
	if s.keepsListenerClosed() {
		answer.Code = perr.InvalidClusterMirrorState
		answer.Text = fmt.Sprintf("mirror %q keeps the service listener closed here, because cluster %s may still serve its stopped topics: run --pair, or delete the topics; "+
			"to serve them here too, run --stop --force --topics '.*' first", s.name, s.source)
		return reply(out, answer)
	}
	s.renameAll(&out)
	out.Events = append(out.Events, MirrorDeleted{Mirror: s.name})
	gone := Publish{}
	for _, t := range s.sorted() {
		gone.Facts = append(gone.Facts, image.MirrorTopicChanged{ID: t.Topic, Topic: image.MirrorTopic{Mirror: s.name, State: image.MirrorNone}})
	}
	out.Late = append(out.Late, WatchSource{Mirror: s.name}, gone)
	return reply(out, answer)
}

func (s *State) unknown() string {
	return fmt.Sprintf("this cluster has no mirror %q: create it first (--create --mirror %s --mirror-config FILE)", s.name, wire.ShellQuote(s.name))
}

func (s *State) decideStart(now core.Now, c StartTopics) (out outcome) {
	answer := TopicsAnswered{Ref: c.Ref}
	if !s.exists {
		answer.Code, answer.Text = perr.UnknownClusterMirror, s.unknown()
		return reply(out, answer)
	}
	patterns := s.edited(now, s.currentPatterns().including(c.Include, c.Exclude, c.Type))
	patterns.TookOver, patterns.WitnessedFailback = false, c.WitnessedFailback && sourceTellsOfWitness
	if answer.Code, answer.Text = s.checkPatternCount(patterns); answer.Code != perr.None {
		return reply(out, answer)
	}
	topics := s.limitConsent(c.Topics, false)
	for _, st := range topics {
		answer.Topics = append(answer.Topics, s.startOrAdopt(now, st, &out))
	}
	var refused []StartTopic
	for i, result := range answer.Topics {
		if result.AsksConsent {
			refused = append(refused, topics[i])
		}
	}
	s.remember(now, refused, &out)
	if !s.keepsWriterRole(c, &answer) {
		s.setPatterns(patterns, &out)
	}
	return reply(out, answer)
}

func merged(old, more []string) []string {
	list := slices.Clone(old)
	for _, p := range more {
		if !slices.Contains(list, p) {
			list = append(list, p)
		}
	}
	return list
}

// decideEach answers a command that is decided for each of its topics alone.
func (s *State) decideEach(now core.Now, ref core.RequestID, topics []core.TopicID, decide func(*turn) TopicResult) (out outcome) {
	answer := TopicsAnswered{Ref: ref}
	if !s.exists {
		answer.Code, answer.Text = perr.UnknownClusterMirror, s.unknown()
		return reply(out, answer)
	}
	for _, id := range topics {
		t := s.topics[id]
		if t == nil {
			answer.Topics = append(answer.Topics, s.notMine(id))
			continue
		}
		w := s.turn(now, t)
		answer.Topics = append(answer.Topics, decide(w))
		w.into(&out)
	}
	return reply(out, answer)
}

// decideAlter changes what is wanted, with one event per topic (F53).
func (s *State) decideAlter(now core.Now, c AlterType) outcome {
	return s.noteEdit(now, s.decideEach(now, c.Ref, c.Topics, func(w *turn) TopicResult { return w.alter(c.Type) }))
}

func (w *turn) alter(want Type) TopicResult {
	t := w.t
	result := TopicResult{Topic: t.Topic, Name: t.Name}
	switch {
	case t.phase() == Stopping:
		result.Code, result.Text = perr.MirrorTopicBeingStopped, fmt.Sprintf("topic %q is being stopped (%s)", t.Name, t.step())
		return result
	case t.phase() == Stopped:
		result.Code, result.Text = perr.TopicNotInClusterMirror, fmt.Sprintf("topic %q was stopped: it is no longer mirrored", t.Name)
		return result
	case t.Pending == pendingSwitchover && want != t.wants():
		result.Code, result.Text = perr.MirrorTopicBeingStopped, fmt.Sprintf("topic %q is being switched over: wait for cluster %s to "+
			"complete or reject the switchover (at most its lockstep.switchover.timeout.ms)", t.Name, w.s.source)
		return result
	case want != t.wants():
		w.happen(DesiredTypeChanged{Topic: t.Topic, Desired: int8(want)})
		if want == TypeAsync && t.phase().claims() {
			w.demote(reasonOperator, 0, "")
		} else {
			w.tell()
		}
	case t.unregisterDenied(): // the operator may have just granted the right
		w.happen(unregisterDenied{id: t.Topic})
		w.send(0)
	}
	if want == TypeSync && t.phase() != Sync {
		result.Warning = fmt.Sprintf("topic %q becomes SYNC once its lag is zero", t.Name)
		if w.minISR() == 1 && t.live[0].at != 0 {
			result.Warning += "; min.insync.replicas is 1 on this cluster, so SYNC would depend on a single volume"
		}
	}
	return result
}

func (s *State) notMine(id core.TopicID) TopicResult {
	return TopicResult{Topic: id, Code: perr.TopicNotInClusterMirror, Text: fmt.Sprintf("topic %s is not in mirror %q", id, s.name)}
}

func (s *State) decideRecover(now core.Now, c RecoverTopics) outcome {
	limited := slices.ContainsFunc(c.Topics, s.recoveryListed) && recoveryCoversLastList
	return s.decideEach(now, c.Ref, c.Topics, func(w *turn) TopicResult { return w.recoverOnRequest(c, limited) })
}

// recoverOnRequest accepts only what was listed if limited is set, because the operator took that list for complete.
func (w *turn) recoverOnRequest(c RecoverTopics, limited bool) TopicResult {
	t := w.t
	result := TopicResult{Topic: t.Topic, Name: t.Name}
	switch t.phase() {
	case Failed, Orphaned:
		if t.movedAside() {
			result.Code, result.Text = perr.InvalidClusterMirrorState, t.movedAsideRemedy()
			break
		}
		w.recover()
	case Diverged:
		if c.AcceptSource && (!limited || w.s.coversRecovery(t)) {
			result.Warning = w.accept(c.Fresh)
			break
		}
		if c.Shown {
			w.out.Events = append(w.out.Events, TailsListed{Listing: Listing{Topic: t.Topic, WallMs: w.now.Wall, DivergedIn: t.Session, Tails: t.divergedTails()}})
		}
		result.Code = perr.InvalidClusterMirrorState
		result.Text = fmt.Sprintf("topic %q diverged from its source and recovery would truncate records (%s): %s", t.Name, t.brokenText(), w.s.divergedRemedy(t))
		if c.AcceptSource {
			result.Text = "more records are at stake than the last list showed, so check this list and repeat the command: " + result.Text
		}
	default:
		if t.healed { // a script that raises a limit and then runs --recover may come second
			w.happen(healingNoted{Topic: t.Topic})
			result.Warning = fmt.Sprintf("topic %q has already recovered by itself", t.Name)
			break
		}
		result.Code, result.Text = perr.InvalidClusterMirrorState, fmt.Sprintf("topic %q is %s: only a FAILED, ORPHANED or DIVERGED topic needs to be recovered", t.Name, t.phase())
	}
	return result
}

func (s *State) decideDeleted(c LocalTopicDeleted) (out outcome) {
	if len(s.patterns.Skipped) > 0 {
		s.watch(&out) // the deleted topic may have blocked the name of a source topic
	}
	t := s.topics[c.Topic]
	_, former := s.former[c.Topic]
	if _, listed := s.listings[c.Topic]; listed || former || t != nil {
		out.Events = append(out.Events, TopicForgotten{Topic: c.Topic})
	}
	if t == nil {
		s.allowAgain(c.Name, &out)
		return out
	}
	s.keepDeleted(t, &out)
	off := s.turn(core.Now{}, t)
	off.t.Phase = int8(Stopped)
	off.fetch()
	off.into(&out)
	out.Late = append(out.Late, Publish{Facts: []image.Fact{image.MirrorTopicChanged{ID: c.Topic, Topic: image.MirrorTopic{Mirror: s.name, State: image.MirrorNone}}}})
	return out
}

func reply(out outcome, e Effect) outcome {
	out.Late = append(out.Late, e)
	return out
}

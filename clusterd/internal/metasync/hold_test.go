package metasync

import (
	"context"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/testkit/testenv"
)

var west = core.MirrorKey{Cluster: "west", Mirror: "dr"}

// newWitnessedSource has a standby whose patterns select no topic yet.
func newWitnessedSource(t *testing.T) *feedSource {
	f := newFeedSource(t)
	f.WitnessedMirror = west.Mirror
	_, err := shell.Call(t.Context(), f.env, f.Cluster.ToRegistration(), registration.RegisterPatterns{Key: west, CanGate: true,
		Selection: pattern.Selection{Rules: []pattern.Rule{{Pattern: "jobs.*", Action: pattern.Sync}}}})
	testenv.Must(t, err)
	_, err = shell.Call(t.Context(), f.env, f.Cluster.ToRegistration(), registration.BeginBeat{Key: west, Ticket: "1"})
	testenv.Must(t, err)
	return f
}

// poll confirms the previous response.
func (f *feedSource) poll(wait time.Duration, topics ...topicProgress) *feedResponse {
	resp := &feedResponse{}
	f.request.Standby = &standbyReport{FeedId: f.request.FeedId, Sequence: f.request.Sequence, MaxWaitMs: int32(wait.Milliseconds()), Topics: topics}
	testenv.Must(f.t, f.ServeStandby(f.t.Context(), west, &f.request, f.asker, resp))
	f.request.FeedId, f.request.Sequence = resp.FeedId, resp.Sequence
	return resp
}

func TestChangeWaitsAfterARestartWithoutTheWitness(t *testing.T) { // V40
	f := newWitnessedSource(t)
	_, err := shell.Call(t.Context(), f.env, f.Cluster.ToRegistration(), registration.RegisterTopic{Key: west, Topic: f.Cluster.Newest().Names["orders"],
		Name: "orders", Generation: 1, Incarnation: core.Incarnation{1}, MinISR: 1, Partitions: 1, CanGate: true})
	testenv.Must(t, err)
	f.WitnessedMirror = ""
	f.poll(0)
	expired, cancel := context.WithCancel(t.Context())
	if cancel(); AwaitStandbyTopics(expired, f.Cluster, []string{"orders"})[0] == nil {
		t.Error("a change is acknowledged that the standby's takeover would undo")
	}
}

func TestDeletionOfTheLastTopicWaitsAfterARestartWithoutTheWitness(t *testing.T) { // V40
	f := newWitnessedSource(t)
	f.WitnessedMirror = ""
	f.poll(0)
	expired, cancel := context.WithCancel(t.Context())
	if cancel(); AwaitStandbyTopics(expired, f.Cluster, []string{"jobs"})[0] == nil {
		t.Error("the deletion is acknowledged while the standby still reads")
	}
	f.held = heldChanges{}
	if f.began.Store(new(time.Now())); AwaitStandbyTopics(expired, f.Cluster, []string{"jobs"})[0] == nil {
		t.Error("the deletion is acknowledged before the standby could read from this process")
	}
	testenv.Must(t, AwaitStandbyTopics(t.Context(), f.Cluster, []string{"jobs"})[0])
}

func TestChangeWaitsForTheFailbackMirrorOfAPairWithAWitness(t *testing.T) { // V40
	f, failback := newFeedSource(t), core.MirrorKey{Cluster: west.Cluster, Mirror: west.Mirror.Failback()}
	_, err := shell.Call(t.Context(), f.env, f.Cluster.ToRegistration(), registration.RegisterTopic{Key: failback, Topic: f.Cluster.Newest().Names["orders"],
		Name: "orders", Generation: 1, Incarnation: core.Incarnation{1}, MinISR: 1, Partitions: 1, CanGate: true})
	testenv.Must(t, err)
	f.request.Standby = &standbyReport{}
	testenv.Must(t, f.ServeStandby(t.Context(), failback, &f.request, f.asker, &feedResponse{}))
	expired, cancel := context.WithCancel(t.Context())
	if cancel(); AwaitStandbyTopics(expired, f.Cluster, []string{"orders"})[0] != nil {
		t.Fatal("a change waits although the pair has no witness")
	}
	f.WitnessedMirror = west.Mirror
	if errs := AwaitStandbyTopics(expired, f.Cluster, []string{"", "orders", "payroll"}); errs[0] == nil || errs[1] == nil || errs[2] != nil {
		t.Fatalf("without a confirmation: %v; want errors except for the topic that is not mirrored", errs)
	}
	done := make(chan []error, 1)
	go func() { done <- AwaitStandbyTopics(t.Context(), f.Cluster, []string{""}) }()
	if arrived := f.heldFor(failback).confirm(&standbyReport{}, cursor{}, time.Now()); arrived != nil {
		<-arrived
	}
	_, err = shell.Call(t.Context(), f.env, f.Cluster.ToRegistration(), registration.ReleaseMirror{Mirror: failback.Mirror, Force: true})
	testenv.Must(t, err)
	testenv.Must(t, (<-done)[0])
}

func TestChangeWaitsForAStandbyThatConfirms(t *testing.T) { // V40
	f := newWitnessedSource(t)
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	if f.next(); AwaitStandbyTopics(expired, f.Cluster, []string{""})[0] != nil {
		t.Fatal("a change waits for a standby of an older release")
	}
	if !f.poll(0).Holds {
		t.Fatal("the source does not say that it holds responses")
	}
	if errs := AwaitStandbyTopics(expired, f.Cluster, []string{"", "jobs-deleted", "payroll"}); errs[0] == nil || errs[1] == nil || errs[2] != nil {
		t.Fatalf("without a confirmation: %v; want errors except for the topic that is not mirrored", errs)
	}

	done := make(chan []error, 1)
	go func() { done <- AwaitStandbyTopics(t.Context(), f.Cluster, []string{"", "jobs-deleted"}) }()
	for len(f.poll(time.Second).HeldTopics) == 0 {
	}
	if len(f.poll(0, topicProgress{Name: "jobs-deleted"}).HeldTopics) != 1 {
		t.Fatal("a topic that the standby still has no longer waits")
	}
	f.poll(0, topicProgress{Name: "jobs-deleted", Stored: true})
	if errs := <-done; errs[0] != nil || errs[1] != nil {
		t.Fatalf("after the confirmation: %v", errs)
	}

	go func() { done <- AwaitStandbyTopics(t.Context(), f.Cluster, []string{""}) }()
	_, err := shell.Call(t.Context(), f.env, f.Cluster.ToRegistration(), registration.ReleaseMirror{Mirror: west.Mirror, Consent: core.Consent{Ticket: "1"}})
	testenv.Must(t, err)
	testenv.Must(t, (<-done)[0])
}

func TestFirstOrLowerOffsetWaitsForTheStandby(t *testing.T) { // V40
	f := newWitnessedSource(t)
	f.poll(0)
	confirm := func(wait func(context.Context) error) {
		t.Helper()
		if wait == nil {
			t.Fatal("the commit does not wait")
		}
		done := make(chan error, 1)
		go func() { done <- wait(t.Context()) }()
		for len(done) == 0 {
			f.poll(time.Millisecond)
		}
		testenv.Must(t, <-done)
	}
	confirm(HoldCommit(f.Cluster, "billing", false)) // it may be the retry of one that an earlier controller stored
	expired, cancel := context.WithCancel(t.Context())
	if cancel(); HoldCommit(f.Cluster, "billing", true)(expired) == nil {
		t.Fatal("a rewind is acknowledged without a confirmation")
	}
	if HoldCommit(f.Cluster, "shipping", false) != nil {
		t.Error("another group waits")
	}
	confirm(HoldCommit(f.Cluster, "billing", false))
	if HoldCommit(f.Cluster, "billing", false) != nil {
		t.Error("a group waits after its rewind was confirmed")
	}
}

func TestStandbyReadsAHigherCountBeforeAChangeIsAcknowledged(t *testing.T) { // V21
	f := newWitnessedSource(t)
	before := f.poll(0).ChangeCount
	done := make(chan []error, 1)
	go func() { done <- AwaitStandbyTopics(t.Context(), f.Cluster, []string{"jobs-deleted"}) }()
	read := f.poll(time.Second)
	for len(read.HeldTopics) == 0 {
		read = f.poll(time.Second)
	}
	f.poll(0, topicProgress{Name: "jobs-deleted", Stored: true})
	if testenv.Must(t, (<-done)[0]); read.ChangeCount <= before {
		t.Fatalf("the count is still %d", read.ChangeCount)
	}
	if f.counted.due.Load() {
		t.Error("the change would be counted a second time")
	}
	if f.LacksChangesOf(&standbyReport{FeedId: read.FeedId, ChangeCount: read.ChangeCount}) {
		t.Error("a count of this run shows a restore")
	}
	if !f.LacksChangesOf(&standbyReport{FeedId: [16]byte{1}, ChangeCount: read.ChangeCount}) {
		t.Error("a higher count of an earlier run shows no restore")
	}
}

func TestStandbyConfirmsOnlyWhatAFailoverKeeps(t *testing.T) { // V40
	f := newFeedSource(t)
	for name, c := range map[string]struct {
		change        func(*runner)
		cursor, topic bool
	}{
		"all is stored":       {func(*runner) {}, true, true},
		"a group is not":      {func(r *runner) { r.offsets.dirty["billing"] = true }, false, false},
		"an ACL is not":       {func(r *runner) { r.policies.byTask[taskACLs].unstored = true }, false, false},
		"a setting is not":    {func(r *runner) { r.settingsDirty = true }, false, false},
		"the topic is arming": {func(r *runner) { r.topics["orders"].Phase = mirror.Arming }, true, false},
		"it has grown":        {func(r *runner) { r.last.heldTopics[0].Partitions = 2 }, true, false},
		"it was deleted":      {func(r *runner) { r.last.heldTopics[0].Partitions = 0 }, true, false},
		"it was replaced":     {func(r *runner) { r.source.topics["orders"] = sourceTopic{id: core.TopicID{2}} }, true, false},
		"a switchover ends": {func(r *runner) {
			r.mirror.Topics = []mirror.TopicDescription{{Phase: mirror.Stopping, Verb: mirror.VerbSwitchover}}
		}, false, false},
	} {
		r := newRunner(f.Service, "dr")
		r.topics["orders"] = &mirroredTopic{Topic: core.TopicID{1}, Name: "orders", Phase: mirror.Sync, partitions: 1}
		r.source.topics["orders"] = sourceTopic{id: core.TopicID{1}}
		r.last = &update{cursor: cursor{sequence: 7}, heldTopics: []messages.FetchMirrorMetadataResponseHeldTopic{{Name: "orders", Partitions: 1}}}
		c.change(r)
		testenv.Must(t, r.noteProgress(t.Context()))
		if p := r.progress; (p.stored.sequence == 7) != c.cursor || (len(p.topics) == 1 && p.topics[0].Stored) != c.topic {
			t.Errorf("%s: confirms %+v", name, p)
		}
	}
}

func TestOnlyATrustedFailoverKeepsCleaning(t *testing.T) { // V42
	f := newWitnessedSource(t)
	r := newRunner(f.Service, west.Mirror)
	topic := &mirroredTopic{Topic: core.TopicID{1}, Phase: mirror.Stopping, Verb: mirror.VerbFailover}
	keepsCleaning := func(matched bool) bool {
		testenv.Must(t, f.store.update(t.Context(), edits{topicKey(topic.Topic): func(c *checkpoint) {
			c.Settings, c.Matched = topicSettings{"retention.ms": {Value: "1"}}, matched
		}}))
		return r.hasAcknowledgedSettings(topic)
	}
	if keepsCleaning(true) {
		t.Error("cleanup goes on without the word of the witness")
	}
	if topic.HasSettings = true; !keepsCleaning(true) || keepsCleaning(false) {
		t.Error("cleanup must go on exactly if the stored settings were the source's")
	}
}

func TestReadOfAFormerSourceEndsTheWaitOfARejoin(t *testing.T) { // V12
	r := newRunner(newWitnessedSource(t).Service, west.Mirror)
	r.last = &update{started: time.Now()}
	if r.report(taskSettings, nil); !r.status(taskSettings).LastSuccess.Equal(r.last.started) {
		t.Errorf("a mirror that follows no topic has read the settings, and shows %+v", r.status(taskSettings))
	}
}

func TestSwitchoverFromALostSourceKeepsCleaningIfThatWasSettled(t *testing.T) { // V42
	f := newWitnessedSource(t)
	r := newRunner(f.Service, west.Mirror)
	topic := &mirroredTopic{Topic: core.TopicID{1}, Phase: mirror.Stopping, Verb: mirror.VerbSwitchover}
	topic.openingAt = time.Now()
	for since, want := range map[time.Duration]bool{-time.Second: false, time.Second: true} {
		if f.settledAt.Store(new(topic.openingAt.Add(since))); r.hasAcknowledgedSettings(topic) != want {
			t.Errorf("settled %s after the handover: cleanup goes on: %v", since, !want)
		}
	}
}

func TestReadThatMayHaveDeletedALoggedOffsetIsConfirmedByTheNext(t *testing.T) { // V40, X24
	r := newRunner(newWitnessedSource(t).Service, west.Mirror)
	r.offsets.deletions.suspects = []loggedOffset{{Group: "billing"}}
	for sequence, want := range []int64{0, 1, 2} {
		r.last = &update{started: time.Now().Add(time.Hour)}
		if r.confirmOnceProved(progress{stored: cursor{sequence: int64(sequence) + 1}}); r.progress.stored.sequence != want {
			t.Errorf("after read %d, read %d is confirmed", sequence+1, r.progress.stored.sequence)
		}
	}
	r.offsets.deletions.suspects = nil
	if r.confirmOnceProved(progress{stored: cursor{sequence: 4}}); r.progress.stored.sequence != 4 {
		t.Errorf("without a doubt, read %d is confirmed", r.progress.stored.sequence)
	}
}

func TestHeldChangeFailsOnceTheSiteCopiesItsStandby(t *testing.T) { // V40
	f := newWitnessedSource(t)
	f.poll(0)
	done := make(chan []error, 1)
	go func() { done <- AwaitStandbyTopics(t.Context(), f.Cluster, []string{"", "jobs-deleted"}) }()
	for len(f.poll(time.Second).HeldTopics) == 0 {
	}
	_, err := shell.Call(t.Context(), f.env, f.Cluster.ToRegistration(), registration.RegisterPatterns{Key: west, CanGate: true, Revision: 1})
	testenv.Must(t, err)
	asWriter := f.Cluster.Newest()
	f.copyFromSilentSource(core.TopicID{7})
	if now := f.Cluster.Newest(); !HasBecomeStandby(asWriter, now) || HasBecomeStandby(now, now) || HasBecomeStandby(asWriter, asWriter) {
		t.Error("only a change that arrived at the writer and ends at the standby is overtaken")
	}
	_, err = shell.Call(t.Context(), f.env, f.Cluster.ToRegistration(), registration.ReleaseMirror{Mirror: west.Mirror, Consent: core.Consent{Ticket: "1"}})
	testenv.Must(t, err)
	if errs := <-done; errs[0] == nil || errs[1] == nil {
		t.Errorf("changes are acknowledged that the new writer's state replaces: %v", errs)
	}
}

func TestNewControllerHoldsChangesDuringAHandover(t *testing.T) { // V40
	f, id := newFeedSource(t), core.TopicID{1}
	moved := image.Empty()
	moved.Topics[id], moved.Sync[id] = &image.Topic{ID: id}, image.Registrations{Fence: image.Fence{Number: 1, Moved: true, By: west}}
	if !f.handsOver(moved, west) {
		t.Error("a change is acknowledged that the standby's final read may miss")
	}
	if f.began.Store(new(time.Now().Add(-handOverTime))); f.handsOver(moved, west) {
		t.Error("a change still waits after the time for the final read")
	}
}

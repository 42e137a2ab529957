package mirror

import (
	"slices"
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/perr"
)

// successor is a new source topic with the name of topicA, whose copy is here.
var successor = StartTopic{
	Source: SourceTopic{ID: core.TopicID{2}, Name: "a", Partitions: 1},
	Local:  LocalTopic{Exists: true, ID: topicA, Name: "a", Records: 10, Mirror: "m", State: image.MirrorMirroring, Replaceable: true},
}

func deletedAtSource(t *testing.T) *site {
	d := synced(t)
	d.do(ReportSourceTopicGone{Topic: topicA, Deleted: true})
	d.unregistered()
	return d
}

func (d *site) description() Description { return last[Described](d.t, d.do(Describe{})).Mirror }

func TestConfirmedDeletionIsNoFault(t *testing.T) {
	d := deletedAtSource(t)
	d.restart()
	if got := d.description(); len(got.Topics) != 0 || len(got.Deleted) != 1 || got.Deleted[0].Name != "a" || !d.published().Deleted {
		t.Fatalf("%+v", got)
	}
	if removed := all[DeleteLocalTopic](d.tick(60e9)); len(removed) > 0 {
		t.Fatal("the copy was removed without a retention setting")
	}
}

func TestTopicThatVanishesBeforeItHasACopyIsNoFault(t *testing.T) {
	d := newSite(t)
	d.do(CreateMirror{Mirror: "m", SourceCluster: "src", Config: map[string]string{"bootstrap.servers": "x:1"}})
	d.do(StartTopics{Topics: []StartTopic{startOf(TypeSync)}})
	d.do(ReportSourceTopicGone{Topic: topicA})
	if got := d.description(); len(got.Topics) != 0 {
		t.Errorf("the operator is asked about a copy that does not exist: %+v", got.Topics)
	}
}

func TestOnlyConfirmedDeletionsExpire(t *testing.T) {
	for _, confirmed := range []bool{false, true} {
		d := synced(t)
		d.do(ConfigureMirror{Config: map[string]string{"bootstrap.servers": "x:1", DeletedRetentionSetting: "5000"}})
		d.do(ReportSourceTopicGone{Topic: topicA, Deleted: confirmed})
		early, late := all[DeleteLocalTopic](d.tick(4e9)), all[DeleteLocalTopic](d.tick(2e9))
		if len(early) > 0 || (len(late) == 1) != confirmed || (len(d.description().Topics) == 0) != confirmed {
			t.Errorf("confirmed=%v: removed %v before and %v after the retention", confirmed, early, late)
		}
	}
}

func TestRecreatedTopicTakesTheNameOfItsOldCopy(t *testing.T) {
	d := synced(t)
	report := ReportPatterns{Selection: d.s.patterns.registered(), Awaited: []StartTopic{successor}}
	if d.do(report); len(d.s.patterns.Skipped) > 0 {
		t.Fatal("the new topic was declined, so the source opens it unprotected")
	}
	if d.do(ObserveSource{Topics: []StartTopic{successor}}); d.topic().movedAside() {
		t.Fatal("the copy moved before the source denied its topic")
	}
	d.do(ReportSourceTopicGone{Topic: topicA, Deleted: true})
	before := len(d.journal)
	effects := d.do(ObserveSource{Topics: []StartTopic{successor}})
	if rename, create := first[RenameCopies](effects), first[CreateLocalTopic](effects); rename < 0 || create < rename {
		t.Fatalf("effects %#v", effects)
	}
	got := d.description()
	if len(got.Topics) != 1 || got.Topics[0].Desired != TypeSync || got.Deleted[0].Name != core.OldCopyName("a", topicA) || len(got.Patterns.Gaps) > 0 {
		t.Fatalf("%+v", got)
	}

	whole := d.journal
	for n := before + 1; n <= len(whole); n++ {
		d.journal = slices.Clone(whole[:n])
		d.s = d.replayOnly()
		if renamed := last[RenameCopies](t, d.do(Resume{})); !slices.Equal(renamed.Topics, []core.TopicID{topicA}) {
			t.Fatalf("after a crash at entry %d: %+v", n, renamed)
		}
	}
}

func TestSourceGatesTheNameOfEverySyncTopic(t *testing.T) {
	d := started(t, TypeAsync)
	d.do(StartTopics{Include: []string{".*"}})
	registered := func() pattern.Action {
		return pattern.Selection{Rules: last[WatchSource](t, d.all).Rules}.Compile().Select("a")
	}
	d.do(AlterType{Topics: []core.TopicID{topicA}, Type: TypeSync})
	d.do(ReportSourceTopicGone{Topic: topicA, Deleted: true})
	if d.restart(); registered() != pattern.Sync {
		t.Fatal("the source would not close a new topic of the name")
	}
	if d.stop(); registered() != pattern.Async {
		t.Fatal("the source still waits for a stopped topic's name")
	}
}

func TestCopyThatWasTakenOverIsNeverMoved(t *testing.T) {
	d := deletedAtSource(t)
	d.do(StartTopics{Include: []string{".*"}, Type: TypeSync})
	d.stop()
	for range 2 { // while it is stopping, and afterwards
		d.do(ObserveSource{Topics: []StartTopic{successor}})
		d.do(FreeName{Topic: topicA, By: "m"})
		d.do(StopTopics{Exclude: []string{"a.+"}})
		if d.topic().movedAside() || len(d.s.topics) != 1 {
			t.Fatalf("%+v", d.description())
		}
		d.local(100)
	}
}

func TestFailoverLeavesDeletedCopiesClosedAndFreesTheirNames(t *testing.T) {
	d := deletedAtSource(t)
	effects := d.do(StopTopics{Exclude: []string{allTopics}, Verb: VerbFailover})
	if len(all[FencePartition](effects)) > 0 || len(all[RenameCopies](effects)) != 1 || len(d.description().Deleted) != 1 {
		t.Fatalf("effects %#v", effects)
	}
	if answer := last[Answered](t, d.do(DeleteMirror{})); answer.Code != perr.None {
		t.Fatalf("the copy keeps the mirror from being deleted: %+v", answer)
	}
}

func TestCopyWhoseDeletionIsConfirmedDuringASwitchoverFreesItsName(t *testing.T) {
	d := synced(t)
	d.do(AlterPatterns{Include: []string{"a.*"}, Type: TypeSync})
	d.do(StopTopics{Topics: []core.TopicID{topicA}, Exclude: []string{allTopics}, Verb: VerbSwitchover})
	d.do(SupersedeAnswered{Topic: topicA, Generation: d.topic().Generation, Code: perr.UnknownTopicId})
	if effects := d.do(ReportSourceTopicGone{Topic: topicA, Deleted: true}); !d.topic().movedAside() || len(all[RenameCopies](effects)) != 1 {
		t.Fatalf("the other site would mirror the copy as a topic: %+v", d.description())
	}
}

func TestDeletedTopicThatTheSourceHasAgainIsNotLeftQuiet(t *testing.T) {
	again := ObserveSource{Topics: []StartTopic{startOf(TypeSync)}}
	d := deletedAtSource(t)
	d.do(again)
	if d.phase(CatchingUp); d.published().Deleted || d.mode() != FetchAsync {
		t.Fatalf("mirroring did not resume: %+v", d.published())
	}

	d = deletedAtSource(t)
	d.do(ObserveSource{Topics: []StartTopic{successor}})
	d.do(again)
	if got := d.description(); len(got.Deleted) > 0 || len(got.Patterns.Gaps) != 1 || !strings.Contains(got.Topics[0].ErrorMessage, "moved aside") {
		t.Fatalf("%+v", got)
	}
	if answer := last[TopicsAnswered](t, d.do(RecoverTopics{Topics: []core.TopicID{topicA}})); answer.Topics[0].Code == perr.None {
		t.Fatal("a copy that was moved aside is mirrored under its new name")
	}
}

func TestOnlyAStoppedCopyMovesBackAndStaysThere(t *testing.T) {
	d := deletedAtSource(t)
	d.do(FreeName{Topic: topicA, By: "m"})
	if answer := last[Answered](t, d.do(MoveBack{Topic: topicA})); answer.Code == perr.None || !d.topic().movedAside() {
		t.Fatalf("a read-only copy moved back: %+v", answer)
	}
	d.stop()
	d.local(100)
	if answer := last[Answered](t, d.do(MoveBack{Topic: topicA})); answer.Code != perr.None {
		t.Fatalf("%+v", answer)
	}
	if renames := all[RenameCopies](d.restart()); len(renames) > 0 || d.topic().Name != "a" {
		t.Fatalf("after a restart the topic is named %q, and the mirror asks for %v", d.topic().Name, renames)
	}
}

func TestTopicDeletedBeforeItsCopyExistsIsForgotten(t *testing.T) {
	d := newSite(t)
	d.do(CreateMirror{Mirror: "m", SourceCluster: "src", Config: map[string]string{"bootstrap.servers": "x:1"}})
	d.do(StartTopics{Topics: []StartTopic{startOf(TypeSync)}})
	if order := last[FetchTopic](t, d.do(LocalTopicAnswered{Topic: topicA, Code: perr.PolicyViolation})); !order.Unfetched {
		t.Fatal("nothing watches the failed topic")
	}
	d.do(ReportSourceTopicGone{Topic: topicA, Deleted: true})
	d.do(LocalTopicDeleted{Topic: last[DeleteLocalTopic](t, d.tick(refusalRetryNs+tickNs)).Topic})
	if len(d.s.topics) > 0 {
		t.Fatalf("%+v", d.topic())
	}
}

func TestManyCopiesAreRenamedAfterLiveTopicsHaveOpened(t *testing.T) {
	d := synced(t)
	for i := range byte(promptRenames + 1) {
		id := core.TopicID{2, i}
		d.do(StartTopics{Topics: []StartTopic{{Source: SourceTopic{ID: id, Name: id.String(), Partitions: 1}}}})
		d.do(LocalTopicAnswered{Topic: id})
		d.do(ReportSourceTopicGone{Topic: id, Deleted: true})
	}
	d.do(StopTopics{Topics: []core.TopicID{topicA}, Exclude: []string{allTopics}, Verb: VerbFailover})
	d.tick(tickNs)
	d.local(100)
	if d.phase(Stopped); len(all[RenameCopies](d.all)) > 0 {
		t.Fatal("the copies were renamed first")
	}
	if renames := all[RenameCopies](d.tick(1e9)); len(renames) != 1 || len(renames[0].Topics) != promptRenames+1 {
		t.Fatalf("%d renames after the topic opened", len(renames))
	}
}

func TestOrphanedTopicResumesWhenTheSourceHasItAgain(t *testing.T) {
	d := deletedAtSource(t)
	again := ObserveSource{Topics: []StartTopic{startOf(TypeSync)}}
	d.do(again)
	d.do(ReportSourceTopicGone{Topic: topicA})
	d.phase(Orphaned)
	d.do(again)
	d.phase(CatchingUp)
}

func TestTopicWhoseNameAClientTookFirstIsForgotten(t *testing.T) {
	for _, inUse := range []bool{false, true} {
		d := newSite(t)
		d.do(CreateMirror{Mirror: "m", SourceCluster: "src", Config: map[string]string{"bootstrap.servers": "x:1"}})
		d.do(StartTopics{Topics: []StartTopic{startOf(TypeSync)}})
		d.do(LocalTopicAnswered{Topic: topicA, Code: perr.InconsistentTopicId, NameInUse: inUse})
		if forgotten := d.topic() == nil; forgotten != inUse {
			t.Errorf("a writable topic has the name: %t; the mirror forgot its own: %t", inUse, forgotten)
		}
	}
}

func TestDeletionFromBeforeTheRegistrationIsNotConfirmed(t *testing.T) {
	for name, c := range map[string]struct {
		beforeClaimMs, agoMs int64
		confirmed            bool
	}{
		"the source got the topic back and was restored": {beforeClaimMs: 1, agoMs: 60_000},
		"a lagging leader served it after the deletion":  {beforeClaimMs: 1, agoMs: 500, confirmed: true},
		"a clock was set after the deletion":             {beforeClaimMs: -1, agoMs: 60_000, confirmed: true},
	} {
		d := synced(t)
		d.pass(1e9)
		d.restart()
		report := ReportSourceTopicGone{Topic: topicA, Deleted: true, DeletedAtMs: d.topic().Clock - c.beforeClaimMs, DeletedAgoMs: c.agoMs}
		d.do(report)
		d.unregistered()
		d.do(report)
		if got := d.description(); (len(got.Deleted) == 1) != c.confirmed || d.topic().phase() != Orphaned {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

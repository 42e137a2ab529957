package mirror

import (
	"slices"
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/protocol/perr"
)

var leftover = Leftover{Topic: core.TopicID{7}, Name: "left", Partitions: 2}

func (d *site) moves(l Leftover) bool {
	d.t.Helper()
	return len(last[TopicsAnswered](d.t, d.do(MoveLeftovers{Topics: []Leftover{l}})).Topics) == 1
}

func TestLeftoverBecomesADeletedCopyUnderAnotherName(t *testing.T) {
	d := witnessed(t)
	if !d.moves(leftover) || d.moves(leftover) {
		t.Fatal("the leftover was not moved exactly once")
	}
	if got := d.beat("2"); got.Unready != "" {
		t.Errorf("the leftover blocks a takeover: %s", got.Unready)
	}
	renamed := last[RenameCopies](t, d.restart())
	if kept := d.s.describeDeleted(); len(kept) != 1 || kept[0].SourceName != "left" || !core.IsOldCopy(kept[0].Name) || len(renamed.Topics) != 1 {
		t.Errorf("after a restart the mirror keeps %+v and renames %v", kept, renamed.Topics)
	}
}

func TestUnusedTopicGivesItsNameToTheWriters(t *testing.T) { // C17
	for _, hasWitness := range []bool{true, false} {
		d := synced(t)
		d.do(AlterPatterns{Include: []string{".*"}, Type: TypeSync})
		clash := []StartTopic{{Source: SourceTopic{ID: topicNew, Name: leftover.Name, Partitions: 1},
			Local: LocalTopic{Exists: true, ID: leftover.Topic, Name: leftover.Name, State: image.MirrorNone, Unused: leftover}}}
		d.do(ReportPatterns{Selection: d.s.patterns.registered(), Witnessed: hasWitness})
		d.do(ReportPatterns{Selection: d.s.patterns.registered(), Awaited: clash})
		if declined := d.s.patterns.skips(topicNew); declined == hasWitness {
			t.Errorf("with a witness: %t; the source opens its topic unprotected: %t", hasWitness, declined)
		}
		d.do(ObserveSource{Topics: clash})
		if kept := d.s.describeDeleted(); (len(kept) == 1 && core.IsOldCopy(kept[0].Name)) != hasWitness {
			t.Errorf("with a witness: %t; the mirror keeps %+v", hasWitness, kept)
		}
	}
}

func TestWriterKeepsItsLeftovers(t *testing.T) {
	d := witnessed(t)
	if d.moves(Leftover{Topic: topicA, Name: d.topic().Name, Partitions: 2}) {
		t.Error("a mirrored topic was moved aside")
	}
	if d.failOverWith(automatic("1"), false); d.moves(leftover) {
		t.Error("a site that has taken over moved a topic aside")
	}
}

func TestLeftoverMovesAsideAlthoughTheSourceOnceRefusedToYieldIt(t *testing.T) {
	d := witnessed(t)
	d.failOverWith(automatic("1"), false)
	d.ended(SupersedeAnswered{Code: perr.InvalidSyncRegistration})
	d.local(100)
	d.startSecondTopic()
	if d.moves(leftover) {
		t.Error("another topic was moved aside, although this site may still be the writer")
	}
	if !d.moves(Leftover{Topic: topicA, Name: d.topic().Name, Partitions: 2}) || d.beat("2").Alone {
		t.Error("the site never becomes the standby")
	}
}

func TestWitnessedSwitchoverWaitsForEveryTopic(t *testing.T) {
	d := witnessed(t)
	d.startSecondTopic()
	d.do(AlterType{Topics: []core.TopicID{{2}}, Type: TypeAsync}) // one that is becoming SYNC is waited for without a witness too
	got := last[TopicsAnswered](t, d.do(StopTopics{Topics: []core.TopicID{topicA, {2}}, Verb: VerbSwitchover}))
	if d.topic().Pending == pendingSwitchover || !strings.Contains(got.Topics[0].Text, "moves as a whole") {
		t.Fatalf("got %+v", got)
	}
}

func TestOnlyAForcedStopMakesAWitnessedStandbyActive(t *testing.T) {
	for name, stop := range map[string]Command{
		"--stop":    StopTopics{Topics: []core.TopicID{topicA}},
		"--exclude": AlterPatterns{Exclude: []string{".*"}},
		"failback":  StopTopics{Topics: []core.TopicID{topicA}, InWitnessedPair: true},
	} {
		d := witnessed(t)
		if name == "failback" {
			d = synced(t)
		}
		d.do(stop)
		d.s = d.replay()
		d.topic().Phase = int8(Stopped)
		if !d.s.fact(d.topic()).(image.MirrorTopicChanged).Topic.Standby {
			t.Errorf("%s lets the service listener open", name)
		}
		if !d.s.keepsListenerClosed() || len(decide(d.s, core.Now{}, DeleteMirror{}).Events) > 0 {
			t.Errorf("after %s, the mirror can be deleted, which opens the service listener", name)
		}
		out := decide(d.s, core.Now{}, StopTopics{Topics: []core.TopicID{topicA}, Force: true})
		if last[Publish](t, out.Late).Facts[0].(image.MirrorTopicChanged).Topic.Standby {
			t.Errorf("a forced stop after %s keeps the service listener closed", name)
		}
	}
}

func TestOnlyATakeoverAfterTheLastStopOpensTheServiceListener(t *testing.T) { // V19
	for _, stopIsLatest := range []bool{true, false} {
		d := witnessed(t)
		d.startSecondTopic()
		stop := StopTopics{Topics: []core.TopicID{{2}}}
		steps := []StopTopics{{Topics: []core.TopicID{topicA}, Verb: VerbFailover, Force: true}, stop}
		if !stopIsLatest {
			slices.Reverse(steps)
		}
		for _, step := range steps {
			step.InWitnessedPair = true
			d.do(step)
		}
		d.s = d.replay()
		if d.topic().Phase = int8(Stopped); d.s.fact(d.topic()).(image.MirrorTopicChanged).Topic.Standby != stopIsLatest {
			t.Errorf("the stop came last: %t, and the topic that was taken over does not show that", stopIsLatest)
		}
		if d.s.isActingWriter() == stopIsLatest {
			t.Errorf("the stop came last: %t, and the site is the acting writer: %[1]t", stopIsLatest)
		}
	}
}

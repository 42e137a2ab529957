package mirror

import (
	"testing"
	"time"

	"lockstep/actors/core"
)

func TestCopyTakesOverFromASourceThatLostRecords(t *testing.T) {
	session := synced(t).topic().Session
	for _, loss := range []Command{ReportDiverged{ID: id(1), Session: session}, ReportSourceTopicGone{Topic: topicA}} {
		d := witnessed(t)
		d.do(loss)
		if sent, got := all[SendUnregister](d.all), d.beat("2"); len(sent) != 0 || !got.SourceLost {
			t.Fatalf("after %T it sent %+v, and the beat got %+v", loss, sent, got)
		}
		d.failOverWith(automatic("2"), false)
		d.phase(Stopping)
	}
}

func TestCopyThatWasNeverCompleteDoesNotOutliveItsSource(t *testing.T) {
	d := witnessed(t)
	d.do(ReportLocalLoss{ID: id(0), Epoch: 5, Fresh: core.Incarnation{2}})
	d.admit(2)
	d.do(ReportDiverged{ID: id(1), Session: d.topic().Session})
	if got := d.beat("2"); got.SourceLost || !got.Diverged {
		t.Errorf("the beat got %+v", got)
	}
	d.failOverWith(automatic("2"), false)
	d.phase(Diverged)
}

func TestEvidenceFromBeforeARestartCountsOnTheWordOfTheWitness(t *testing.T) {
	d := witnessed(t)
	d.restart()
	d.beat("2")
	d.failOverWith(core.Consent{Ticket: "2", Automatic: true, Resumed: true}, false)
	d.phase(Stopping)
}

func TestStandbyIgnoresTopicsFromABackupUntilItCouldHaveTakenOver(t *testing.T) {
	again := ObserveSource{Topics: []StartTopic{startOf(TypeSync)}}
	d := witnessed(t)
	d.do(ReportSourceTopicGone{Topic: topicA, Deleted: true})
	d.unregistered()
	for range 2 {
		if d.do(again); !d.topic().deleted() {
			t.Fatalf("the deleted topic is %s", d.topic().phase())
		}
		d.tick(d.s.failoverTimeoutNs())
	}
	last[WatchSource](t, d.tick(2*d.s.failoverTimeoutNs()))
	d.do(again)
	d.phase(CatchingUp)
}

func TestEmptyStandbyReplacesNoSourceThatHasAsyncTopics(t *testing.T) { // V44
	for _, async := range []bool{false, true} {
		d := witnessed(t)
		if d.do(AlterPatterns{Include: []string{"a.*"}, Type: TypeSync}); async {
			d.do(AlterPatterns{Include: []string{"logs-.*"}, Type: TypeAsync})
		}
		d.do(ReportPatterns{Selection: d.s.patterns.registered(), Witnessed: true})
		d.do(ReportSourceTopicGone{Topic: topicA, Deleted: true})
		d.unregistered()
		d.do(ObserveSource{Topics: []StartTopic{startOf(TypeSync)}})
		if got := last[BeatBegun](t, d.do(BeginBeat{Ticket: "2", SourceBehind: true})); (got.Unready != "") != async {
			t.Errorf("it has an ASYNC pattern: %t; it is not ready because %q", async, got.Unready)
		}
	}
}

func TestTopicFromABackupDoesNotDisplaceALostOne(t *testing.T) {
	d := witnessed(t)
	d.do(ReportSourceTopicGone{Topic: topicA})
	d.do(ObserveSource{Topics: []StartTopic{successor}})
	if got := d.beat("2"); d.topic().movedAside() || !got.SourceLost {
		t.Fatalf("the copy is named %s, and the beat got %+v", d.topic().Name, got)
	}
}

func TestUnknownTopicOfASourceThatHasLostOneWaits(t *testing.T) { // V46
	unknown := StartTopic{Source: SourceTopic{ID: core.TopicID{2}, Name: "b", Partitions: 1}}
	for _, lost := range []bool{false, true} {
		d := witnessed(t)
		d.do(StartTopics{Include: []string{".*"}, Type: TypeSync})
		if lost {
			d.do(ReportSourceTopicGone{Topic: topicA})
		}
		if d.do(ObserveSource{Topics: []StartTopic{unknown}}); (d.s.topics[unknown.Source.ID] == nil) != lost {
			t.Errorf("the source has lost a topic: %t; the other one was started: %t", lost, lost)
		}
	}
}

func TestEvidenceOfASourceThatKeepsRestartingDoesNotCount(t *testing.T) { // V30
	d := witnessed(t)
	step := d.beat("1").Timeout / 4
	sinceEvidence := func(sourceEpoch core.LeaderEpoch) time.Duration {
		d.tick(int64(step))
		e := evidenceAt(0, 1, d.now.Mono, d.now.Wall)
		e.SourceEpoch = sourceEpoch
		d.do(e)
		return d.beat("1").SinceEvidence
	}
	for restarts := range core.LeaderEpoch(4) {
		if got := sinceEvidence(6 + restarts); got < step {
			t.Errorf("the leader of restart %d confirmed %s ago", restarts, got)
		}
	}
	if sinceEvidence(9); sinceEvidence(9) != 0 {
		t.Error("a leader that has lasted for half the timeout does not count")
	}
}

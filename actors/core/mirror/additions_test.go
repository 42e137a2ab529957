package mirror

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/perr"
)

var topicNew = core.TopicID{2}

// withNewTopic is a ready mirror whose pattern has found a topic, and has tried to create it.
func withNewTopic(t *testing.T, created perr.Code) (*site, StartTopic) {
	d := witnessed(t)
	d.do(AlterPatterns{Include: []string{"b.*"}, Type: TypeSync})
	d.do(ReportPatterns{Selection: d.s.patterns.registered()})
	st := startOf(Type(pattern.Sync))
	st.Source.ID, st.Source.Name = topicNew, "b"
	d.do(ObserveSource{Topics: []StartTopic{st}})
	d.do(LocalTopicAnswered{Topic: topicNew, Code: created})
	return d, st
}

func (d *site) unready(sourceSettled bool) string {
	d.t.Helper()
	return last[BeatBegun](d.t, d.do(BeginBeat{Ticket: "2", SourceSettled: sourceSettled})).Unready
}

func TestAdditionsDoNotDelayAFailoverFromASettledSource(t *testing.T) { // V43
	newTopic, _ := withNewTopic(t, perr.None)
	overLimit, _ := withNewTopic(t, perr.PolicyViolation)
	grown := witnessed(t)
	grown.do(ReportPartitions{Topic: topicA, Count: 9})
	for name, d := range map[string]*site{"a new topic": newTopic, "a topic over the limit": overLimit, "new partitions": grown} {
		if d.unready(false) == "" {
			t.Errorf("%s: ready, although the source may have acknowledged records there", name)
		}
		if why := d.unready(true); why != "" {
			t.Errorf("%s: not ready: %s", name, why)
		}
		d.failOverWith(automatic("2"), false)
		d.phase(Stopping)
	}
	if !newTopic.s.topics[topicNew].allArmed() || !grown.s.topics[topicA].allArmed() {
		t.Error("the old source would need an operator to rejoin")
	}
	if got := newTopic.s.topics[topicNew]; got.Pending != pendingFailover {
		t.Errorf("the old source is not told of the new topic: %+v", got)
	}
	if got := overLimit.s.topics[topicNew]; !got.deleted() {
		t.Errorf("the topic without a copy is %s", got.phase())
	}
}

func TestForcedFailoverDoesNotArmAnAddition(t *testing.T) { // V43
	d, _ := withNewTopic(t, perr.None)
	d.unready(true)
	d.do(StopTopics{Verb: VerbFailover, Force: true, Topics: []core.TopicID{topicA, topicNew}})
	if got := d.s.topics[topicNew]; got.phase() != Stopping || got.armed() != 0 {
		t.Errorf("the source may have released the mirror since the last beat, and the new topic is %+v", got)
	}
}

func TestAdditionsDoNotDelayATakeoverFromASourceThatCameBackEmpty(t *testing.T) { // V22, V43
	newTopic, _ := withNewTopic(t, perr.None)
	grown := witnessed(t)
	grown.do(ReportPartitions{Topic: topicA, Count: 9})
	for name, d := range map[string]*site{"a new topic": newTopic, "new partitions": grown} {
		for _, lost := range d.s.sorted() {
			d.do(ReportSourceTopicGone{Topic: lost.Topic})
		}
		for _, settled := range []bool{false, true} {
			if got := last[BeatBegun](t, d.do(BeginBeat{Ticket: "2", SourceSettled: settled})); got.SourceLost != settled || got.Unready == "" {
				t.Errorf("%s: the source is settled: %t, and the beat got %+v", name, settled, got)
			}
		}
		d.failOverWith(automatic("2"), false)
		d.phase(Stopping)
	}
}

func TestOnlyALostAdditionIsOverlookedIfTheSourceIsBehind(t *testing.T) { // V21, V43
	d, _ := withNewTopic(t, perr.None)
	behind := BeginBeat{Ticket: "2", SourceBehind: true}
	if last[BeatBegun](t, d.do(behind)).Unready == "" {
		t.Error("ready, although the source may have records of the new topic")
	}
	d.do(ReportSourceTopicGone{Topic: topicNew})
	if why := last[BeatBegun](t, d.do(behind)).Unready; why != "" {
		t.Errorf("not ready: %s", why)
	}
	d.failOverWith(automatic("2"), false)
	d.phase(Stopping)
}

func TestStandbyWhoseOnlyTopicIsALostAdditionTakesOver(t *testing.T) { // V43, V44
	d, _ := withNewTopic(t, perr.None)
	d.do(ReportSourceTopicGone{Topic: topicA, Deleted: true})
	d.do(ReportSourceTopicGone{Topic: topicNew})
	if got := last[BeatBegun](t, d.do(BeginBeat{Ticket: "2", SourceBehind: true})); !got.Empty || got.Unready != "" {
		t.Errorf("the beat got %+v", got)
	}
}

func TestAdditionsOutlastARestart(t *testing.T) { // V20, V43
	newTopic, _ := withNewTopic(t, perr.None)
	newTopic.reportOfAll(func(r *ReportProgress) { r.ID.Topic, r.LEO, r.SourceHW = topicNew, 0, 0 })
	if newTopic.tick(tickNs); newTopic.s.topics[topicNew].phase() != Registering {
		t.Fatalf("the new topic is %s", newTopic.s.topics[topicNew].phase())
	}
	grown := witnessed(t)
	grown.do(ReportPartitions{Topic: topicA, Count: 9})
	for name, d := range map[string]*site{"a new topic": newTopic, "new partitions": grown} {
		d.restart()
		for _, settled := range []bool{false, true} {
			if got := last[BeatBegun](t, d.do(BeginBeat{Ticket: "2", SourceSettled: settled})); (got.Unprotected == "") != settled {
				t.Errorf("%s: the source is settled: %t, and the beat got %+v", name, settled, got)
			}
		}
	}
}

func TestTopicThatWasSyncIsNoAddition(t *testing.T) { // V43
	d := witnessed(t)
	d.do(ReportPartitions{Topic: topicA, Count: 9})
	if d.do(ReportReleased{Number: 1}); d.unready(true) == "" {
		t.Error("ready after a release")
	}
}

func TestTopicOverTheLimitStaysClosedAtTheSource(t *testing.T) {
	d, st := withNewTopic(t, perr.PolicyViolation)
	for _, effect := range d.do(ReportPatterns{Selection: d.s.patterns.registered(), Awaited: []StartTopic{st}}) {
		if watch, ok := effect.(WatchSource); ok && len(watch.Declined) > 0 {
			t.Errorf("declined: %+v", watch)
		}
	}
}

func TestMirrorWithoutTopicsFailsOverOnlyFromASettledSource(t *testing.T) { // V44
	d := newSite(t)
	d.do(CreateMirror{Mirror: "m", SourceCluster: "src", Config: map[string]string{"bootstrap.servers": "x:1"}})
	d.do(AlterPatterns{Include: []string{".*"}, Type: TypeSync})
	d.do(ReportPatterns{Selection: d.s.patterns.registered()})
	d.unready(true)
	for _, settled := range []bool{false, true} {
		why := d.unready(settled)
		d.do(StopTopics{Verb: VerbFailover, Consent: automatic("2")})
		if tookOver := !d.s.follows(); tookOver != settled || (why == "") != settled {
			t.Errorf("source settled: %t, but took over: %t, and not ready because %q", settled, tookOver, why)
		}
	}
}

func TestTopicThatWasArmedInThisRunNeedsNoFurtherEvidence(t *testing.T) { // V8
	d := registering(t)
	d.admit(1)
	confirm := func() {
		for p := range int32(partitions) { // as if it answered the floor of another node
			d.do(ReportEvidence{ID: id(p), Epoch: 1, SourceEpoch: 5, GateStart: 10, Floor: 10, T: ClaimTime{Clock: d.now.Wall}})
		}
	}
	if confirm(); !d.beat("1").Heard {
		t.Error("the topic counts as unconfirmed")
	}
	d.restart()
	if confirm(); d.beat("2").Heard {
		t.Error("after a restart, evidence of unknown age confirms the topic")
	}
}

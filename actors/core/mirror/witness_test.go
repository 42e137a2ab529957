package mirror

import (
	"slices"
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

// witnessed is a mirror that is ready to fail over with ticket "1".
func witnessed(t *testing.T) *site {
	d := synced(t)
	d.do(ReportPatterns{Selection: d.s.patterns.registered()})
	if got := d.beat("1"); got.Unready != "" || got.Alone {
		t.Fatalf("not ready: %+v", got)
	}
	return d
}

func (d *site) beat(ticket string) BeatBegun {
	d.t.Helper()
	return last[BeatBegun](d.t, d.do(BeginBeat{Ticket: ticket}))
}

func (d *site) failOverWith(consent core.Consent, force bool) TopicsAnswered {
	d.t.Helper()
	return last[TopicsAnswered](d.t, d.do(StopTopics{Topics: []core.TopicID{topicA}, Verb: VerbFailover, Consent: consent, Force: force}))
}

func automatic(ticket string) core.Consent { return core.Consent{Ticket: ticket, Automatic: true} }

func TestBeatsCountTheChangesOfRole(t *testing.T) { // V21
	d := witnessed(t)
	count := func() int64 {
		return last[BeatBegun](t, d.do(BeginBeat{Ticket: "1", News: &PairingNews{}})).Pairing.RoleChanges
	}
	following := count()
	d.failOverWith(automatic("1"), false)
	tookOver := count()
	if d.restart(); following != 1 || tookOver != 2 || count() != 2 {
		t.Errorf("as the standby: %d; after the takeover: %d; after a restart: %d", following, tookOver, count())
	}
}

func TestRestartWithoutTheWitnessFailsOverOnlyByForce(t *testing.T) {
	d := witnessed(t)
	d.restart()
	if got := d.failOverWith(core.Consent{}, false); !got.NeedsWitness || !strings.Contains(got.Text, "--force") {
		t.Fatalf("a plain failover got %+v", got)
	}
	d.phase(Sync)
	d.failOverWith(core.Consent{}, true)
	if d.phase(Stopping); d.replay().witnessed {
		t.Error("the forced failover did not clear the record")
	}
}

func TestWipedStandbyLearnsOfTheWitnessFromItsSource(t *testing.T) {
	d := synced(t)
	d.do(ReportPatterns{Selection: d.s.patterns.registered(), Witnessed: true})
	if got := d.failOverWith(core.Consent{}, false); !got.NeedsWitness {
		t.Fatalf("a plain failover got %+v", got)
	}
	d.phase(Sync)
}

func TestFailbackMirrorOfAWitnessedPairFailsOverOnlyIfSync(t *testing.T) {
	failover := StopTopics{Topics: []core.TopicID{topicA}, Verb: VerbFailover, WitnessedFailback: true}
	d := synced(t)
	d.do(failover)
	d.phase(Stopping)

	d = synced(t)
	d.do(ReportReleased{Number: 1})
	if got := last[TopicsAnswered](t, d.do(failover)); !strings.Contains(got.Text, "--force") {
		t.Fatalf("a failover after a release got %+v", got)
	}
	failover.Force = true
	d.do(failover)
	d.phase(Stopping)
}

func TestFailoverNeedsTheTicketOfTheNewestBeat(t *testing.T) {
	d := witnessed(t)
	d.beat("2")
	d.failOverWith(automatic("1"), false)
	d.phase(Sync)
	d.failOverWith(automatic("2"), false)
	d.phase(Stopping)
	if got := d.failOverWith(core.Consent{}, false); got.Code != perr.None {
		t.Errorf("a repeated failover got %+v", got)
	}
}

func TestPatternsEndAtTheSourceOnlyWhenItKnowsOfTheFailover(t *testing.T) { // V12
	d := witnessed(t)
	told := func(effects []Effect) bool {
		return slices.ContainsFunc(all[WatchSource](effects), func(w WatchSource) bool { return len(w.Rules) == 0 && !w.Deferred })
	}
	if told(d.do(StopTopics{Verb: VerbFailover, Consent: automatic("1")})) || told(d.tick(5*tickNs)) {
		t.Error("the patterns end before the source has responded")
	}
	if told(d.do(ConfigureMirror{Config: map[string]string{"bootstrap.servers": "other:9092"}})) {
		t.Error("a change of the mirror's settings ends the patterns")
	}
	if d.superseded(); !told(d.tick(tickNs)) {
		t.Error("the patterns do not end")
	}
}

func TestFailoverChecksProtectionAgainWhenItDecides(t *testing.T) {
	session := synced(t).topic().Session
	for want, change := range map[string]Command{
		"CATCHING_UP":   ReportReleased{Number: 1},
		"ASYNC":         AlterType{Topics: []core.TopicID{topicA}, Type: TypeAsync},
		"paused":        PauseTopics{Topics: []core.TopicID{topicA}},
		"partition":     ReportFailure{ID: id(1), Session: session, Code: perr.InvalidSyncRegistration},
		"not confirmed": AlterPatterns{Include: []string{"b.*"}, Type: TypeSync},
	} {
		d := witnessed(t)
		d.do(change)
		if want == "CATCHING_UP" {
			d.unregistered()
		}
		if got := d.failOverWith(automatic("1"), false); got.Code == perr.None || got.NeedsWitness || !strings.Contains(got.Text, want) {
			t.Errorf("after %T: %+v", change, got)
		}
	}
}

func TestOnlyAnOperatorFailsOverWithoutEvidenceSinceTheStart(t *testing.T) {
	d := witnessed(t)
	d.restart()
	if got := d.beat("2"); got.Unready == "" || got.Unprotected != "" {
		t.Fatalf("after a restart: %+v", got)
	}
	d.failOverWith(automatic("2"), false)
	d.phase(Sync)
	d.failOverWith(core.Consent{Ticket: "2"}, false)
	d.phase(Stopping)
}

func (d *site) startSecondTopic() {
	second := startOf(TypeSync)
	second.Source.ID, second.Source.Name = core.TopicID{2}, "b"
	d.do(StartTopics{Topics: []StartTopic{second}})
}

func TestWitnessedMirrorMovesAsAWhole(t *testing.T) {
	d := witnessed(t)
	d.startSecondTopic()
	got := last[TopicsAnswered](t, d.do(StopTopics{Topics: []core.TopicID{topicA}, Verb: VerbSwitchover}))
	if !strings.Contains(got.Text, `leaves out topic "b"`) || d.topic().Pending == pendingSwitchover {
		t.Fatalf("got %+v", got)
	}
}

func TestWitnessedFailoverDoesNotOpenADeletedTopic(t *testing.T) { // V10
	d := witnessed(t)
	d.do(ReportSourceTopicGone{Topic: topicA, Deleted: true})
	got := last[TopicsAnswered](t, d.do(StopTopics{Topics: []core.TopicID{topicA}, Verb: VerbFailover}))
	if !strings.Contains(got.Text, `topic "a" was deleted`) || !d.topic().deleted() {
		t.Fatalf("got %+v", got)
	}
}

func TestDestinationIsAloneUntilItFollowsAgainAndTheSourceHasYielded(t *testing.T) {
	d := witnessed(t)
	d.failOverWith(automatic("1"), false)
	d.startSecondTopic()
	if !d.beat("2").Alone {
		t.Error("not alone, although the source can still release the topic that was taken over")
	}
	d.ended(SupersedeAnswered{Outcome: Superseded})
	if d.beat("3").Alone {
		t.Error("alone, although the source has yielded and a topic follows it")
	}
	d = witnessed(t)
	d.failOverWith(automatic("1"), false)
	d.ended(SupersedeAnswered{Outcome: Superseded})
	if !d.beat("2").Alone {
		t.Error("not alone, although a restored source could release the mirror")
	}
}

func TestBackOffOfAWitnessedMirrorOutlastsThePromotion(t *testing.T) {
	d := witnessed(t)
	d.do(ReportReleased{Number: 1})
	d.unregistered()
	for range 100 {
		d.progressOfAll(10, 10)
		if d.tick(tickNs); d.topic().phase() == Registering {
			break
		}
	}
	d.admit(2)
	d.evidenceOfAll(2, 10, 10)
	if d.phase(Sync); d.topic().RetryAttempt != 1 {
		t.Fatalf("%d retries after the promotion", d.topic().RetryAttempt)
	}
	d.pass(stableSyncNs)
	if d.tick(tickNs); d.topic().RetryAttempt != 0 {
		t.Fatalf("%d retries after ten minutes of SYNC", d.topic().RetryAttempt)
	}
}

func TestUnheardReleaseDoesNotDoubleTheBackOff(t *testing.T) {
	d := witnessed(t)
	d.do(ReportReleased{Number: 1})
	d.unregistered()
	waitAfterRefusal := func() int64 {
		began := d.now.Mono
		for d.topic().phase() != Registering && d.now.Mono-began < backOffMostNs {
			d.progressOfAll(10, 10)
			d.tick(tickNs)
		}
		return d.now.Mono - began
	}
	first := waitAfterRefusal()
	refuse := func() {
		d.do(RegisterAnswered{Topic: topicA, Generation: d.topic().Generation, Code: perr.MirrorSyncReleasedRequiresFreshPromotion, Number: 2})
	}
	refuse()
	if wait := waitAfterRefusal(); wait >= 2*backOffNs || d.topic().RetryAttempt != 1 {
		t.Fatalf("waited %d ns at first and %d ns after the news, with %d retries", first, wait, d.topic().RetryAttempt)
	}
	refuse()
	if wait := waitAfterRefusal(); wait < 2*backOffNs {
		t.Fatalf("waited only %d ns after a repeated refusal", wait)
	}
	d.do(ReportReleased{Number: 3})
	d.unregistered()
	if wait := waitAfterRefusal(); wait >= 2*backOffNs || d.topic().RetryAttempt != 2 {
		t.Fatalf("waited %d ns after a notice that came before the refusal, with %d retries", wait, d.topic().RetryAttempt)
	}
}

func TestConsentEndsWithItsPatterns(t *testing.T) {
	d := witnessed(t)
	d.do(AlterPatterns{Include: []string{"b.*"}, Type: TypeSync})
	d.do(ReportPatterns{Selection: d.s.patterns.registered()})
	d.failOverWith(automatic("1"), false)
	d.phase(Sync)
}

func TestMoveThatNamesEveryTopicEndsThePatterns(t *testing.T) {
	d := witnessed(t)
	d.do(AlterPatterns{Include: []string{"b.*"}, Type: TypeSync})
	d.do(StopTopics{Topics: []core.TopicID{topicA}, Exclude: []string{"a"}, Verb: VerbFailover, Force: true})
	if rules := d.s.patterns.Rules; len(rules) != 0 {
		t.Errorf("the mirror still follows %v", rules)
	}
}

func TestSourceThatLostRecordsStaysGatedUntilAnOperatorDecides(t *testing.T) {
	d := witnessed(t)
	d.do(ReportDiverged{ID: id(1), Session: d.topic().Session})
	d.restart()
	if sent := all[SendUnregister](d.all); len(sent) != 0 || !d.beat("2").Alone {
		t.Fatalf("the source can go on: sent %+v", sent)
	}
	d.do(RecoverTopics{Topics: []core.TopicID{topicA}, AcceptSource: true, Fresh: core.Incarnation{2}})
	if sent := all[SendUnregister](d.all); len(sent) != 1 || d.beat("3").Alone {
		t.Fatalf("the source is still held after --accept-source: sent %+v", sent)
	}
}

func TestRefusalByARestoredSourceDoesNotDelayTheTakeover(t *testing.T) { // V22
	for _, behind := range []bool{false, true} {
		d := witnessed(t)
		d.do(BeginBeat{Ticket: "2", SourceBehind: behind})
		d.do(ReportFailure{ID: id(0), Session: d.topic().Session, Asked: d.now.Mono, Code: perr.InvalidSyncRegistration})
		if got := d.failOverWith(automatic("2"), false); (got.Code == perr.None) != behind {
			t.Errorf("the source is behind: %t; the failover: %+v", behind, got)
		}
	}
}

func TestHoldFromABackupDoesNotPreventTheTakeover(t *testing.T) {
	d := witnessed(t)
	d.do(StartTopics{Include: []string{".*"}, Type: TypeSync})
	d.do(ReportPatterns{Selection: d.s.patterns.registered(), Problem: "the mirror is released and on hold"})
	for _, behind := range []bool{false, true} {
		beat := BeginBeat{Ticket: "2", SourceBehind: behind}
		d.do(beat)
		if got := last[BeatBegun](t, d.do(beat)); (got.Unprotected == "") != behind {
			t.Errorf("the source is behind: %t; unprotected: %q", behind, got.Unprotected)
		}
	}
}

func TestWitnessedSwitchoverLeavesNoSelectedTopicBehind(t *testing.T) {
	d := witnessed(t)
	d.do(StartTopics{Include: []string{".*"}, Type: TypeSync})
	clash := startOf(TypeSync)
	clash.Source.ID, clash.Source.Name, clash.Local = core.TopicID{2}, "b", LocalTopic{Exists: true, ID: core.TopicID{3}, Name: "b", Records: 1}
	d.do(ReportPatterns{Selection: d.s.patterns.registered(), Awaited: []StartTopic{clash}})
	got := last[TopicsAnswered](t, d.do(StopTopics{Topics: []core.TopicID{topicA}, Verb: VerbSwitchover}))
	if !strings.Contains(got.Text, `source topic "b" is not mirrored`) || d.topic().Pending == pendingSwitchover {
		t.Fatalf("got %+v", got)
	}
}

func TestFailoverWithoutTopicsNeedsTheWitness(t *testing.T) { // V44
	d := witnessed(t)
	d.do(AlterPatterns{Include: []string{"b.*"}, Type: TypeSync})
	if got := last[TopicsAnswered](t, d.do(StopTopics{Exclude: []string{allTopics}, Verb: VerbFailover})); got.Code == perr.None {
		t.Fatal("a failover that has missed the first topic succeeds")
	}
	d.do(ReportSourceTopicGone{Topic: topicA, Deleted: true})
	d.do(LocalTopicDeleted{Topic: topicA})
	for _, verb := range []Verb{VerbSwitchover, VerbFailover} {
		if d.do(StopTopics{Exclude: []string{allTopics}, Verb: verb}); !d.s.follows() {
			t.Fatalf("a %s has ended the patterns without the witness", verb)
		}
	}
	d.do(ReportPatterns{Selection: d.s.patterns.registered()})
	d.do(BeginBeat{Ticket: "2", SourceSettled: true})
	if watch := last[WatchSource](t, d.do(StopTopics{Exclude: []string{allTopics}, Verb: VerbFailover, Consent: core.Consent{Ticket: "2"}})); !watch.TookOver {
		t.Error("the source is not told of the takeover")
	}
}

func TestNewMirrorWithoutTopicsNeedsTheWitnessBeforeItsFirstBeat(t *testing.T) { // V44
	for _, hasWitness := range []bool{true, false} {
		d := synced(t)
		d.do(AlterPatterns{Include: []string{"b.*"}, Type: TypeSync})
		d.do(ReportSourceTopicGone{Topic: topicA, Deleted: true})
		d.do(LocalTopicDeleted{Topic: topicA})
		if d.do(StopTopics{Exclude: []string{allTopics}, Verb: VerbFailover, HasWitness: hasWitness}); d.s.follows() != hasWitness {
			t.Errorf("the site has a witness: %t; it is still the standby: %t", hasWitness, d.s.follows())
		}
	}
}

func TestNewMirrorWithTopicsNeedsTheWitnessBeforeItsFirstBeat(t *testing.T) { // V10
	d := synced(t)
	d.do(ReportPatterns{Selection: d.s.patterns.registered()})
	if got := last[TopicsAnswered](t, d.do(StopTopics{Topics: []core.TopicID{topicA}, Verb: VerbFailover, HasWitness: true})); !got.NeedsWitness {
		t.Errorf("got %+v", got)
	}
}

func TestFailbackMirrorAtAWipedSiteLearnsOfTheWitness(t *testing.T) {
	d := synced(t)
	d.do(StartTopics{WitnessedFailback: true})
	d.do(ReportReleased{Number: 1})
	failover := StopTopics{Topics: []core.TopicID{topicA}, Verb: VerbFailover}
	if got := last[TopicsAnswered](t, d.do(failover)); !strings.Contains(got.Text, "--force") {
		t.Fatalf("a failover after a release got %+v", got)
	}
}

func TestFailoverRecordsWhetherItHasTheSettings(t *testing.T) { // V42
	for _, want := range []bool{false, true} {
		d := witnessed(t)
		d.failOverWith(core.Consent{Ticket: "1", Automatic: true, HasSettings: want}, false)
		if d.restart(); d.describe().HasSettings != want {
			t.Errorf("the consent said %t, and after a restart the topic is %+v", want, d.describe())
		}
	}
}

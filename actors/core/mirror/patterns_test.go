package mirror

import (
	"maps"
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/perr"
)

func (d *site) selects(name string) pattern.Action {
	return d.s.describePatterns().Compile().Select(name)
}

func TestStopEndsOnlyThePatternsItCovers(t *testing.T) {
	d := synced(t)
	d.do(StartTopics{Include: []string{"orders.*", "payments"}, Type: TypeSync})
	d.do(StartTopics{Include: []string{"logs.*"}})
	d.do(StopTopics{Exclude: []string{"orders-eu.*", "pay.*"}})
	d.restart()
	for name, want := range map[string]pattern.Action{"orders-us": pattern.Sync, "orders-eu": pattern.Skip, "payments": pattern.Skip, "logs": pattern.Async} {
		if got := d.selects(name); got != want {
			t.Errorf("%s: action %d, want %d", name, got, want)
		}
	}
	if d.do(StartTopics{Include: []string{"orders.*"}}); d.selects("orders-eu") != pattern.Sync {
		t.Error("starting a pattern again must lift the stop and keep its type")
	}
	d.do(StopTopics{Topics: []core.TopicID{topicA}, Verb: VerbFailover})
	if got := d.s.describePatterns(); len(got.Rules) != 0 || len(got.Retired) != 3 {
		t.Errorf("after a failover of every topic: %+v", got)
	}
}

func TestPatternsEndOnlyIfSwitchoverCommits(t *testing.T) {
	for want, answer := range map[pattern.Action]SupersedeAnswered{
		pattern.Skip: {Outcome: Superseded, Era: 1},
		pattern.Sync: {Code: perr.InvalidClusterMirrorState},
	} {
		d := synced(t)
		d.do(StartTopics{Include: []string{".*"}, Type: TypeSync})
		d.do(StopTopics{Topics: []core.TopicID{topicA}, Verb: VerbSwitchover})
		if d.restart(); d.selects("new") != pattern.Sync {
			t.Fatal("the patterns ended before the source responded")
		}
		answer.Topic, answer.Generation = topicA, d.topic().Generation
		d.do(answer)
		d.tick(tickNs)
		if d.restart(); d.selects("new") != want {
			t.Errorf("after %+v: action %d, want %d", answer, d.selects("new"), want)
		}
		if d.s.patterns.TookOver != (want == pattern.Skip) {
			t.Errorf("after %+v, the takeover is recorded: %t", answer, d.s.patterns.TookOver)
		}
	}
}

func TestDeclinedTopicIsReportedAfterRestart(t *testing.T) {
	d := synced(t)
	d.do(StartTopics{Include: []string{".*"}, Type: TypeSync})
	if d.do(ReportPatterns{}); len(d.s.describePatterns().Gaps) != 1 {
		t.Fatal("a response about other patterns counts as confirmation")
	}
	taken := StartTopic{Source: SourceTopic{ID: core.TopicID{7}, Name: "taken"}, Local: LocalTopic{Exists: true, ID: core.TopicID{8}}}
	fresh := StartTopic{Source: SourceTopic{ID: core.TopicID{9}, Name: "fresh"}}
	effects := d.do(ReportPatterns{Selection: d.s.patterns.selection(), Awaited: []StartTopic{taken, fresh, startOf(TypeSync)}})
	if got := last[WatchSource](t, effects).Declined; !slices.Equal(got, []core.TopicID{taken.Source.ID}) {
		t.Fatalf("declined %v", got)
	}
	if d.restart(); len(d.s.describePatterns().Gaps) != 1 {
		t.Fatalf("gaps after a restart: %q", d.s.describePatterns().Gaps)
	}
	if d.do(ObserveSource{}); len(d.s.describePatterns().Gaps) != 0 {
		t.Fatal("the gap outlives the source topic")
	}
}

func TestNewTopicStaysClosedWhileAnotherMirrorCopiesItsName(t *testing.T) { // C11
	d := synced(t)
	d.do(StartTopics{Include: []string{".*"}, Type: TypeSync})
	copied := LocalTopic{Exists: true, ID: core.TopicID{8}, Mirror: "other", State: image.MirrorMirroring, Replaceable: true}
	taken := StartTopic{Source: SourceTopic{ID: core.TopicID{7}, Name: "taken"}, Local: copied}
	for _, effect := range d.do(ReportPatterns{Selection: d.s.patterns.selection(), Awaited: []StartTopic{taken}}) {
		if watch, ok := effect.(WatchSource); ok && len(watch.Declined) > 0 {
			t.Error("the source would acknowledge the topic's records alone")
		}
	}
	if gaps := d.s.describePatterns().Gaps; len(gaps) != 1 {
		t.Errorf("the gaps are %q", gaps)
	}
}

func TestCopyOfAnotherMirrorIsNoGap(t *testing.T) {
	d := synced(t)
	d.do(StartTopics{Include: []string{".*"}, Type: TypeSync})
	id := core.TopicID{7}
	copied := []StartTopic{{Source: SourceTopic{ID: id, Name: "copied"}, Local: LocalTopic{Exists: true, ID: id, Mirror: "other", State: image.MirrorMirroring}}}
	watch := last[WatchSource](t, d.do(ReportPatterns{Selection: d.s.patterns.selection(), Awaited: copied}))
	if gaps := d.s.describePatterns().Gaps; len(gaps) != 0 || !slices.Equal(watch.Declined, []core.TopicID{id}) {
		t.Errorf("declined %v, with the gaps %q", watch.Declined, gaps)
	}
	// A new watch would replace the one that declines the topic, before the source has heard of it.
	if effects := d.do(ObserveSource{Topics: copied}); len(effects) != 0 {
		t.Errorf("the next look at the source has the effects %+v", effects)
	}
}

func TestRepeatedStartRetriesRefusedPatterns(t *testing.T) {
	d := synced(t)
	start := StartTopics{Include: []string{".*"}, Type: TypeSync}
	d.do(start)
	d.do(ReportPatterns{Selection: d.s.patterns.selection(), Problem: "denied"})
	if !last[WatchSource](t, d.do(start)).Unconfirmed {
		t.Fatal("the old refusal counts as the source's response")
	}
}

func TestGapEndsWithItsPattern(t *testing.T) {
	d := synced(t)
	d.do(StartTopics{Include: []string{"t.*"}, Type: TypeSync})
	d.do(ObserveSource{Topics: []StartTopic{{Source: SourceTopic{ID: core.TopicID{7}, Name: "taken"}, Local: LocalTopic{Exists: true, ID: core.TopicID{8}}}}})
	if len(d.s.patterns.Skipped) != 1 {
		t.Fatalf("skipped %v", d.s.patterns.Skipped)
	}
	if d.do(AlterPatterns{Drop: []string{"t.*"}}); len(d.s.describePatterns().Gaps) != 0 {
		t.Errorf("gaps: %q", d.s.describePatterns().Gaps)
	}
}

func TestDeletedTopicDoesNotKeepThePatternsOfASwitchover(t *testing.T) {
	d := synced(t)
	d.do(StartTopics{Include: []string{".*"}, Type: TypeSync})
	d.do(StopTopics{Topics: []core.TopicID{topicA}, Verb: VerbSwitchover})
	d.do(SupersedeAnswered{Topic: topicA, Generation: d.topic().Generation, Code: perr.UnknownTopicId})
	d.tick(tickNs)
	moved := d.topic().clone()
	moved.Topic, moved.Name, moved.Phase, moved.Verb, moved.Pending = core.TopicID{0xbb}, "payments", int8(Stopped), int8(VerbSwitchover), pendingNone
	d.do(ReportSourceTopicGone{Topic: topicA, Deleted: true})
	withMoved := cloneState(d.s)
	if withMoved.add(moved); withMoved.follows() || !d.topic().movedAside() {
		t.Errorf("patterns %+v; the copy has moved aside: %v", withMoved.currentPatterns(), d.topic().movedAside())
	}
	if d.tick(tickNs); d.selects("new") != pattern.Sync {
		t.Error("the patterns have ended although no topic has moved, so neither site follows the other")
	}
}

func TestSwitchoverEndsWhenTheTopicThatItLeftBehindIsDeleted(t *testing.T) { // V24
	for name, ends := range map[string]bool{"payments": true, "excluded": false} {
		d := synced(t)
		d.do(StartTopics{Include: []string{".*"}, Exclude: []string{"excluded"}, Type: TypeSync})
		d.do(BeginBeat{Ticket: "1"})
		moved := d.topic().clone()
		moved.Topic, moved.Name, moved.Phase, moved.Verb = core.TopicID{0xbb}, name, int8(Stopped), int8(VerbSwitchover)
		s := cloneState(d.s)
		s.add(moved)
		s.patterns.Leaving = []string{allTopics}
		s.patterns = s.currentPatterns()
		s.forget(topicA)
		if s.follows() == ends {
			t.Errorf("with %s handed over, the patterns are %+v", name, s.currentPatterns())
		}
	}
}

func TestRestoredMirrorRegainsPatternsWithoutStoppingATopic(t *testing.T) { // C18
	d := synced(t)
	d.do(StartTopics{Include: []string{"logs.*"}, Exclude: []string{"logs-old"}, Type: TypeSync})
	newer := pattern.Edit{AtMs: d.s.patterns.EditedMs + 5, Sync: []string{"logs.*", "payments.*"}, Exclude: []string{"payments-tmp", d.topic().Name}}
	d.do(ReportPatterns{Selection: d.s.patterns.registered(), Newer: &newer})
	d.restart()
	for name, want := range map[string]pattern.Action{"payments": pattern.Sync, "logs-old": pattern.Sync, "payments-tmp": pattern.Skip} {
		if got := d.selects(name); got != want {
			t.Errorf("%s: action %d, want %d", name, got, want)
		}
	}
	if d.s.patterns.EditedMs != newer.AtMs || !d.topic().active() || slices.Contains(d.s.patterns.Exclude, d.topic().Name) {
		t.Errorf("patterns %+v, phase %v", d.s.patterns, d.topic().phase())
	}
}

func TestTakeoverLeadsUntilOneSiteFollowsTheOther(t *testing.T) { // V44
	for name, ends := range map[string]Command{"the other": ForgetTakeover{}, "this one": StartTopics{Include: []string{"logs.*"}}} {
		d := synced(t)
		before := d.s.isActingWriter()
		d.do(StopTopics{Topics: []core.TopicID{topicA}, Verb: VerbFailover})
		d.restart()
		after := d.s.isActingWriter()
		if d.do(ends); before || !after || d.s.isActingWriter() {
			t.Errorf("it is the acting writer before the failover: %t; after it: %t; once %s follows: %t", before, after, name, d.s.isActingWriter())
		}
	}
}

func TestSwitchoverWithoutTopicsLeadsOnceTheSourceHasConfirmed(t *testing.T) { // V44
	d := synced(t)
	d.do(StartTopics{Include: []string{".*"}, Type: TypeSync})
	d.do(ReportSourceTopicGone{Topic: topicA, Deleted: true})
	d.do(StopTopics{Exclude: []string{allTopics}, Verb: VerbSwitchover})
	d.restart()
	before := d.s.isActingWriter()
	if d.do(ReportPatterns{Selection: d.s.patterns.registered()}); before || !d.s.isActingWriter() {
		t.Errorf("it is the acting writer before the confirmation: %t; after it: %t", before, d.s.isActingWriter())
	}
}

func TestMirrorsOfAPairKeepTheNewerFilters(t *testing.T) { // C18
	d := synced(t)
	share := func(from core.ClusterID, editedMs int64, settings ...string) {
		d.do(ShareFilters{From: from, Filters: Filters{EditedMs: editedMs, Settings: settings}})
	}
	d.do(ConfigureMirror{Config: map[string]string{"bootstrap.servers": "east:1", "mirror.groups.exclude": "own", "acls.include": ""}})
	own := d.s.patterns.FiltersEditedMs
	share(d.s.source, own+1, "groups.exclude=without a witness")
	d.do(BeginBeat{Ticket: "1"})
	share(d.s.source, own, "groups.exclude=older")
	share("north", own+1, "groups.exclude=of a third site")
	if got := d.s.config["mirror.groups.exclude"]; got != "own" || own == 0 {
		t.Fatalf("the filter is %q, edited at %d", got, own)
	}
	share(d.s.source, own+1, "groups.include=newer", "acls.include=*")
	d.restart()
	if want := map[string]string{"bootstrap.servers": "east:1", "groups.include": "newer", "acls.include": ""}; !maps.Equal(d.s.config, want) {
		t.Errorf("the settings are %v, want %v", d.s.config, want)
	}
}

func TestWriterGetsNoPatternsFromAStartWithoutTopics(t *testing.T) { // V44
	for name, c := range map[string]struct {
		followed, keepRole, writes bool
		topics                     []StartTopic
		refused                    bool
	}{
		"after the failover":            {keepRole: true, refused: true},
		"while its topics are stopping": {keepRole: true, topics: []StartTopic{startOf(TypeSync)}, refused: true},
		"once it is followed":           {followed: true, keepRole: true, writes: true, refused: true},
		"once it has handed over":       {followed: true, keepRole: true},
		"for an automatic rejoin":       {writes: true},
	} {
		d := synced(t)
		if d.do(StopTopics{Topics: []core.TopicID{topicA}, Verb: VerbFailover}); c.followed {
			d.do(ForgetTakeover{})
		}
		answer := last[TopicsAnswered](t, d.do(StartTopics{Topics: c.topics, Include: []string{".*"}, Type: TypeSync, KeepRole: c.keepRole, Writes: c.writes}))
		failed := answer.Code != perr.None || len(answer.Topics) > 0 && answer.Topics[0].Code != perr.None
		if failed != c.refused || d.s.follows() == c.refused {
			t.Errorf("%s: got %+v, and it follows: %t", name, answer, d.s.follows())
		}
	}
}

func TestSwitchoverEndsThePatternsIfItsTopicIsDeletedAtOnce(t *testing.T) { // V24
	d := synced(t)
	d.do(StartTopics{Include: []string{".*"}, Type: TypeSync})
	d.do(BeginBeat{Ticket: "1"})
	d.s = cloneState(d.s)
	d.s.patterns.Leaving = []string{allTopics}
	moved := d.s.topics[topicA]
	moved.Phase, moved.Verb = int8(Stopped), int8(VerbSwitchover)
	d.do(LocalTopicDeleted{Topic: topicA, Name: moved.Name})
	if d.tick(tickNs); d.s.follows() {
		t.Errorf("the new writer still follows the old one: %+v", d.s.currentPatterns())
	}
}

func TestPatternsOfAnotherMirrorDoNotBringBackADeletedTopic(t *testing.T) {
	owner := synced(t)
	owner.s = cloneState(owner.s)
	moved := owner.s.topics[topicA]
	moved.Phase, moved.Verb = int8(Stopped), int8(VerbSwitchover)
	news := last[TakenTopicDeleted](t, owner.do(LocalTopicDeleted{Topic: topicA, Name: moved.Name}))
	for source, copied := range map[core.ClusterID]bool{owner.s.source: false, "another": true} {
		d := newSite(t)
		d.do(CreateMirror{Mirror: "m", SourceCluster: source, Config: map[string]string{"bootstrap.servers": "x:1"}})
		d.do(StartTopics{Include: []string{".*"}, Type: TypeSync})
		d.do(news)
		d.do(ObserveSource{Topics: []StartTopic{startOf(TypeSync)}})
		if got := d.s.topics[topicA] != nil; got != copied {
			t.Errorf("the mirror of %s copies it: %t", source, got)
		}
	}
}

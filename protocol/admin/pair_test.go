package admin

import (
	"cmp"
	"errors"
	"strings"
	"testing"

	"lockstep/protocol/messages"
	"lockstep/protocol/standing"
)

var ordersID = [16]byte{1}

// testSite describes a site that may have the topic orders and the mirror dr.
type testSite struct {
	orders bool
	source sourceTopic
	mirror *describedMirror
}

func (s testSite) state(cluster, peer string) *siteState {
	state := &siteState{DescribeClusterMirrorsResponse: &messages.DescribeClusterMirrorsResponse{}, cluster: cluster, ids: map[string][16]byte{}}
	if s.orders {
		s.source.TopicName, s.source.TopicId = "orders", ordersID
		state.ids["orders"], state.Sources = ordersID, []sourceTopic{s.source}
	}
	if s.mirror != nil {
		m := *s.mirror
		m.MirrorName, m.SourceClusterId = "dr", peer
		state.Mirrors = []describedMirror{m}
	}
	state.relateTo(peer)
	state.useMirror("dr")
	return state
}

func ordersIn(phase, verb string) []describedTopic {
	return []describedTopic{{TopicName: "orders", TopicId: ordersID, Phase: phase, Verb: verb, Era: 1}}
}

func TestPairStartsTowardsTheSiteThatDoesNotWrite(t *testing.T) {
	orders := []string{"orders"}
	writer := testSite{orders: true}
	superseded := testSite{orders: true, source: sourceTopic{Standing: standingSuperseded, SuccessorCluster: "west"}}
	gated := testSite{orders: true, source: sourceTopic{Registrations: []sourceRegistration{{ClusterId: "west", Registered: true}}}}
	tookOver := testSite{orders: true, mirror: &describedMirror{RetiredPatterns: orders, Topics: ordersIn(phaseStopped, "failover")}}
	selects := &describedMirror{IncludePatterns: orders}
	in := func(phase string) testSite {
		return testSite{orders: true, mirror: &describedMirror{IncludePatterns: orders, Topics: ordersIn(phase, "")}}
	}
	for name, c := range map[string]struct {
		east, west     testSite
		standby, doubt string
	}{
		"a new pair":                   {east: writer, standby: "west"},
		"a standby's own topic":        {west: testSite{orders: true, mirror: selects}, standby: "west"},
		"both sites have the patterns": {east: testSite{orders: true, mirror: selects}, west: in("SYNC"), standby: "west"},
		"after a failover":             {east: superseded, west: tookOver, standby: "east"},
		"the old source was wiped":     {west: tookOver, standby: "east"},
		"the new source has no topics": {west: testSite{mirror: &describedMirror{RetiredPatterns: orders}}, standby: "east"},
		"the old standby was wiped":    {east: testSite{orders: true, mirror: selects, source: sourceTopic{Registrations: []sourceRegistration{{ClusterId: "west", ReleaseNumber: 1}}}}, standby: "west"},
		"the old source has not heard": {east: gated, west: tookOver, standby: "east"},
		"the old source had released":  {east: writer, west: tookOver, doubt: "both sites accept writes"},
		"the new source was wiped":     {east: superseded, doubt: "was taken over"},
		"the source was restored":      {east: gated, west: in(phaseDiverged), doubt: "is DIVERGED"},
	} {
		east, west := c.east.state("east", "west"), c.west.state("west", "east")
		p := plan{home: east, away: west}
		if c.east.orders || c.west.orders {
			p.topics = []plannedTopic{planTopic("orders", east, west)}
		}
		for _, start := range []plan{p, p.reversed()} {
			got, doubt := start.direct()
			if (doubt == "") != (c.doubt == "") || !strings.Contains(doubt, c.doubt) || doubt == "" && got.away.cluster != c.standby {
				t.Errorf("%s, with %s first: standby %s and doubt %q, want %q and %q", name, start.home.cluster, got.away.cluster, doubt, c.standby, c.doubt)
			}
		}
	}
}

func TestPairWithoutTopicsFollowsTheSiteThatHasReleased(t *testing.T) {
	tookOver := testSite{mirror: &describedMirror{RetiredPatterns: []string{"orders"}}}
	east, west := tookOver.state("east", "west"), tookOver.state("west", "east")
	for at, peer := range map[*siteState]string{east: "west", west: "east"} {
		at.RegisteredPatterns = []messages.DescribeClusterMirrorsResponseRegisteredPattern{{ClusterId: peer, MirrorName: "dr", IncludePatterns: []string{"orders"}, Released: at == east}}
	}
	if got, doubt := (plan{home: west, away: east}).direct(); got.home != east || doubt != "" {
		t.Errorf("the writer is %s, with the doubt %q", got.home.cluster, doubt)
	}
}

func TestChosenWriterKeepsWhatItsSuccessorHasLost(t *testing.T) {
	for handedOverIn, want := range map[int64]standing.Order{1: standing.Follow, 2: standing.Conflict} {
		east := testSite{orders: true, source: sourceTopic{Standing: standingSuperseded, SuccessorCluster: "west", SuccessorEra: handedOverIn}}.state("east", "west")
		west := testSite{orders: true, mirror: &describedMirror{Topics: ordersIn(phaseStopped, "failover")}}.state("west", "east")
		p := plan{home: east, away: west, topics: []plannedTopic{planTopic("orders", east, west)}}
		if p.markLostHandovers("east"); p.topics[0].order() != want {
			t.Errorf("east handed over in era %d, and west is in era 1: order %d, want %d", handedOverIn, p.topics[0].order(), want)
		}
	}
}

func TestSuccessorThatTookATopicFromAThirdSiteDoesNotCountAsRestored(t *testing.T) { // V12
	east := testSite{orders: true, source: sourceTopic{Standing: standingSuperseded, SuccessorCluster: "west", SuccessorEra: 1}}.state("east", "west")
	west := testSite{orders: true, mirror: &describedMirror{Topics: ordersIn(phaseStopped, "failover")}}.state("west", "north")
	west.relateTo("east")
	p := plan{home: east, away: west, topics: []plannedTopic{planTopic("orders", east, west)}}
	if p.markLostHandovers("east"); p.topics[0].home.Ahead {
		t.Error("east would reopen the topic while west accepts its writes")
	}
}

func TestTakeoverOfARevivedTopicDoesNotCountAgainstItsSuccessor(t *testing.T) {
	for kept, want := range map[[16]byte]standing.Order{ordersID: standing.Conflict, {9}: standing.Follow} {
		east := testSite{mirror: &describedMirror{DeletedTopics: []DeletedCopy{{TopicId: kept}}}}.state("east", "west")
		east.held["orders"] = holding{id: [16]byte{8}, Holds: standing.HoldsWritable, Gated: true}
		west := testSite{orders: true, mirror: &describedMirror{Topics: ordersIn(phaseStopped, "failover")}}.state("west", "east")
		p := plan{home: east, away: west, topics: []plannedTopic{planTopic("orders", east, west)}}
		if p.markRevivedTopics(); p.topics[0].order() != want {
			t.Errorf("east keeps a copy of %x: order %d, want %d", kept, p.topics[0].order(), want)
		}
	}
}

func TestTopicBelongsToTheMirrorThatTookItOver(t *testing.T) {
	west := testSite{orders: true, mirror: &describedMirror{Topics: ordersIn(phaseStopped, "failover")}}.state("west", "east")
	handedOver := testSite{orders: true, source: sourceTopic{Standing: standingSuperseded, SuccessorCluster: "west"}}.state("east", "west")
	if !west.tookOverBy("dr", handedOver, "orders") || west.tookOverBy("other", handedOver, "orders") {
		t.Error("the topic does not belong to mirror dr alone")
	}
	if west.tookOverBy("dr", testSite{}.state("east", "west"), "orders") {
		t.Error("a topic that the other site lacks counts as handed over")
	}
}

func TestPairPointsAtTheThirdSiteThatASuccessorFollows(t *testing.T) {
	for name, source := range map[string]sourceTopic{
		"handed over": {Standing: standingSuperseded, SuccessorCluster: "west", IgnoredClaims: 1},
		"released":    {Standing: "PRIMARY", Registrations: []sourceRegistration{{ClusterId: "west", ReleaseNumber: 1}}},
	} {
		east := testSite{orders: true, source: source}.state("east", "west")
		copies := ordersIn("SYNC", "")
		copies[0].DesiredMirrorType = Sync
		west := testSite{orders: true, mirror: &describedMirror{SourceBootstrap: "north:9092", Topics: copies}}.state("west", "north")
		west.relateTo("east")
		p := plan{home: east, away: west, topics: []plannedTopic{planTopic("orders", east, west)}}
		err := p.redirect(matcher(nil), false)
		if err == nil || !strings.Contains(err.Error(), "--source-server north:9092 at cluster east") {
			t.Errorf("%s: got %v", name, err)
		}
		// With a witness, east would refuse that command and ask for this one.
		err = cmp.Or(p.redirect(matcher(nil), true), p.movedAway(false))
		if name == "handed over" && (err == nil || !strings.Contains(err.Error(), "--switchover --mirror dr --topics orders --wait at cluster west")) {
			t.Errorf("%s, with a witness: got %v", name, err)
		}
	}
}

func TestPairWithoutTopicsNamesTheCopiesOfAThirdSite(t *testing.T) {
	east := testSite{orders: true}.state("east", "west")
	west := testSite{orders: true, mirror: &describedMirror{Topics: ordersIn("SYNC", "")}}.state("west", "north")
	west.relateTo("east")
	p, r := plan{home: east, away: west}, &pairRun{selection: &selection{include: []string{"orders"}}}
	if got := r.whyNoTopics(p); !strings.Contains(got, "create one at cluster east") {
		t.Errorf("without any topic: %s", got)
	}
	r.chained = []plannedTopic{planTopic("orders", east, west)}
	if got := r.whyNoTopics(p); !strings.Contains(got, `cluster west copies topics ["orders"] from cluster north`) {
		t.Errorf("with a copy of a third site's topic: %s", got)
	}
}

func TestConsentBeforeATakeoverCoversOnlyWhatWasListed(t *testing.T) {
	m := mover{givenUp: []Tail{{Topic: "orders", Partition: 1, From: 5, To: 9}}}
	for tail, want := range map[Tail]bool{
		{Topic: "orders", Partition: 1, From: 6, To: 9, Contested: true}: false,
		{Topic: "orders", Partition: 1, From: 4, To: 9, Contested: true}: true,
		{Topic: "orders", Partition: 2, From: 6, To: 9, Contested: true}: true,
		{Topic: "orders", Partition: 2, From: 6, To: 9}:                  false,
	} {
		if got := m.exceedsTakeoverList(tail); got != want {
			t.Errorf("%+v exceeds the list: %v", tail, got)
		}
	}
	if m := (mover{previewed: true}); !m.exceedsTakeoverList(Tail{Topic: "orders", To: 1, Contested: true}) {
		t.Error("an empty list covers a record")
	}
}

func TestTakeoverBetweenTwoCopiesListsTheDivergedRecordsFirst(t *testing.T) {
	for _, test := range []struct {
		phase               string
		divergedAt, homeEnd int64
	}{{phaseDiverged, 5, 7}, {"ASYNC", -1, 5}} {
		home, away := ordersIn("ASYNC", ""), ordersIn(test.phase, "")
		home[0].Partitions = []describedPartition{{DivergedAt: -1, DestinationOffset: test.homeEnd}}
		away[0].Partitions = []describedPartition{{DivergedAt: test.divergedAt, DestinationOffset: 9}}
		east := testSite{orders: true, mirror: &describedMirror{Topics: home}}.state("east", "west")
		west := testSite{orders: true, mirror: &describedMirror{Topics: away}}.state("west", "east")
		p := plan{home: east, away: west, topics: []plannedTopic{planTopic("orders", east, west)}}
		err := new(pairRun).listDivergedCopies(p, p.topics).refusal()
		want := Tail{Cluster: "west", Topic: "orders", From: 5, To: 9, Contested: true}
		if list, asks := errors.AsType[*AcceptanceNeeded](err); !asks || len(list.Tails) != 1 || list.Tails[0] != want {
			t.Errorf("%s: got %#v, want the list %+v", test.phase, err, want)
		}
	}
}

func TestPairWithAThirdSiteDoesNotReopenBesideTheStandby(t *testing.T) {
	east := testSite{orders: true, source: sourceTopic{Standing: standingSuperseded, SuccessorCluster: "west", SuccessorMirror: "dr"}}.state("east", "north")
	east.Failover = &messages.DescribeClusterMirrorsResponseFailover{MirrorName: "dr", Witness: true}
	north := testSite{orders: true}.state("north", "east")
	_, err := new(pairRun).resolve(t.Context(), plan{home: east, away: north, topics: []plannedTopic{planTopic("orders", east, north)}})
	if !permanent(err) || !strings.Contains(err.Error(), "run --pair --mirror dr at cluster east first") {
		t.Errorf("got %v", err)
	}
}

func TestPairDoesNotLeaveOutASelectedTopicThatTheStandbyCopiesFromAThirdSite(t *testing.T) {
	east := testSite{orders: true}.state("east", "west")
	west := testSite{orders: true, mirror: &describedMirror{IncludePatterns: []string{".*"}, SyncPatterns: []string{".*"}}}.state("west", "east")
	west.Mirrors = append(west.Mirrors, describedMirror{MirrorName: "third", SourceClusterId: "north", Topics: ordersIn("CATCHING_UP", "")})
	west.relateTo("east")
	err := new(pairRun).selectTopics(t.Context(), &plan{home: east, away: west})
	if _, asks := errors.AsType[*WriterNeeded](err); !asks || !strings.Contains(err.Error(), "--writer east") {
		t.Errorf("got %v", err)
	}
}

func TestPairOfNamedTopicsLeavesOutOneThatAThirdSiteHasTakenOver(t *testing.T) {
	for successor, want := range map[string]int{"north": 0, "west": 1} {
		east := testSite{orders: true, source: sourceTopic{Standing: standingSuperseded, SuccessorCluster: successor}}.state("east", "west")
		west := testSite{orders: true, mirror: &describedMirror{RetiredPatterns: []string{".*"}}}.state("west", "east")
		r, p := &pairRun{Topics: []string{"payroll"}}, &plan{home: east, away: west}
		if err := r.selectTopics(t.Context(), p); err != nil || len(p.topics) != want {
			t.Errorf("%s has taken orders over, and %d topics are selected (%v)", successor, len(p.topics), err)
		}
	}
}

func TestPairIncludesAnExcludedTopicThatAFailbackMirrorCopies(t *testing.T) {
	east := testSite{orders: true}.state("east", "west")
	west := testSite{orders: true, mirror: &describedMirror{IncludePatterns: []string{".*"}, ExcludePatterns: []string{"orders"}}}.state("west", "east")
	west.Mirrors = append(west.Mirrors, describedMirror{MirrorName: "dr-failback", SourceClusterId: "east", Topics: ordersIn("SYNC", "")})
	west.relateTo("east")
	r, p := &pairRun{Witness: true}, &plan{home: east, away: west}
	if err := r.selectTopics(t.Context(), p); err != nil || len(p.topics) != 1 {
		t.Errorf("%d topics are selected (%v)", len(p.topics), err)
	}
}

func TestPairTakesItsSettingsFromTheMirrorThatWasInForceLast(t *testing.T) {
	idle, running := &describedMirror{}, &describedMirror{IncludePatterns: []string{"orders"}}
	tookOver := &describedMirror{Topics: ordersIn(phaseStopped, "failover")}
	for name, c := range map[string]struct {
		writer, standby *describedMirror
		want            string
	}{
		"a protected pair":                      {tookOver, running, "standby"},
		"after a failover":                      {tookOver, idle, "writer"},
		"the chosen writer is still following":  {running, idle, "writer"},
		"it follows only in its restored state": {running, tookOver, "standby"},
	} {
		p := plan{home: testSite{mirror: c.writer}.state("writer", "standby"), away: testSite{mirror: c.standby}.state("standby", "writer")}
		if newer, _ := p.byRecency(); newer.cluster != c.want {
			t.Errorf("%s: the settings are the %s's", name, newer.cluster)
		}
	}
}

func TestCopyProvesNoAgreementBelowItsLogStart(t *testing.T) {
	for name, c := range map[string]struct{ logStart, divergedAt, sourceEnd, want int64 }{
		"it still has the point of divergence": {20, 22, 30, 22},
		"it has removed that point":            {26, 26, 30, 0},
		"it is behind the source":              {26, -1, 30, 28},
		"the source ends below its log start":  {26, -1, 23, 0},
	} {
		if got := provenShared(describedPartition{LogStart: c.logStart, DivergedAt: c.divergedAt, DestinationOffset: 28}, c.sourceEnd); got != c.want {
			t.Errorf("%s: shared up to %d, want %d", name, got, c.want)
		}
	}
}

func TestPairFreesARestoredStandbyFromPatternsThatHaveEnded(t *testing.T) {
	for unconfirmed, want := range map[bool]int{false: 1, true: 0} {
		east := testSite{mirror: &describedMirror{PatternsUnconfirmed: unconfirmed}}
		west := testSite{orders: true, source: sourceTopic{Registrations: []sourceRegistration{{ClusterId: "east", MirrorName: "dr", Awaited: true}}}}
		p := plan{home: east.state("east", "west"), away: west.state("west", "east")}
		p.away.RegisteredPatterns = []messages.DescribeClusterMirrorsResponseRegisteredPattern{{ClusterId: "east", MirrorName: "dr", IncludePatterns: []string{".*"}}}
		if got := p.abandonedPatterns(true); len(got) != want {
			t.Errorf("the writer is still withdrawing them: %t; abandoned: %q", unconfirmed, got)
		}
		p.away.held = nil
		if got := p.abandonedPatterns(true); len(got) != want {
			t.Errorf("without a closed topic, the writer is still withdrawing them: %t; abandoned: %q", unconfirmed, got)
		}
		p.away.RegisteredPatterns[0].Released = true
		if got := p.abandonedPatterns(true); len(got) > 0 {
			t.Errorf("released again: %q", got)
		}
	}
}

func TestPairAsksAboutATopicThatTheStandbyCreatedDuringARelease(t *testing.T) {
	for _, c := range []struct {
		exclude        []string
		released, asks bool
	}{{nil, true, true}, {nil, false, false}, {[]string{"orders"}, true, false}} {
		east, west := testSite{mirror: &describedMirror{}}.state("east", "west"), testSite{orders: true}.state("west", "east")
		west.RegisteredPatterns = []messages.DescribeClusterMirrorsResponseRegisteredPattern{
			{ClusterId: "east", MirrorName: "old", IncludePatterns: []string{".*"}, ExcludePatterns: c.exclude, Released: c.released}}
		if got := west.releasedFrom(east)("orders"); got != c.asks {
			t.Errorf("%+v: the topic counts as the pair's: %t", c, got)
		}
	}
}

func TestOnlyAChosenWriterTakesTopicsFromARestoredSource(t *testing.T) {
	copied := ordersIn("SYNC", "")
	copied[0].DesiredMirrorType, copied[0].ErrorMessage = Sync, new("switchover refused: cluster west "+standing.RestoredSource)
	east := testSite{orders: true, mirror: &describedMirror{Topics: copied}}.state("east", "west")
	west := testSite{orders: true, source: sourceTopic{Registrations: []sourceRegistration{{ClusterId: "east", Registered: true}}}}.state("west", "east")
	east.client = Over(refusesSwitchover{}, nil)
	for writer, want := range map[string]bool{"east": true, "": false} {
		r := pairRun{Writer: writer}
		if took, _ := r.takeFromRestoredSource(t.Context(), plan{home: east, away: west}, []plannedTopic{planTopic("orders", east, west)}); took != want {
			t.Errorf("with the writer %q, east takes the topic: %t", writer, took)
		}
	}
}

func TestPairLiftsNoHoldThatAnotherMirrorMayNeed(t *testing.T) {
	heldFor := func(cluster string) testSite {
		return testSite{orders: true, source: sourceTopic{Registrations: []sourceRegistration{{ClusterId: cluster, MirrorName: "dr", ReleaseNumber: 1}}}}
	}
	for name, c := range map[string]struct {
		writer, standby testSite
		stale           bool
	}{
		"the writer's mirror is idle": {testSite{mirror: &describedMirror{}}, heldFor("east"), true},
		"it copies other topics":      {testSite{mirror: &describedMirror{Topics: ordersIn("SYNC", "")}}, heldFor("east"), false},
		"a third site has its name":   {testSite{mirror: &describedMirror{}}, heldFor("north"), false},
	} {
		if p := (plan{home: c.writer.state("east", "west"), away: c.standby.state("west", "east")}); p.mayHaveStaleHold() != c.stale {
			t.Errorf("%s: a hold counts as stale: %t", name, !c.stale)
		}
	}
}

func TestThirdSiteDoesNotReopenTopicsOfAPairWhoseWitnessIsTurnedOff(t *testing.T) {
	taken := sourceTopic{TopicName: "orders", Standing: standingSuperseded, SuccessorCluster: "west", SuccessorMirror: "dr"}
	p := plan{home: testSite{orders: true, source: taken}.state("east", "third"), away: testSite{}.state("third", "east")}
	p.home.RegisteredPatterns = []messages.DescribeClusterMirrorsResponseRegisteredPattern{{ClusterId: "west", MirrorName: "dr", Witnessed: true}}
	if err := p.reopen(t.Context(), []sourceTopic{taken}); err == nil || !strings.Contains(err.Error(), "run --pair --mirror dr at cluster east first") {
		t.Errorf("the answer is %v", err)
	}
}

func TestThirdSiteDoesNotReopenATopicThatItHasPassedOnToThePair(t *testing.T) {
	taken := sourceTopic{TopicName: "orders", Standing: standingSuperseded, SuccessorCluster: "third", SuccessorMirror: "third"}
	passedOn := sourceTopic{Standing: standingSuperseded, SuccessorCluster: "west"}
	p := plan{home: testSite{orders: true, source: taken}.state("east", "third"), away: testSite{orders: true, source: passedOn}.state("third", "east")}
	p.home.Failover = &messages.DescribeClusterMirrorsResponseFailover{MirrorName: "dr", Witness: true, PeerClusterId: "west"}
	if err := p.reopen(t.Context(), []sourceTopic{taken}); err == nil || !strings.Contains(err.Error(), "cluster west, the other site of its pair") {
		t.Errorf("the answer is %v", err)
	}
}

func TestWriterThatHasHandedOverToItsPeerIsRefusedBeforeAnyChange(t *testing.T) {
	r := pairRun{Witness: true}
	topic := plannedTopic{name: "orders", home: holding{Side: standing.Side{Holds: standing.HoldsHandedOver, Rival: true}, source: sourceTopic{SuccessorCluster: "west"}},
		away: holding{Side: standing.Side{Holds: standing.HoldsWritable, TookOver: true}}}
	acted, err := r.resolve(t.Context(), plan{&siteState{cluster: "east"}, &siteState{cluster: "west"}, []plannedTopic{topic}})
	if acted || err == nil || !strings.Contains(err.Error(), "with --writer west, and then run --switchover at cluster east") {
		t.Errorf("it has acted: %t; the answer is %v", acted, err)
	}
}

func TestChosenWriterReopensATopicOnlyOnceTheOtherSiteFollows(t *testing.T) { // V12
	r := pairRun{Witness: true}
	topic := plannedTopic{home: holding{Side: standing.Side{Holds: standing.HoldsHandedOver, Rival: true}}}
	for holds, want := range map[standing.Holding]bool{standing.HoldsWritable: false, standing.HoldsCopy: true} {
		if topic.away.Holds = holds; r.mayReopen(topic) != want {
			t.Errorf("with the holding %d at the other site, the topic reopens: %t", holds, !want)
		}
	}
}

package admin

import (
	"context"
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

func TestReverseMirrorInheritsSettings(t *testing.T) {
	forward := mirrorSettings{"bootstrap.servers": "east:9092", "sasl.mechanism": "PLAIN", "mirror.groups.exclude": "indexer",
		"lockstep.quotas.sync": "true", "replication.throttled.rate": "100", "fetch.max.bytes": "200"}
	current := mirrorSettings{"bootstrap.servers": "west:9092", "groups.exclude": "old", "mirror.topic.properties.exclude": "old", "acls.include": "*", "fetch.max.bytes": "300"}
	chosen := mirrorSettings{"lockstep.quotas.sync": "false"}
	want := mirrorSettings{"bootstrap.servers": "west:9092", "groups.include": ".*", "groups.exclude": "indexer", "acls.include": "",
		"lockstep.quotas.sync": "false", "replication.throttled.rate": "100", "fetch.max.bytes": "300"}
	next, _ := inherit(forward, current, chosen, true)
	if !maps.Equal(next, want) {
		t.Errorf("got %v, want %v", next, want)
	}
	delete(want, "replication.throttled.rate") // an operator lifts the throttle in step 2
	if next, changes := inherit(forward, want, chosen, false); !maps.Equal(next, want) || changes != nil {
		t.Errorf("a resumed failback changes %v", changes)
	}
}

func TestOnlyTopicsWithoutAWriterAreReopened(t *testing.T) {
	handedOver := sourceTopic{Standing: standingSuperseded, SuccessorCluster: "west", SuccessorMirror: "dr"}
	toNorth := handedOver
	toNorth.SuccessorCluster = "north"
	winning := ordersIn("SYNC", "")
	winning[0].SwitchingOver = true
	for name, c := range map[string]struct {
		source  sourceTopic
		forward []describedTopic
		want    bool
	}{
		"west deleted it":                  {source: handedOver, want: true},
		"west is a copy of it again":       {source: handedOver, forward: ordersIn("CATCHING_UP", ""), want: true},
		"west takes its writes":            {source: handedOver, forward: ordersIn(phaseStopped, "failover")},
		"west has yet to hear that it won": {source: handedOver, forward: winning},
		"north takes its writes":           {source: toNorth},
	} {
		east, west := testSite{orders: true, source: c.source}, testSite{orders: c.forward != nil, mirror: &describedMirror{Topics: c.forward}}
		state := failbackState{home: east.state("east", "west"), away: west.state("west", "east")}
		if got := len(Failback{Mirror: "dr"}.findReturning(state)) == 1; got != c.want {
			t.Errorf("%s: reopened: %t", name, got)
		}
	}
}

func TestFailbackNamesATopicWhoseSuccessorIsLeftOut(t *testing.T) {
	east := testSite{orders: true, source: sourceTopic{Standing: standingSuperseded, SuccessorCluster: "west", SuccessorMirror: "dr"}}
	for id, named := range map[[16]byte]bool{ordersID: false, {9}: true} {
		state := failbackState{home: east.state("east", "west"), away: testSite{orders: true}.state("west", "east"), skipped: map[string]string{}}
		state.away.ids["orders"] = id
		state.away.relateTo("east")
		if state.noteReplaced(planTopic("orders", state.home, state.away)); (state.skipped["orders"] != "") != named {
			t.Errorf("with the id %v at west, the failback says %q", id, state.skipped["orders"])
		}
	}
}

func TestTopicsThatDoNotComeBackAreListedOnce(t *testing.T) {
	state := failbackState{home: testSite{}.state("east", "west"), away: testSite{}.state("west", "east"),
		skipped: map[string]string{"skipped": "it was not selected"}, sourceOnly: []string{"deleted"}, unmatched: []string{"created"}}
	var names []string
	r := failbackRun{listed: map[Difference]bool{},
		Notify: func(n FailbackNotice) {
			for _, d := range n.Differences {
				names = append(names, d.Name)
			}
		}}
	for range 2 {
		r.notify(FailbackNotice{Differences: state.topicDifferences()})
	}
	if want := []string{"skipped", "deleted", "created"}; !slices.Equal(names, want) {
		t.Errorf("listed %q, want %q", names, want)
	}
}

// deletesEverything confirms every deletion that it is asked about.
type deletesEverything struct{}

func (deletesEverything) Request(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
	return &messages.DescribeClusterMirrorsResponse{ConfirmedDeletions: request.(*messages.DescribeClusterMirrorsRequest).DeletionLookups}, nil
}

func TestFailbackDoesNotCopyBackWhatTheSourceDeletedAsTheWriter(t *testing.T) { // C17
	for _, gated := range []bool{false, true} {
		west := testSite{orders: true, source: sourceTopic{Registrations: []sourceRegistration{{ClusterId: "east", Registered: gated}}}}
		state := failbackState{home: testSite{}.state("east", "west"), away: west.state("west", "east"), skipped: map[string]string{}}
		state.topics = []plannedTopic{planTopic("orders", state.home, state.away)}
		err := Failback{Source: Over(deletesEverything{}, nil)}.dropDeletedAtSource(t.Context(), &state)
		if dropped := len(state.topics) == 0 && slices.Equal(state.deletedAtSource, []string{"orders"}); err != nil || dropped != gated {
			t.Errorf("west waits for east: %t; the topic is dropped: %t, error %v", gated, dropped, err)
		}
	}
}

// refusesSwitchover has a topic that the command does not know of.
type refusesSwitchover struct{}

func (refusesSwitchover) Request(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
	if request.Key() == int16(kmsg.ApiVersions) {
		return &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: messages.KeySupersedeMirrorTopics}}}, nil
	}
	return &messages.StopMirrorTopicsResponse{ErrorCode: int16(perr.InvalidClusterMirrorState), ErrorMessage: new("the command leaves out a topic")}, nil
}

func TestSwitchoverThatIsRefusedAsAWholeIsPlannedAgain(t *testing.T) {
	east, west := testSite{orders: true, mirror: &describedMirror{Topics: ordersIn("SYNC", "")}}, testSite{orders: true}
	p := plan{home: east.state("east", "west"), away: west.state("west", "east")}
	p.home.client = Over(refusesSwitchover{}, nil)
	var m mover
	for attempt := range maxSwitchRefusals + 1 {
		err := m.switchOver(t.Context(), p, []plannedTopic{planTopic("orders", p.home, p.away)})
		if err == nil || permanent(err) != (attempt == maxSwitchRefusals) {
			t.Fatalf("attempt %d: %v, permanent: %t", attempt, err, permanent(err))
		}
	}
}

func TestFailbackOfAPairWithAWitnessMovesTheWritersOwnTopicsToo(t *testing.T) {
	west := testSite{orders: true, source: sourceTopic{Registrations: []sourceRegistration{{ClusterId: "east", MirrorName: "dr"}}}}
	for _, witness := range []bool{true, false} {
		state := failbackState{home: testSite{}.state("east", "west"), away: west.state("west", "east"), skipped: map[string]string{}}
		state.home.name = "dr-failback"
		state.away.Failover = &messages.DescribeClusterMirrorsResponseFailover{MirrorName: "dr", Witness: witness}
		Failback{Mirror: "dr"}.judge(&state, planTopic("orders", state.home, state.away), false)
		if moves := len(state.topics) == 1; moves != witness {
			t.Errorf("with a witness: %t; the topic moves: %t (%s)", witness, moves, state.skipped["orders"])
		}
	}
}

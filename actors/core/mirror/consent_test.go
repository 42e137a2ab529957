package mirror

import (
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
)

func TestConsentNeedsAListThatWasShown(t *testing.T) {
	s := newState("back")
	apply(s, MirrorCreated{Mirror: "back", Source: "west"})
	// unlisted compares a log that ends at leo, of which west has nothing.
	unlisted := func(h History, leo core.Offset) bool {
		h.Cluster, h.Logs = "east", []partition.View{{IsLeader: true, LEO: leo, HW: leo}}
		out := decide(s, core.Now{}, ListTails{Topics: []StartTopic{{Source: SourceTopic{ID: core.TopicID{1}}, History: &h}}})
		for _, ev := range out.Events {
			apply(s, ev)
		}
		restored, err := restore("back", s.snapshot())
		if err != nil {
			t.Fatal(err)
		}
		s = restored
		return out.Late[0].(TopicsAnswered).Topics[0].Unlisted
	}
	accept := func(command int64) History { return History{AcceptSource: true, Shown: true, Command: command} }

	unlisted(History{}, 5) // an automatic rejoin, whose answer nobody reads
	if unlisted(accept(1), 10) {
		t.Error("consent without a list was refused")
	}
	unlisted(History{Shown: true, Command: 2}, 10)
	if unlisted(History{}, 20); !unlisted(accept(3), 20) {
		t.Error("consent covered records that were not listed")
	}
	if !unlisted(accept(3), 20) {
		t.Error("a repeated request consented to the list in its own lost answer")
	}
	if unlisted(accept(4), 20) {
		t.Error("consent to the last list was refused")
	}
}

func TestRepeatedConsentDoesNotCoverAnotherTopic(t *testing.T) {
	for elapsed, asks := range map[time.Duration]bool{time.Minute: true, repeatWindow: false} {
		s := newState("back")
		s.exists, s.source = true, "west"
		unlisted := func(topic byte, now core.Now, h History) bool {
			h.Cluster, h.Shown, h.Logs = "east", true, []partition.View{{IsLeader: true, LEO: 10, HW: 10}}
			out := decide(s, now, ListTails{Topics: []StartTopic{{Source: SourceTopic{ID: core.TopicID{topic}}, History: &h}}})
			for _, ev := range out.Events {
				apply(s, ev)
			}
			return out.Late[0].(TopicsAnswered).Topics[0].Unlisted
		}
		unlisted(1, core.Now{Wall: 1}, History{Command: 1})
		apply(s, TopicAdded{Topic: core.TopicID{1}, Name: "accepted"})
		var err error
		if s, err = restore("back", s.snapshot()); err != nil {
			t.Fatal(err)
		}
		later := core.Now{Wall: 1 + elapsed.Milliseconds()}
		if got := unlisted(2, later, History{AcceptSource: true, Command: 2}); got != asks {
			t.Errorf("%s after the list of another topic: asked %t, want %t", elapsed, got, asks)
		}
		if unlisted(2, later, History{AcceptSource: true, Command: 3}) {
			t.Errorf("%s: the next consent was refused", elapsed)
		}
	}
}

func TestShorterListReplacesTheOldOneWhenAnotherHasGrown(t *testing.T) {
	s := newState("back")
	s.exists, s.source = true, "west"
	// list compares two logs, of which west has nothing. The first begins at start, and the second ends at leo.
	list := func(h History, start, leo core.Offset) []TopicResult {
		var topics []StartTopic
		for i, log := range []partition.View{{IsLeader: true, LogStart: start, LEO: 10}, {IsLeader: true, LEO: leo}} {
			own := h
			own.Cluster, own.Shown, own.Logs = "east", true, []partition.View{log}
			topics = append(topics, StartTopic{Source: SourceTopic{ID: core.TopicID{byte(i + 1)}}, History: &own})
		}
		out := decide(s, core.Now{}, ListTails{Topics: topics})
		for _, ev := range out.Events {
			apply(s, ev)
		}
		return out.Late[0].(TopicsAnswered).Topics
	}
	list(History{Command: 1}, 0, 10)
	list(History{AcceptSource: true, Command: 2}, 5, 20)
	if got := list(History{AcceptSource: true, Command: 3}, 0, 20); !got[0].Unlisted || got[1].Unlisted {
		t.Errorf("got %+v", got)
	}
}

func TestConsentEndsWhenTheLogsPartEarlierThanWasListed(t *testing.T) {
	s := newState("back")
	s.exists, s.source = true, "west"
	unlisted := func(h History, shared core.Offset) bool {
		h.Cluster, h.Shown, h.Logs, h.SharedEnds = "east", true, []partition.View{{IsLeader: true, LEO: 102}}, map[int32]core.Offset{0: shared}
		out := decide(s, core.Now{}, ListTails{Topics: []StartTopic{{Source: SourceTopic{ID: core.TopicID{1}}, History: &h}}})
		for _, ev := range out.Events {
			apply(s, ev)
		}
		return out.Late[0].(TopicsAnswered).Topics[0].Unlisted
	}
	unlisted(History{Command: 1}, 99)
	if unlisted(History{AcceptSource: true, Command: 2}, 99) || !unlisted(History{AcceptSource: true, Command: 3}, 2) {
		t.Errorf("after a list from offset 99, the mirror remembers %+v", s.listings)
	}
}

func TestListForASourceThatCopiesThisSiteBeginsWhereItsCopyEnds(t *testing.T) { // C14
	h := History{Cluster: "east", SourceFollows: "east", SharedEnds: map[int32]core.Offset{0: 3},
		Logs:  []partition.View{{IsLeader: true, Epoch: 1, LEO: 9, HW: 9, Epochs: []partition.EpochStart{{Epoch: 1}}}},
		Local: Takeover{From: "west", Verb: VerbFailover, Era: 2, Ends: []MirroredEnd{{Epoch: 1, Offset: 9}}}}
	if got, want := h.Tails("west"), (Tail{From: 3, To: 9, Contested: true}); len(got) != 1 || got[0] != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

package mirror

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

func TestALargeFailoverRunsInWindows(t *testing.T) {
	d, m := newSite(t), BatchingMachine()
	d.do(CreateMirror{Mirror: "m", SourceCluster: "src", Config: map[string]string{"bootstrap.servers": "x:1"}})
	for i := byte(1); i <= 7; i++ {
		d.do(StartTopics{Topics: []StartTopic{{Source: SourceTopic{ID: core.TopicID{i}, Name: fmt.Sprint("t", i), Partitions: stopWindow / 2}, Fresh: data1}}})
		d.do(LocalTopicAnswered{Topic: core.TopicID{i}})
	}
	newest := map[byte]RunStep{}
	run := func(cmd Command) (topics []byte) {
		out := m.Decide(d.s, d.now, cmd)
		for _, ev := range out.Events {
			m.Apply(d.s, ev)
		}
		for _, step := range all[RunStep](out.Late) {
			topics, newest[step.Topic[0]] = append(topics, step.Topic[0]), step
		}
		return topics
	}
	expect := func(when string, got []byte, want ...byte) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Fatalf("%s: steps run for topics %v, want %v", when, got, want)
		}
	}
	expect("at the start", run(StopTopics{Topics: []core.TopicID{{3}, {4}, {5}, {6}, {7}}, Verb: VerbFailover}), 3, 4)
	d.pass(driveNs)
	expect("a later failover", run(StopTopics{Topics: []core.TopicID{{2}}, Verb: VerbFailover}))
	expect("a fetcher's request", run(RequestEpoch{ID: core.PartitionID{Topic: core.TopicID{1}}}), 1)
	expect("retries", run(Tick{}), 3, 4)
	d.s.topics[core.TopicID{6}].Partitions[0].Text = "diverged"
	for i, full := range map[byte]bool{3: true, 5: false, 6: true} {
		if got := d.s.describeBriefly(d.s.topics[core.TopicID{i}], d.now); (got.Partitions != nil) != full {
			t.Errorf("topic %d is described with %d partitions", i, len(got.Partitions))
		}
	}
	want := m.Decide(d.s, d.now, Describe{}).Late[0].(Described)
	for i := range want.Mirror.Topics {
		want.Mirror.Topics[i].Partitions = nil
	}
	if got := m.Decide(d.s, d.now, Describe{OmitPartitions: true}).Late[0]; !reflect.DeepEqual(got, want) {
		t.Errorf("without partitions the mirror is described as %+v, want %+v", got, want)
	}
	var next []byte
	for r := rand.New(rand.NewPCG(1, 1)); d.s.topics[core.TopicID{3}].step() != StepReset; {
		answer, _ := answerStep(r, newest[3])
		next = run(answer)
	}
	expect("when a topic begins its last step", next, 3, 5)
	for r := rand.New(rand.NewPCG(1, 1)); d.s.topics[core.TopicID{3}].phase() != Stopped; {
		answer, _ := answerStep(r, newest[3])
		run(answer)
	}
	d.pass(stopPatienceNs)
	expect("when the window is stuck", run(Tick{}), 4, 5, 6, 7)
	d.pass(stopPatienceNs)
	expect("at last", run(Tick{}), 4, 5, 6, 7, 2)
}

func TestAFailoverPublishesOnceAndSendsItsNoticesBeforeAnyStep(t *testing.T) {
	d, topics := newSite(t), []core.TopicID{{1}, {2}, {3}}
	d.do(CreateMirror{Mirror: "m", SourceCluster: "src", Config: map[string]string{"bootstrap.servers": "x:1"}})
	for _, id := range topics {
		d.do(StartTopics{Topics: []StartTopic{{Source: SourceTopic{ID: id, Name: fmt.Sprint("t", id[0]), Partitions: 1}, Fresh: data1}}})
		d.do(LocalTopicAnswered{Topic: id})
		d.s.topics[id].Standing = true
	}
	effects := BatchingMachine().Decide(d.s, d.now, StopTopics{Topics: topics, Verb: VerbFailover}).Late
	beforeSteps := effects[:slices.IndexFunc(effects, func(e Effect) bool { _, is := e.(RunStep); return is })]
	if published, notices := all[Publish](effects), all[SendSupersede](beforeSteps); len(published) != 1 || len(notices) != len(topics) {
		t.Errorf("%d publications and %d notices before the first step, want 1 and %d", len(published), len(notices), len(topics))
	}
}

func TestPublicationsMergeOnlyPastOtherTopics(t *testing.T) {
	publish := func(topics ...byte) (p Publish) {
		for _, topic := range topics {
			p.Facts = append(p.Facts, image.MirrorTopicChanged{ID: core.TopicID{topic}})
		}
		return p
	}
	fetch := func(topic byte) FetchTopic { return FetchTopic{Topic: core.TopicID{topic}} }
	for name, c := range map[string]struct{ effects, want []Effect }{
		"other topics":    {[]Effect{publish(1), fetch(1), publish(2), fetch(2), publish(3)}, []Effect{publish(1, 2, 3), fetch(1), fetch(2)}},
		"a repeat":        {[]Effect{publish(1), publish(2), publish(1), publish(3)}, []Effect{publish(1, 2, 3), publish(1)}},
		"two of each":     {[]Effect{publish(1), fetch(1), publish(1), publish(2), fetch(2), publish(2)}, []Effect{publish(1, 2), fetch(1), fetch(2), publish(1, 2)}},
		"a creation":      {[]Effect{publish(1), publish(1), CreateLocalTopic{}}, []Effect{publish(1), publish(1), CreateLocalTopic{}}},
		"its own effect":  {[]Effect{publish(1), fetch(2), publish(2)}, []Effect{publish(1), fetch(2), publish(2)}},
		"a reply between": {[]Effect{publish(1), Answered{}, publish(2)}, []Effect{publish(1), Answered{}, publish(2)}},
	} {
		if got := MergePublications(c.effects); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

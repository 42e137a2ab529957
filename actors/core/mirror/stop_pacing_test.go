package mirror

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"lockstep/actors/core"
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

package mirror

import (
	"fmt"
	"testing"

	"lockstep/actors/core"
	"lockstep/testkit/laws"
)

func TestALargeMirrorStartsInWindows(t *testing.T) {
	d, m := newSite(t), BatchingMachine()
	d.do(CreateMirror{Mirror: "m", SourceCluster: "src", Config: map[string]string{"bootstrap.servers": "x:1"}})
	run := func(cmd Command) []Effect { return laws.Do(m, d.s, d.now, cmd).Late }
	expect := func(when string, cmd Command, want int) {
		created := all[CreateLocalTopic](run(cmd))
		if len(created) != want {
			t.Fatalf("%s: %d topics are created, want %d", when, len(created), want)
		}
		for _, e := range created {
			run(LocalTopicAnswered{Topic: e.Topic.ID})
		}
		d.pass(driveNs)
	}
	var start StartTopics
	for i := range byte(6) {
		start.Topics = append(start.Topics, StartTopic{Source: SourceTopic{ID: core.TopicID{i + 1}, Name: fmt.Sprint("t", i), Partitions: startWindow / 2}, Fresh: data1})
	}
	expect("at the start", start, 2)
	expect("while the window is full", Tick{}, 0)
	for p := range int32(startWindow / 2) {
		run(ReportProgress{ID: id(p), Session: d.topic().Session})
	}
	expect("once a topic is being fetched", Tick{}, 1)
	d.pass(startPatienceNs + 1)
	expect("when the others are stuck", Tick{}, 2)
}

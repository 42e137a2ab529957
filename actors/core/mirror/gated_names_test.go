package mirror

import (
	"fmt"
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/testkit/laws"
)

func TestASwitchoverTakesItsTopicsOffALongListOfNamesAtTheNextTick(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		d, m := switching(t), BatchingMachine()
		var others StartTopics
		for i := range byte(promptNames) {
			others.Topics = append(others.Topics, StartTopic{Source: SourceTopic{ID: core.TopicID{0xee, i}, Name: fmt.Sprint("t", i), Partitions: 1}, Type: TypeSync, Fresh: data1})
		}
		d.do(others)
		listed := func() bool { return slices.Contains(d.s.patterns.Names, d.topic().Name) }
		out := m.Decide(d.s, d.now, SupersedeAnswered{Topic: topicA, Generation: d.topic().Generation, Outcome: Superseded, Era: 1, Ends: []End{{LEO: 10}, {Partition: 1, LEO: 10}}})
		d.journal = append(d.journal, laws.Apply(t, m, d.s, out.Events)...)
		if d.phase(Stopping); !listed() || len(all[WatchSource](out.Late)) > 0 {
			t.Fatal("the list was rewritten for one topic")
		}
		var effects []Effect
		if restarts {
			effects = d.restart()
		} else {
			effects = laws.Do(m, d.s, d.now, Command(Tick{})).Late
		}
		if rules := last[WatchSource](t, effects).Rules; listed() || len(rules) != promptNames || d.s.namesDue {
			t.Errorf("restart %t: the source gets %d names, and the topic is listed: %t", restarts, len(rules), listed())
		}
	}
}

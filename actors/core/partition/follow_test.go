package partition

import (
	"testing"

	"lockstep/actors/core"
)

// Elections and DeleteRecords read a follower's view, and on an idle partition no later batch would publish it.
func TestFollowerPublishesItsJumpToTheLeadersLogStart(t *testing.T) {
	m := Machine()
	s := m.Init("partition/" + core.PartitionID{}.String() + "/broker-1")
	var view View
	for _, cmd := range []Command{
		Follow{Epoch: 3, Leader: 2},
		Aligned{From: 2, Epoch: 3, LastEpoch: core.NoEpoch, Tail: 67, HW: 67, LogStart: 67, Adopted: core.NoEpoch, Under: core.NoEpoch},
	} {
		out := m.Decide(s, core.Now{Mono: 1}, cmd)
		for _, ev := range out.Events {
			m.Apply(s, ev)
		}
		for _, f := range out.Late {
			if published, ok := f.(PublishView); ok {
				view = published.View
			}
		}
	}
	if view.LogStart != 67 || view.LEO != 67 {
		t.Errorf("the view covers %d to %d, want 67 to 67", view.LogStart, view.LEO)
	}
}

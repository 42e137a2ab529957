package partition

import (
	"testing"

	"lockstep/actors/core"
)

// Elections and DeleteRecords read a follower's view, and on an idle partition no later batch would publish it.
func TestFollowerPublishesItsJumpToTheLeadersLogStart(t *testing.T) {
	b := newBench(t).do(Follow{Epoch: 3, Leader: 2})
	b.do(Aligned{From: 2, Epoch: 3, LastEpoch: core.NoEpoch, Tail: 67, HW: 67, LogStart: 67, Adopted: core.NoEpoch, Under: core.NoEpoch})
	published, _ := effect[PublishView](b)
	if view := published.View; view.LogStart != 67 || view.LEO != 67 {
		t.Errorf("the view covers %d to %d, want 67 to 67", view.LogStart, view.LEO)
	}
}

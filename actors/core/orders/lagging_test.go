package orders

import (
	"testing"

	"lockstep/actors/core/partition"
)

func TestFollowerReadsOnlyTheLogOfItsTerm(t *testing.T) { // R4
	read := partition.ReadLeaderLog{Epoch: 10, Term: 2}
	for name, c := range map[string]struct {
		view          partition.View
		waits, serves bool
	}{
		"the truncation is not durable yet": {view: partition.View{Term: 1, LEO: 6}, waits: true},
		"the same term":                     {view: partition.View{Term: 2, LEO: 4}, serves: true},
		"the leader has truncated again":    {view: partition.View{Term: 3, LEO: 4}},
	} {
		c.view.IsLeader, c.view.Epoch = true, read.Epoch
		if waits, serves := Ahead(read, c.view), Serves(read, c.view); waits != c.waits || serves != c.serves {
			t.Errorf("%s: waits is %t, and serves is %t", name, waits, serves)
		}
	}
}

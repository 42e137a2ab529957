package controller

import (
	"slices"
	"testing"

	"lockstep/actors/core"
)

func TestEvictFull(t *testing.T) {
	type ids = []core.ReplicaID
	for name, c := range map[string]struct {
		full, isr ids
		leader    core.ReplicaID
	}{
		"a follower leaves":                  {ids{2}, ids{1, 3}, 1},
		"a leader yields to the longest log": {ids{1}, ids{2, 3}, 3},
		"the ISR stays at its minimum":       {ids{1, 2}, ids{1, 2, 3}, 1},
		"all volumes are full":               {ids{1, 2, 3}, ids{1, 2, 3}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			w := cluster(t, nil)
			before := w.p()
			w.do(EvictFull{Brokers: c.full, Logs: []ReplicaLog{log(1, 0, 9, false), log(2, 0, 7, false), log(3, 0, 8, false)}})
			w.replay()
			if p := w.p(); p.Leader != c.leader || !slices.Equal(p.ISR, c.isr) || p.LastUnclean != before.LastUnclean {
				t.Error(w.state())
			}
		})
	}
}

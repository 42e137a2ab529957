package partition

import (
	"testing"

	"lockstep/actors/core"
)

func TestLeaderAsksAboutEarlierTransactionsUntilTheyEnd(t *testing.T) { // X25
	b := leader(t).begunNamed(1, 0).commit().restarted().do(Lead{Epoch: 6, Replicas: []core.ReplicaID{1}})
	askAfter := func(wait int64) (AbortOrphans, bool) {
		b.now.Mono += wait
		return effect[AbortOrphans](b.do(Tick{}))
	}
	for _, interval := range []int64{firstOrphanInterval, 2 * firstOrphanInterval} {
		if ask, early := askAfter(interval - 1); early {
			t.Fatalf("asked too early for %+v", ask)
		}
		if ask, _ := askAfter(1); len(ask.Open) != 1 || ask.Open[0].ProducerID != 9 || ask.End != b.s.leo {
			t.Fatalf("asked for %+v", ask)
		}
	}
	b.do(WriteMarker{Epoch: 6, ProducerID: 9, UnlessWrittenFrom: b.s.leo})
	if ask, again := askAfter(maxOrphanInterval); again || b.s.orphanCheck.Due != 0 {
		t.Errorf("after the marker it asked for %+v, and has the check %+v", ask, b.s.orphanCheck)
	}
}

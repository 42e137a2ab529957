package witness

import (
	"testing"
	"time"

	"lockstep/actors/core/orders"
)

func TestEmptySiteWithoutAnEntryYieldsToALoneWriter(t *testing.T) { // V44
	for _, peerWrites := range []bool{true, false} {
		l := newLoop(New(Options{Site: &site{pair: &pair{}, id: "east", peer: "west"}}).newTerm(t.Context()))
		l.noteWriter("west", orders.WitnessEntry{Source: orders.WitnessClaim{Writes: peerWrites}}, false)
		var b observation
		b.mirror.Exists, b.mirror.Empty, b.mirror.Alone = true, true, true
		if l.noteUnseenFollowing(b, errOldEntry); l.followsUnseen != peerWrites {
			t.Errorf("west writes alone: %t; east yields: %t", peerWrites, l.followsUnseen)
		}
	}
}

func TestRecreatedTopicGetsTheWholeTimeout(t *testing.T) { // V44
	for sinceRead, counts := range map[time.Duration]bool{time.Second: true, time.Hour: false} {
		s := slowStandby{site: &site{pair: &pair{}}, served: time.Now().Add(-sinceRead)}
		w := gateWatch{term: New(Options{Site: s, Metadata: s}).newTerm(t.Context()), awaitedSince: s.Now().Mono - int64(time.Minute)}
		now := s.Now().Mono
		if got := w.trackNewTopics(gateScan{}, now, timeout); got != 0 {
			t.Errorf("nothing waits for the standby, and the wait counts from %d", got)
		}
		if got := w.trackNewTopics(gateScan{gated: true, lacksGates: true}, now, timeout); (got == w.awaitedSince+int64(timeout)) != counts {
			t.Errorf("%s after the standby's last read, the wait counts from %d", sinceRead, got)
		}
		for _, later := range []int64{now + 1, now + 2} {
			if got := w.trackNewTopics(gateScan{gated: true}, later, timeout); got != now+1 {
				t.Errorf("the topic was registered at %d, and the wait counts from %d", now+1, got)
			}
		}
	}
}

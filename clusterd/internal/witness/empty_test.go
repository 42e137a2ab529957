package witness

import (
	"testing"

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

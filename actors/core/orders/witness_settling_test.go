package orders

import "testing"

func TestSourceIsAloneUntilItsStandbyHasReadTheFeed(t *testing.T) { // V41
	for peer, alone := range map[string]bool{"id": true, "": false} { // a standby of release 0.3 has no id, and never confirms
		var s WitnessSettling
		next := WitnessEntry{Peer: peer}
		if s.Settle(WitnessEntry{Source: WitnessClaim{Alone: true}}, &next, SettlingFacts{HasSyncPattern: true}); next.Source.Alone != alone {
			t.Errorf("with peer %q the claim is %+v", peer, next.Source)
		}
	}
}

func TestSourceThatFindsItsEntryAsAStandbyIsAloneUntilConfirmed(t *testing.T) { // V41
	var s WitnessSettling
	standby := WitnessEntry{Run: "earlier", Destination: WitnessClaim{Patterns: "app"}}
	next := WitnessEntry{Peer: "id"}
	if s.Settle(standby, &next, SettlingFacts{HasSyncPattern: true}); !next.Source.Alone || !next.Source.Settling {
		t.Errorf("the claim is %+v", next.Source)
	}
}

func TestNextRunOfASourceStillAwaitsTheConfirmation(t *testing.T) { // V41
	// In neither case does the entry say that the source is alone.
	for name, beats := range map[string][]SettlingFacts{
		"the other site does not follow yet": {{}},
		"the standby has no id yet":          {{}, {HasSyncPattern: true}},
	} {
		var own WitnessEntry
		beat := func(s *WitnessSettling, peer string, f SettlingFacts) WitnessClaim {
			next := WitnessEntry{Run: "run", Peer: peer, Destination: WitnessClaim{Alone: true}}
			s.Settle(own, &next, f)
			own = next
			return next.Source
		}
		var first, second, third WitnessSettling
		for _, f := range beats {
			beat(&first, "", f)
		}
		if claim := beat(&second, "id", SettlingFacts{HasSyncPattern: true}); !claim.Alone || !claim.Settling {
			t.Errorf("%s: after a restart the claim is %+v", name, claim)
		}
		beat(&second, "id", SettlingFacts{HasSyncPattern: true, Answered: true, Confirmed: true})
		if claim := beat(&third, "id", SettlingFacts{HasSyncPattern: true}); !claim.IsSettled() || claim.Unconfirmed {
			t.Errorf("%s: after the confirmation and another restart the claim is %+v", name, claim)
		}
	}
}

package routing

import (
	"testing"

	"lockstep/actors/core/image"
)

func TestPortOfASiteWithAWitnessOpensOnlyInContact(t *testing.T) {
	board, img := Board{Delays: func(img *image.Image) bool { return !img.Contact.RulesOutTakeover() }}, image.Empty()
	for contact, want := range map[image.Contact]action{image.ContactUnknown: keepPort, image.Isolated: keepPort, image.InContact: openPort} {
		img.Contact = contact
		if got := board.overrule(verdict{action: openPort}, img); got.action != want {
			t.Errorf("with the contact %d: %+v", contact, got)
		}
	}
}

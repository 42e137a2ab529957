package orders

import (
	"testing"

	"lockstep/actors/core/image"
)

func TestOrphansAreAbortedOnlyIfNoStandbyCanHaveTakenOver(t *testing.T) { // X25
	for name, c := range map[string]struct {
		standby image.MirrorPatterns
		contact image.Contact
		want    bool
	}{
		"no witness":   {image.MirrorPatterns{}, image.Isolated, true},
		"in contact":   {image.MirrorPatterns{Witnessed: true}, image.InContact, true},
		"released":     {image.MirrorPatterns{Witnessed: true, Released: true}, image.ContactUnknown, true},
		"just started": {image.MirrorPatterns{Witnessed: true}, image.ContactUnknown, false},
		"isolated":     {image.MirrorPatterns{Witnessed: true}, image.Isolated, false},
	} {
		if got := MayAbortOrphans(&image.Image{Patterns: []image.MirrorPatterns{c.standby}, Contact: c.contact}); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

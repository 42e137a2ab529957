package controlapi

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

func TestRestoredSitePassesNoDeletionOn(t *testing.T) { // V21
	orders, img := core.TopicID{1}, image.Empty()
	img.Topics[orders], img.Mirrors[orders] = &image.Topic{Name: core.OldCopyName("orders", orders)}, image.MirrorTopic{Deleted: true}
	for _, restored := range []bool{true, false} {
		if got := passesDeletionOn(img, orders, restored); got == restored {
			t.Errorf("restored: %t; the deletion is confirmed: %t", restored, got)
		}
	}
}

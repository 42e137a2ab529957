package controlapi

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
)

func TestSiteThatTookOverIsTheWriterWithoutItsMirror(t *testing.T) {
	orders := core.TopicID{1}
	for era, want := range []controller.SiteRole{controller.SiteAlone, controller.SiteWriter} {
		img := &image.Image{
			Topics: map[core.TopicID]*image.Topic{orders: {Name: "orders"}},
			Sync:   map[core.TopicID]image.Registrations{orders: {Era: core.Era(era)}},
		}
		if got := roleIn(img, false); got != want {
			t.Errorf("in era %d the role is %d, want %d", era, got, want)
		}
	}
}

package orders

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/pattern"
)

func TestSiteIsTheStandbyOnceAllTopicsThatMayBeHeldAreCopies(t *testing.T) {
	key, first, second := core.MirrorKey{Cluster: "west", Mirror: "dr"}, core.TopicID{1}, core.TopicID{2}
	everything := pattern.Selection{Rules: []pattern.Rule{{Pattern: ".*", Action: pattern.Sync}}}.Compile()
	released := image.Registrations{Released: []core.MirrorKey{key}}
	for name, hold := range map[string]func(*image.Image){
		"released topics": func(img *image.Image) { img.Sync[first], img.Sync[second] = released, released },
		"released patterns": func(img *image.Image) {
			img.Patterns = []image.MirrorPatterns{{Key: key, Selector: everything, Released: true}}
		},
		"ended patterns": func(img *image.Image) {
			img.Patterns = []image.MirrorPatterns{{Key: key, Exempt: map[core.TopicID]bool{first: true, second: true}}}
		},
	} {
		img := image.Empty()
		img.Topics[first], img.Topics[second] = &image.Topic{Name: "first"}, &image.Topic{Name: "second"}
		hold(img)
		for _, id := range []core.TopicID{first, second} {
			if HasBecomeStandby(img, key.Mirror) {
				t.Errorf("%s: the site is the standby while %s is writable", name, img.Topics[id].Name)
			}
			img.Mirrors[id] = image.MirrorTopic{State: image.MirrorMirroring}
		}
		if !HasBecomeStandby(img, key.Mirror) || HasBecomeStandby(img, "other") {
			t.Errorf("%s: with only copies, the site is not the standby, or is that of another mirror", name)
		}
	}
}

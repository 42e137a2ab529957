package controller

import (
	"reflect"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

func TestPublicationsOfTopicsMergeOnlyPastReplies(t *testing.T) {
	changed := func(topics ...byte) (p Publish) {
		for _, topic := range topics {
			p.Facts = append(p.Facts, image.TopicChanged{Topic: image.Topic{ID: core.TopicID{topic}}})
		}
		return p
	}
	gone := Publish{Facts: []image.Fact{image.TopicGone{ID: core.TopicID{2}}}}
	for name, c := range map[string]struct{ effects, want []Effect }{
		"replies":    {[]Effect{changed(1), Done{Ref: 1}, changed(2), Done{Ref: 2}}, []Effect{changed(1, 2), Done{Ref: 1}, Done{Ref: 2}}},
		"a repeat":   {[]Effect{changed(1), changed(2), changed(1), changed(3)}, []Effect{changed(1, 2), changed(1, 3)}},
		"a deletion": {[]Effect{changed(1), gone, changed(2)}, []Effect{changed(1), gone, changed(2)}},
	} {
		if got := MergePublications(c.effects); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

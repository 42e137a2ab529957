package control

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
)

func TestClaimsAreMergedOnlyIfEveryNodeCanReadThat(t *testing.T) {
	for level, want := range map[int32]int{image.FeatureLevel2: 2, image.FeatureLevel3: 1} {
		claims := []mirror.Event{mirror.ClaimConfirmed{Topic: core.TopicID{1}}, mirror.ClaimConfirmed{Topic: core.TopicID{2}}}
		if got := mergeClaims(&image.Image{FeatureLevel: level}, claims); len(got) != want {
			t.Errorf("feature level %d: got %+v, want %d events", level, got, want)
		}
	}
}

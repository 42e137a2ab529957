package orders

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

func TestLoneDestinationLeaderObeysARaisedMinISR(t *testing.T) {
	for _, c := range []struct{ term, minISR, want int32 }{{0, 2, 1}, {1, 1, 1}, {1, 2, 2}, {1, 3, 2}} {
		img := image.ApplyAll(image.Empty(), []image.Fact{
			image.ClusterNamed{Term: c.term},
			image.MirrorTopicChanged{Topic: image.MirrorTopic{State: image.MirrorMirroring, PinnedISR: 1}},
		})
		if got := Applied(img, core.PartitionID{}, image.Partition{MinISR: c.minISR}).MirrorOf.PinnedISR; got != c.want {
			t.Errorf("%+v: a floor needs %d replicas", c, got)
		}
	}
}

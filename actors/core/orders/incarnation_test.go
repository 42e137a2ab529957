package orders

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

func TestIncarnationFollowsTheLeadersBoot(t *testing.T) {
	incarnation := func(term int32, leaderBoot, followerBoot byte) core.Incarnation {
		img := image.Empty()
		img.Term, img.Incarnation = term, core.Incarnation{9}
		img.Nodes = map[core.ReplicaID]image.Node{1: {Boot: core.Incarnation{leaderBoot}}, 2: {Boot: core.Incarnation{followerBoot}}}
		return Applied(img, core.PartitionID{}, image.Partition{Leader: 1, LeaderEpoch: 4, Replicas: []core.ReplicaID{1, 2}}).Incarnation
	}
	if incarnation(1, 1, 2) == incarnation(1, 3, 2) {
		t.Error("a restored leader accepts the floors of its earlier run in the same epoch")
	}
	if incarnation(1, 1, 2) != incarnation(2, 1, 3) {
		t.Error("a new controller or a restarted follower invalidates the leader's floors")
	}
}

package control

import (
	"reflect"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/protocol/perr"
)

func TestBatchedEpochRaisesKeepFactsInOrderAndAheadOfReplies(t *testing.T) {
	publish := func(partitions ...int32) (p controller.Publish) {
		for _, i := range partitions {
			p.Facts = append(p.Facts, image.PartitionChanged{ID: core.PartitionID{Index: i}})
		}
		return p
	}
	raised := func(ref core.RequestID) controller.Effect { return controller.EpochRaised{Ref: ref} }
	refused := controller.EpochRaised{Code: perr.UnknownTopicOrPartition}
	got := batchEpochRaises([]controller.Effect{publish(1), raised(1), publish(2), raised(2), publish(3), refused, publish(4), raised(4)})
	want := []controller.Effect{publish(1, 2), raised(1), raised(2), publish(3), refused, publish(4), raised(4)}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v\nwant %v", got, want)
	}
}

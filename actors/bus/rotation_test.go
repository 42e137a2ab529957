package bus

import (
	"testing"
	"time"

	"lockstep/actors/core"
)

func TestSweepsAreBoundedAndReachEveryPartition(t *testing.T) {
	visits := map[core.PartitionID]int{}
	for i := range 3 * partitionsPerSweep {
		visits[id(i)] = 0
	}
	var r rotation[int]
	for range 6 {
		r.sweep(visits, func(id core.PartitionID, _ int) { visits[id]++ })
	}
	for id, n := range visits {
		if n != 2 {
			t.Fatalf("partition %d was visited %d times, want 2", id.Index, n)
		}
	}
}

func TestFloorsAreRepeatedWithinTheMirrorsOwnLease(t *testing.T) {
	o := &outlet{bus: &Bus{options: Options{Lease: time.Hour}}, floors: map[core.PartitionID]*sentFloor{},
		dirty: map[core.PartitionID]bool{}, byTopic: map[core.TopicID][]int32{}}
	floor := floorAt(1, 100)
	floor.RepeatNs = int64(time.Second)
	o.put(id(1), floor)
	clear(o.dirty)
	if o.markRepeats(floor.RepeatNs); !o.dirty[id(1)] {
		t.Fatal("the floor is not due after a third of the mirror's lease")
	}
}

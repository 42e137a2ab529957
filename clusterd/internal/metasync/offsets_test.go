package metasync

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/partition"
)

func TestOffsetsStayWithinTheCopy(t *testing.T) {
	for _, c := range []struct {
		role         partition.Role
		source, want commit
	}{
		{partition.Mirroring, commit{offset: 10, epoch: 3}, commit{offset: 10, epoch: 3}},
		{partition.Mirroring, commit{offset: 11, epoch: 3}, commit{offset: 10, epoch: core.NoEpoch}},
		{partition.Mirroring, commit{offset: 5, epoch: 9}, commit{offset: 5, epoch: core.NoEpoch}},
		{partition.Stopping, commit{offset: 11, epoch: 3}, commit{offset: 11, epoch: 3}},
		{partition.Stopping, commit{offset: 99, epoch: 3}, commit{offset: 12, epoch: core.NoEpoch}},
	} {
		if offset, epoch := fitToCopy(c.source, partition.View{Role: c.role, HW: 10, LEO: 12, Epoch: 4}); offset != c.want.offset || epoch != c.want.epoch {
			t.Errorf("%+v: offset %d, epoch %d", c, offset, epoch)
		}
	}
}

func TestFormerSourceTakesNoOffsetsBeforeItsTailIsCut(t *testing.T) {
	topic := mirroredTopic{Partitions: []mirror.PartitionDescription{{LastMirroredEpoch: 7}}}
	uncut := partition.View{Adopted: core.NoEpoch}
	if topic.aligned(0, uncut) {
		t.Error("aligned while mirroring starts")
	}
	topic.Phase, topic.Step, topic.Verb = mirror.Stopping, mirror.StepReset, mirror.VerbFailover
	if topic.aligned(0, uncut) || !topic.aligned(0, partition.View{Adopted: 7}) {
		t.Error("at a failover, only the log that follows the source is aligned")
	}
}

func TestOffsetsWaitUntilTheCopyHasFollowedAMoveOfItsSource(t *testing.T) { // D22
	for _, c := range []struct {
		adopted, source core.LeaderEpoch
		waits           bool
	}{{3, 4, false}, {3, 1034, true}, {1034, 1035, false}, {1034, 0, false}} {
		if got := (commit{sourceEpoch: c.source}).countsOtherRecords(partition.View{Adopted: c.adopted}); got != c.waits {
			t.Errorf("%+v: the offset waits: %v", c, got)
		}
	}
}

func TestSourceThatHandsOverOutranksTheOffsetsInOtherLogs(t *testing.T) { // X16
	r := newRunner(newFeedSource(t).Service, west.Mirror)
	r.last, r.source.topics["orders"] = &update{}, sourceTopic{id: core.TopicID{1}}
	for _, c := range []struct {
		verb     mirror.Verb
		unstable []string
		final    bool
	}{{mirror.VerbSwitchover, nil, true}, {mirror.VerbSwitchover, []string{"orders"}, false}, {mirror.VerbFailover, nil, false}} {
		r.source.groups["g"] = sourceGroup{offsets: map[topicPartition]commit{{topic: "orders"}: {offset: 4}}, unstable: c.unstable}
		orders := &mirroredTopic{Topic: core.TopicID{1}, Name: "orders", Verb: c.verb}
		if got := r.feedIsFinal(orders, "g"); got != c.final {
			t.Errorf("%+v: the source's offset is final: %t", c, got)
		}
	}
}

func TestOffsetsOfASyncCopyReachItsFloor(t *testing.T) { // X26
	view := partition.View{Role: partition.Mirroring, HW: 10, LEO: 14, Adopted: 3}
	for floorEpoch, want := range map[core.LeaderEpoch]core.Offset{3: 12, 2: 10} {
		report := &highwater.PublishFloor{SourceEpoch: floorEpoch, Floor: 12}
		if got, _ := fitToCopy(commit{offset: 13}, viewUpToFloor(view, report)); got != want {
			t.Errorf("with a floor of epoch %d: got offset %d, want %d", floorEpoch, got, want)
		}
	}
}

package metasync

import (
	"testing"

	"lockstep/actors/core"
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
	topic := mirroredTopic{TopicDescription: mirror.TopicDescription{Partitions: []mirror.PartitionDescription{{LastMirroredEpoch: 7}}}}
	uncut := partition.View{Adopted: core.NoEpoch}
	if topic.aligned(0, uncut) {
		t.Error("aligned while mirroring starts")
	}
	topic.Phase, topic.Step, topic.Verb = mirror.Stopping, mirror.StepReset, mirror.VerbFailover
	if topic.aligned(0, uncut) || !topic.aligned(0, partition.View{Adopted: 7}) {
		t.Error("at a failover, only the log that follows the source is aligned")
	}
}

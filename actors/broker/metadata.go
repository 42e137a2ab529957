package broker

import (
	"errors"
	"maps"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
)

// MetadataSync copies group offsets, topic settings and policies between clusters. Its methods run on the goroutines of
// actors and must not block.
type MetadataSync interface {
	// GroupEvent and ControllerEvent see an event when it is applied, which may be before it is durable.
	GroupEvent(group.Event)
	ControllerEvent(controller.Event)
	// Published sees the controller's facts once Newest has them.
	Published([]image.Fact)
	// BeforeOpen calls proceed once the final metadata of a stopping topic is stored. It is called again until then.
	BeforeOpen(id core.PartitionID, proceed func())
	// CleanLimit is the offset below which the settings in img may be used to delete or compact records of a partition
	// whose high watermark is hw. It is core.Unknown while those settings may be stale.
	CleanLimit(img *image.Image, id core.PartitionID, hw core.Offset) core.Offset
}

type noMetadataSync struct{}

func (noMetadataSync) GroupEvent(group.Event)                        {}
func (noMetadataSync) ControllerEvent(controller.Event)              {}
func (noMetadataSync) Published([]image.Fact)                        {}
func (noMetadataSync) BeforeOpen(_ core.PartitionID, proceed func()) { proceed() }
func (noMetadataSync) CleanLimit(_ *image.Image, _ core.PartitionID, hw core.Offset) core.Offset {
	return hw
}

// MetadataSync returns Options.MetadataSync, or an implementation that does nothing.
func (c *Cluster) MetadataSync() MetadataSync {
	if c.options.MetadataSync == nil {
		return noMetadataSync{}
	}
	return c.options.MetadataSync
}

// Controller sends a command to the controller.
func (c *Cluster) Controller(build func(core.RequestID) controller.Command, reply func(any)) {
	c.controller.Ask(build, reply)
}

// cleanLimit is MetadataSync.CleanLimit for a broker whose image may lag behind the settings that were confirmed.
func (c *Cluster) cleanLimit(img *image.Image, id core.PartitionID, hw core.Offset) core.Offset {
	limit := c.MetadataSync().CleanLimit(img, id, hw)
	if newest, known := c.Newest().Topic(id.Topic); !known || !maps.Equal(newest.Config, img.Topics[id.Topic].Config) {
		return core.Unknown
	}
	return limit
}

// truncateOffsets durably lowers the group offsets of a partition whose log is about to be cut at end.
func (c *Cluster) truncateOffsets(id core.PartitionID, end core.Offset) (err error) {
	topic, known := c.Newest().Topic(id.Topic)
	if !known {
		return nil
	}
	replies := make(chan any, len(c.groups))
	for _, shard := range c.groups {
		shard.Ask(func(ref core.RequestID) group.Command {
			return group.TruncateOffsets{Ref: ref, Topic: topic.Name, Partition: id.Index, End: end}
		}, func(reply any) { replies <- reply })
	}
	for range c.groups {
		if failed, ok := (<-replies).(shell.Failed); ok {
			err = errors.New("lower the group offsets to the cut: " + failed.Text)
		}
	}
	return err
}

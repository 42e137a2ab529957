package control

import (
	"maps"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
)

// MetadataSync copies group offsets, topic settings and policies between clusters. Its methods run on the goroutines of
// actors and must not block.
type MetadataSync interface {
	// GroupEvent and ControllerEvent see an event when it is applied, which may be before it is durable.
	GroupEvent(group.Event)
	ControllerEvent(controller.Event)
	// Published sees the facts of the controller and the mirrors once Newest has them.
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
func (c *View) MetadataSync() MetadataSync {
	if c.config.MetadataSync == nil {
		return noMetadataSync{}
	}
	return c.config.MetadataSync
}

// CleanLimit is MetadataSync.CleanLimit for a broker whose image may lag behind the settings that were confirmed.
func (c *View) CleanLimit(img *image.Image, id core.PartitionID, hw core.Offset) core.Offset {
	limit := c.MetadataSync().CleanLimit(img, id, hw)
	if newest, known := c.Newest().Topic(id.Topic); !known || !maps.Equal(newest.Config, img.Topics[id.Topic].Config) {
		return core.Unknown
	}
	return limit
}

// TransactionResolver is an optional interface of a MetadataSync.
type TransactionResolver interface {
	// ResolvedTransactions reports whether the coordinators inherited a stopping topic's transactions before it proceeded.
	ResolvedTransactions(core.TopicID) bool
}

func (c *View) resolvedTransactions(topic core.TopicID) bool {
	resolver, ok := c.MetadataSync().(TransactionResolver)
	return ok && resolver.ResolvedTransactions(topic)
}

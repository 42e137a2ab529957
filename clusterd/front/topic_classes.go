package front

import (
	"strings"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

// topicClasses implements transaction.TopicClasses.
type topicClasses struct {
	broker *broker.Broker
	image  *image.Image
}

// Gated is also true of a deleted topic, of which a move can lose nothing, and of one that waits for its first mirror.
func (c topicClasses) Gated(id core.TopicID) bool {
	return len(c.image.Sync[id].Gates) > 0 || c.image.Topics[id] == nil || len(c.image.Awaited(id)) > 0
}

func (c topicClasses) Compacted(id core.TopicID) bool {
	topic, known := c.image.Topic(id)
	return known && strings.Contains(c.broker.Layers(c.image, topic).Effective("cleanup.policy"), "compact")
}

func (c topicClasses) TakenOver(id core.TopicID) bool { return c.image.AwaitsRejoin(id) }

func (c topicClasses) HandsOver(id core.TopicID) bool { return c.image.HandsOver(id) }

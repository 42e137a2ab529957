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

func (c topicClasses) Gated(id core.TopicID) bool { return len(c.image.Sync[id].Gates) > 0 }

func (c topicClasses) Compacted(id core.TopicID) bool {
	topic, known := c.image.Topic(id)
	return known && strings.Contains(c.broker.Layers(c.image, topic).Effective("cleanup.policy"), "compact")
}

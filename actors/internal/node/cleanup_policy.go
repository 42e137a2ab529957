package node

import (
	"strings"
	"sync"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

// compactedTopics caches cleanup.policy per topic for one image. Resolving a setting walks all its layers, which is too
// slow to repeat for every partition.
type compactedTopics struct {
	mu      sync.Mutex
	image   *image.Image
	byTopic map[core.TopicID]bool
}

// Compacts reports whether the cleanup.policy of a topic in img includes compaction.
func (n *Node) Compacts(img *image.Image, topic *image.Topic) bool {
	c := &n.compacted
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.image != img {
		c.image, c.byTopic = img, map[core.TopicID]bool{}
	}
	compacts, cached := c.byTopic[topic.ID]
	if !cached {
		compacts = strings.Contains(n.Layers(img, topic).Effective("cleanup.policy"), "compact")
		c.byTopic[topic.ID] = compacts
	}
	return compacts
}

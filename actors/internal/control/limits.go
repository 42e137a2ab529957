package control

import (
	"context"
	"fmt"
	"math"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
)

// limit is a setting that bounds the whole cluster. Where brokers differ, the lowest value counts.
func (c *Plane) limit(setting string) int64 {
	lowest, set := int64(math.MaxInt64), c.Newest().Settings
	for _, n := range c.hosts.All() {
		lowest = min(lowest, controller.Layers{Broker: set[n.ID()], Cluster: set[core.NoReplica], Static: c.config.Settings}.Number(setting))
	}
	return lowest
}

func (c *Plane) topicLimits() controller.Limits {
	img, limits := c.Newest(), controller.Limits{Topics: c.limit(controller.MaxTopicsSetting), Partitions: c.limit(controller.MaxPartitionsSetting)}
	c.mu.RLock()
	defer c.mu.RUnlock()
	for id := range c.deletedCopies {
		if img.Mirrors[id].Deleted && img.Topics[id] != nil {
			limits.ExemptTopics++
			limits.ExemptPartitions += len(img.Topics[id].Partitions)
		}
	}
	return limits
}

// noteDeletedCopies saves each creation of a topic a search of all mirrored ones. img already has the facts.
func (c *Plane) noteDeletedCopies(img *image.Image, facts []image.Fact) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, fact := range facts {
		if changed, ok := fact.(image.MirrorTopicChanged); ok && img.Mirrors[changed.ID].Deleted {
			c.deletedCopies[changed.ID] = true
		} else if ok {
			delete(c.deletedCopies, changed.ID)
		}
	}
}

// CheckMirrorLimit returns an error if a mirror of this name would be one too many. It blocks.
func (c *Plane) CheckMirrorLimit(name core.MirrorName) error {
	names, limit := c.Mirrors(), c.limit(controller.MaxMirrorsSetting)
	if int64(len(names)) < limit {
		return nil
	}
	count := int64(0)
	for _, other := range names { // includes deleted mirrors
		if d, err := shell.Call(context.Background(), c.Env(), c.mirror(other), mirror.DescribeBriefly{}); err != nil || d.Mirror.Exists {
			if other == name {
				return nil
			}
			count++
		}
	}
	if count < limit {
		return nil
	}
	return fmt.Errorf("mirror %s: the cluster has %d mirrors and %s is %d; delete a mirror or raise the limit", name, count, controller.MaxMirrorsSetting, limit)
}

package broker

import (
	"fmt"
	"math"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/perr"
)

// limit is a setting that bounds the whole cluster. Where brokers differ, the lowest value counts.
func (c *Cluster) limit(setting string) int64 {
	lowest := int64(math.MaxInt64)
	for _, b := range c.brokers {
		lowest = min(lowest, b.Layers(c.Newest(), nil).Number(setting))
	}
	return lowest
}

func (c *Cluster) topicLimits() controller.Limits {
	return controller.Limits{Topics: c.limit(controller.MaxTopicsSetting), Partitions: c.limit(controller.MaxPartitionsSetting)}
}

// CheckMirrorLimit returns an error if a mirror of this name would be one too many. It blocks.
func (c *Cluster) CheckMirrorLimit(name core.MirrorName) error {
	names, limit := c.Mirrors(), c.limit(controller.MaxMirrorsSetting)
	if int64(len(names)) < limit {
		return nil
	}
	count := int64(0)
	for _, other := range names { // includes deleted mirrors
		exists := make(chan bool, 1)
		c.Mirror(other, func(ref core.RequestID) mirror.Command { return mirror.Describe{Ref: ref} }, func(answer any) {
			described, ok := answer.(mirror.Described)
			exists <- !ok || described.Mirror.Exists
		})
		if <-exists {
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

// CreateMirror is Mirror for a mirror.CreateMirror, within the limit on mirrors. It blocks while it counts them.
func (c *Cluster) CreateMirror(name core.MirrorName, build func(core.RequestID) mirror.Command, reply func(any)) {
	// The command is queued under the lock, so the next count sees its outcome.
	c.creatingMirror.Lock()
	defer c.creatingMirror.Unlock()
	if err := c.CheckMirrorLimit(name); err != nil {
		reply(mirror.Answered{Code: perr.PolicyViolation, Text: err.Error()})
		return
	}
	c.Mirror(name, build, reply)
}

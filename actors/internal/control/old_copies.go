package control

import (
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

const renameRetry = 100 * time.Millisecond

// freeName tells the mirror of holder, if it has one, that the mirrored topic wanted needs its name.
func (c *Plane) freeName(holder, wanted core.TopicID) {
	img := c.Newest()
	if m, copied := img.Mirrors[holder]; copied && img.Supports(image.FeatureLevel2) {
		c.mirror(m.Mirror).Tell(mirror.FreeName{Topic: holder, By: img.Mirrors[wanted].Mirror})
	}
}

// deletedCopies returns the topics of a mirror's facts that it holds as copies of deleted ones.
func deletedCopies(img *image.Image, owner core.MirrorName, facts []image.Fact) (topics []core.TopicID) {
	for _, fact := range facts {
		changed, _ := fact.(image.MirrorTopicChanged)
		if held := img.Mirrors[changed.ID]; held.Deleted && held.Mirror == owner && held.State == image.MirrorMirroring {
			topics = append(topics, changed.ID)
		}
	}
	return topics
}

// forgetElsewhere removes the stopped records that other mirrors have of topics that are deleted or moved aside. Those
// can no longer be written, and their names will belong to other topics. The owner repeats its facts and renames after a
// crash, and so this too.
func (c *Plane) forgetElsewhere(owner core.MirrorName, topics []core.TopicID) {
	if len(topics) == 0 {
		return
	}
	for _, name := range c.Mirrors() {
		for _, id := range topics {
			if name != owner {
				c.mirror(name).Tell(mirror.LocalTopicDeleted{Topic: id})
			}
		}
	}
}

func (c *Plane) renameCopies(topics []core.TopicID) {
	shell.Ask(c.controller, controller.MoveAside{Topics: topics}, func(_ controller.Done, failed *shell.Failed) {
		if failed != nil && !c.ended() {
			c.system.After(renameRetry, func() { c.renameCopies(topics) })
		}
	})
}

func (c *Plane) deleteCopy(self *shell.Ref[mirror.Command], id core.TopicID) {
	shell.Ask(c.controller, controller.DeleteTopic{ID: id, AtWriter: true}, func(done controller.Done, _ *shell.Failed) {
		if done.Code == perr.UnknownTopicId {
			self.Tell(mirror.LocalTopicDeleted{Topic: id})
		}
	})
}

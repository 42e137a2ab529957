package control

import (
	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/shell"
)

// reportLosses tells the mirrors about the partitions in facts that have lost records, or their leader during a move.
func (c Server) reportLosses(before *image.Image, facts []image.Fact) {
	img := c.Newest()
	for _, fact := range facts {
		switch f := fact.(type) {
		case image.PartitionChanged:
			c.reportLoss(before, img, f.ID, f.Partition)
		case image.TopicChanged:
			c.reportTopicLosses(before, img, f.Topic.ID)
		case image.MirrorTopicChanged:
			if was := before.Mirrors[f.ID]; was.State != image.MirrorMirroring || f.Topic.Opening && !was.Opening {
				c.reportTopicLosses(before, img, f.ID)
			}
		default:
		}
	}
}

// reportAllLosses covers the elections at a start, and the reports that a crash interrupted.
func (c Server) reportAllLosses() {
	img := c.Newest()
	for id := range shell.Entries(c.Env(), img.Mirrors) {
		c.reportTopicLosses(img, img, id)
	}
}

func (c Server) reportTopicLosses(before, img *image.Image, id core.TopicID) {
	if t, exists := img.Topic(id); exists {
		for i, p := range t.Partitions {
			c.reportLoss(before, img, core.PartitionID{Topic: id, Index: int32(i)}, p)
		}
	}
}

func (c Server) reportLoss(before, img *image.Image, id core.PartitionID, p image.Partition) {
	m := img.Mirrors[id.Topic]
	if report, lost := orders.LocalLoss(id, p); lost && m.State == image.MirrorMirroring {
		c.SendMirror(m.Mirror, 0, report, nil)
	}
	if !m.Opening {
		return
	}
	if was, _ := before.Partition(id); was.Leader == core.NoReplica || p.Leader == core.NoReplica {
		c.SendMirror(m.Mirror, 0, mirror.ReportLeader{ID: id, Offline: p.Leader == core.NoReplica}, nil)
	}
}

package control

import (
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/transaction"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

// namingRetry is the pause after a partition has refused a note.
const namingRetry = time.Second

// nameProducers repeats in another topic what the logs of deleted topics said about the latest producers. A site that copies
// from now on would otherwise accept a producer that has been replaced (X31). It does nothing until the next deletion once
// it has found such a topic.
func (c *Plane) nameProducers() {
	if c.producersNamed.Load() {
		return
	}
	img := c.Newest()
	if carrier, found := firstCarrier(img); found && !c.producersNamed.Swap(true) {
		for _, shard := range c.transactions {
			c.nameProducersOf(shard, img, carrier)
		}
	}
}

func (c *Plane) nameProducersOf(shard *shell.Ref[transaction.Command], img *image.Image, carrier core.PartitionID) {
	shell.Ask(shard, transaction.FindUnnamed{Topics: gatedTopics{img}}, func(found transaction.UnnamedFound, _ *shell.Failed) {
		for _, p := range found.Producers {
			shell.Ask(c.ToLeader(carrier), partition.AnnounceOffsets{Note: *p.Note}, func(written partition.MarkerWritten, failed *shell.Failed) {
				if failed == nil && written.Code == perr.None {
					shard.Tell(transaction.AddCarriers{Key: p.Key, Carriers: []core.TopicID{carrier.Topic}, Topics: c.Newest()})
				} else if c.producersNamed.Swap(false) {
					c.Env().AfterFunc(namingRetry, c.nameProducers)
				}
			})
		}
	})
}

// firstCarrier chooses by name, so that the choice does not depend on map order.
func firstCarrier(img *image.Image) (carrier core.PartitionID, found bool) {
	first := ""
	for id, t := range img.Topics {
		if (!found || t.Name < first) && img.NamesProducers(id) && !img.HandsOver(id) {
			carrier, first, found = core.PartitionID{Topic: id}, t.Name, true
		}
	}
	return carrier, found
}

// Exists is false of the copy that is kept of a deleted topic.
func (t gatedTopics) Exists(id core.TopicID) bool {
	return t.image.Topics[id] != nil && !keptReadOnly(t.image, id)
}

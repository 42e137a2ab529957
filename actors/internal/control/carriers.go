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

// nameProducers writes the producers that only deleted logs have named to another topic. A site that copies from now on would
// otherwise accept one that has been replaced (X31). Once it has found a topic, it does nothing until the next deletion.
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
		for _, note := range found.Notes {
			shell.Ask(c.ToLeader(carrier), partition.AnnounceOffsets{Note: *note}, func(written partition.MarkerWritten, failed *shell.Failed) {
				if failed == nil && written.Code == perr.None {
					shard.Tell(transaction.AddCarriers{Key: note.TransactionalId, Carriers: []core.TopicID{carrier.Topic}, Topics: c.Newest()})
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

func (t gatedTopics) Exists(id core.TopicID) bool { return t.image.Topics[id] != nil }

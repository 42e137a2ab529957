package metasync

import (
	"context"
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

// Any leader can delete records, and the standby learns of it by its fetches. The controller counts that as an admin change,
// because otherwise a restore of this site would bring the records back unnoticed (V21).

type purgeRequest struct{ Timeout time.Duration }

type purgeService = broker.Service[purgeRequest, struct{}]

// AwaitPurge calls done when the standby has read a count of changes that covers this node's deletions of records so far.
func AwaitPurge(c *broker.Cluster, timeout time.Duration, done func(error)) {
	n, ok := c.MetadataSync().(*Node)
	if !ok || n.purges.Load() == nil || !c.Newest().Supports(image.FeatureLevel3) {
		done(nil)
		return
	}
	n.purges.Load().Ask(c.Newest().Controller, purgeRequest{timeout}, timeout, func(_ struct{}, err error) { done(err) })
}

func newPurgeService(c *broker.Cluster) *purgeService {
	return broker.NewService(c, "metasync.await-purge", func(_ core.ReplicaID, req purgeRequest, reply func(struct{}, error)) {
		c.Env().Go(func() {
			ctx, cancel := c.Env().WithTimeout(context.Background(), req.Timeout)
			defer cancel()
			reply(struct{}{}, AwaitStandbyTopics(ctx, c, []string{""})[0])
		})
	})
}

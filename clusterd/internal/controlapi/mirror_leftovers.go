package controlapi

import (
	"context"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// moveLeftovers frees the names in an operator's start from topics that the source took over and has since deleted (C17).
// If it fails, the start finds the topic still there and says so.
func (h *Handlers) moveLeftovers(ctx context.Context, call *Call, r *messages.AddTopicsToMirrorRequest, d mirror.Description) {
	img := h.Cluster.Newest()
	asker, ok := h.Source.(SourceAsker)
	if !ok || r.Unattended || r.NewTopicsOnly || !img.Supports(image.FeatureLevel2) {
		return
	}
	var found []mirror.Leftover
	request := messages.NewPtrDescribeClusterMirrorsRequest()
	for _, named := range r.Topics {
		t, exists := img.TopicNamed(named.TopicName)
		if !exists || len(t.Partitions) == 0 || orders.Role(img, t.ID) != partition.Writable {
			continue
		}
		// Either way the source has had every acknowledged record.
		sync := img.Sync[t.ID]
		handedOver := sync.Fence.Moved && sync.Fence.By.Cluster == d.SourceCluster ||
			slices.ContainsFunc(sync.Gates, func(g image.Gate) bool { return g.Key.Cluster == d.SourceCluster })
		if handedOver && h.missingToStart(call, mirror.SourceTopic{ID: t.ID, Name: t.Name}) == "" {
			found = append(found, mirror.Leftover{Topic: t.ID, Name: t.Name, Partitions: int32(len(t.Partitions)), Epoch: t.Partitions[0].LeaderEpoch, Deleted: true})
			request.DeletionLookups = append(request.DeletionLookups, t.ID)
		}
	}
	if len(found) == 0 {
		return
	}
	response, err := asker.Ask(ctx, d.Config, request)
	described, ok := response.(*messages.DescribeClusterMirrorsResponse)
	if err != nil || !ok {
		return
	}
	found = slices.DeleteFunc(found, func(l mirror.Leftover) bool { return !slices.Contains(described.ConfirmedDeletions, [16]byte(l.Topic)) })
	if len(found) == 0 {
		return
	}
	moved, err := shell.Call(ctx, h.Env, h.Cluster.ToMirror(d.Mirror), mirror.MoveLeftovers{Topics: found, Starting: true})
	if err != nil || moved.Code != perr.None {
		return
	}
	renamed := make(chan struct{})
	h.whenSeen(func(img *image.Image) bool {
		return !slices.ContainsFunc(moved.Topics, func(m mirror.TopicResult) bool {
			t, exists := img.Topic(m.Topic)
			return exists && t.Name != core.OldCopyName(m.Name, m.Topic)
		})
	}, func() { close(renamed) })
	h.Env.Wait(renamed, ctx.Done())
}

package controlapi

import (
	"context"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/witness"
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
	for _, named := range r.Topics {
		t, exists := img.TopicNamed(named.TopicName)
		if !exists {
			continue
		}
		l, _, handedOver := witness.LeftoverOf(img, t.ID, func(key core.MirrorKey) bool { return key.Cluster == d.SourceCluster })
		if handedOver && h.missingToStart(call, mirror.SourceTopic{ID: t.ID, Name: t.Name}) == "" {
			found = append(found, l)
		}
	}
	found, err := witness.Asker(asker.Ask).Deleted(ctx, d.Config, found)
	if err != nil || len(found) == 0 {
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

// moveCopiesBack returns their names to the stopped old copies of the topics that an operator names in a start, so that
// the start can compare them with the source. If it fails, the start finds the copy under its old name and says so.
func (h *Handlers) moveCopiesBack(ctx context.Context, r *messages.AddTopicsToMirrorRequest, topics []mirror.StartTopic) {
	img := h.Cluster.Newest()
	if r.Unattended || r.NewTopicsOnly || !img.Supports(image.FeatureLevel3) {
		return
	}
	for _, t := range topics {
		id, name := t.Source.ID, t.Source.Name
		old := img.Topics[id]
		if _, taken := img.TopicNamed(name); taken || old == nil || old.Name != core.OldCopyName(name, id) || img.IsCopy(id) || !namesTopic(r, name) {
			continue
		}
		if owner, mirrored := img.Mirrors[id]; mirrored {
			if told, err := shell.Call(ctx, h.Env, h.Cluster.ToMirror(owner.Mirror), mirror.MoveBack{Topic: id}); err != nil || told.Code != perr.None {
				continue
			}
		}
		if done, err := shell.Call(ctx, h.Env, h.Cluster.ToController(), controller.MoveBack{Topic: id, Name: name}); err != nil || done.Code != perr.None {
			continue
		}
		renamed := make(chan struct{})
		h.whenSeen(func(img *image.Image) bool { return img.Topics[id] == nil || img.Topics[id].Name == name }, func() { close(renamed) })
		h.Env.Wait(renamed, ctx.Done())
	}
}

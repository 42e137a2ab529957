package controlapi

import (
	"context"
	"fmt"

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
	names := map[core.TopicID]string{}
	for _, m := range moved.Topics {
		names[m.Topic] = core.OldCopyName(m.Name, m.Topic)
	}
	h.awaitNames(ctx, names)
}

// moveCopiesBack returns their names to the stopped old copies of the topics that an operator names in a start, so that
// the start can compare them with the source. It refuses the topics for which that fails, and returns the others.
func (h *Handlers) moveCopiesBack(ctx context.Context, r *messages.AddTopicsToMirrorRequest, topics []mirror.StartTopic) (
	left []mirror.StartTopic, refused []messages.AddTopicsToMirrorResponseTopicResult) {
	img := h.Cluster.Newest()
	if r.Unattended || r.NewTopicsOnly || !img.Supports(image.FeatureLevel3) {
		return topics, nil
	}
	for _, t := range topics {
		id, name := t.Source.ID, t.Source.Name
		old := img.Topics[id]
		if _, taken := img.TopicNamed(name); !taken && old != nil && old.Name == core.OldCopyName(name, id) && !img.IsCopy(id) && namesTopic(r, name) {
			if code, why := h.moveBack(ctx, img, id, name); code != perr.None {
				refused = append(refused, startRefused(name, code, fmt.Sprintf("topic %q cannot get its name %q back: %s; repeat the command", old.Name, name, why)))
				continue
			}
		}
		left = append(left, t)
	}
	return left, refused
}

// moveBack tells the copy's mirror first, which would otherwise move it aside again.
func (h *Handlers) moveBack(ctx context.Context, img *image.Image, id core.TopicID, name string) (perr.Code, string) {
	if owner, mirrored := img.Mirrors[id]; mirrored {
		if told, err := shell.Call(ctx, h.Env, h.Cluster.ToMirror(owner.Mirror), mirror.MoveBack{Topic: id}); err != nil {
			return perr.RequestTimedOut, err.Error()
		} else if told.Code != perr.None {
			return told.Code, told.Text
		}
	}
	done, err := shell.Call(ctx, h.Env, h.Cluster.ToController(), controller.MoveBack{Topic: id, Name: name})
	if err != nil {
		return perr.RequestTimedOut, err.Error()
	}
	if done.Code == perr.None {
		h.awaitNames(ctx, map[core.TopicID]string{id: name})
	}
	return done.Code, done.Text
}

// awaitNames waits briefly until this broker's image shows each of the topics under its new name, or no longer has it.
func (h *Handlers) awaitNames(ctx context.Context, names map[core.TopicID]string) {
	renamed := make(chan struct{})
	h.whenSeen(func(img *image.Image) bool {
		for id, name := range names {
			if t, exists := img.Topic(id); exists && t.Name != name {
				return false
			}
		}
		return true
	}, func() { close(renamed) })
	h.Env.Wait(renamed, ctx.Done())
}

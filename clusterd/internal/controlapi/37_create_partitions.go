package controlapi

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/clusterd/internal/handler"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// CreatePartitions v0–3. A mirrored topic gets partitions only from its mirror.
func (h *Handlers) CreatePartitions(r *kmsg.CreatePartitionsRequest, call *Call) {
	resp := r.ResponseKind().(*kmsg.CreatePartitionsResponse)
	resp.Topics = make([]kmsg.CreatePartitionsResponseTopic, len(r.Topics))
	img := h.Broker.Image()
	times := map[string]int{}
	for i := range r.Topics {
		times[r.Topics[i].Topic]++
	}
	asked := h.partitionsAdded(img, r, call)
	grown := map[core.TopicID]int32{}
	var cmds []controller.CreatePartitions
	var outs []*kmsg.CreatePartitionsResponseTopic
	for i := range r.Topics {
		rt, out := &r.Topics[i], &resp.Topics[i]
		*out = kmsg.NewCreatePartitionsResponseTopic()
		out.Topic = rt.Topic
		topic, code := call.Topic(access.Alter, img, rt.Topic, core.TopicID{}, false)
		why := code.Message()
		switch {
		case times[rt.Topic] == 1 && code == perr.TopicAuthorizationFailed:
		case asked > maxPartitionsAsked:
			code, why = perr.PolicyViolation, tooManyPartitions(asked)
		case times[rt.Topic] > 1:
			code, why = perr.InvalidRequest, fmt.Sprintf("topic %s is named %d times in one request", rt.Topic, times[rt.Topic])
		case code == perr.None:
			code, why = mirroredRefusal(img, topic)
			if successor, moving := h.movesTo(topic.ID); code == perr.None && moving {
				code, why = perr.NotController, fmt.Sprintf("topic %q is moving to cluster %s: add the partitions there", rt.Topic, successor)
			}
		}
		if code != perr.None {
			out.ErrorCode, out.ErrorMessage = int16(perr.ForVersion(messages.KeyCreatePartitions, r.Version, code)), text(why)
			continue
		}
		cmd := controller.CreatePartitions{ID: topic.ID, Count: rt.Count, DryRun: r.ValidateOnly}
		for _, a := range rt.Assignment {
			cmd.Assignment = append(cmd.Assignment, handler.BrokerIDs(a.Replicas))
		}
		if !r.ValidateOnly {
			grown[topic.ID] = rt.Count
		}
		cmds, outs = append(cmds, cmd), append(outs, out)
	}
	done := handler.Countdown(len(cmds), func() { h.whenGrown(grown, func() { call.Reply(resp) }) })
	for i, cmd := range cmds {
		h.askController(cmd, func(e controller.Done) {
			defer done()
			outs[i].ErrorCode, outs[i].ErrorMessage = int16(e.Code), text(e.Text)
		})
	}
}

// partitionsAdded counts the partitions that a valid request would add.
func (h *Handlers) partitionsAdded(img *image.Image, r *kmsg.CreatePartitionsRequest, call *Call) (n int64) {
	for i := range r.Topics {
		if t, code := call.Topic(access.Alter, img, r.Topics[i].Topic, core.TopicID{}, false); code == perr.None {
			n += max(int64(r.Topics[i].Count)-int64(len(t.Partitions)), 0)
		}
	}
	return n
}

// whenGrown calls done when this broker's image has the new partitions, or after a second.
func (h *Handlers) whenGrown(counts map[core.TopicID]int32, done func()) {
	h.whenSeen(func(img *image.Image) bool {
		for id, n := range counts {
			if t, ok := img.Topic(id); ok && int32(len(t.Partitions)) < n {
				return false
			}
		}
		return true
	}, done)
}

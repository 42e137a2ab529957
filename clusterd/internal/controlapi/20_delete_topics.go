package controlapi

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/clusterd/internal/handler"
	"lockstep/clusterd/internal/metasync"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/wire"
)

// DeleteTopics v1–6. v5 adds error messages, and v6 topic ids.
func (h *Handlers) DeleteTopics(r *kmsg.DeleteTopicsRequest, call *Call) {
	resp := r.ResponseKind().(*kmsg.DeleteTopicsResponse)
	asked := topicsToDelete(r)
	resp.Topics = make([]kmsg.DeleteTopicsResponseTopic, len(asked))
	img := h.Broker.Image()
	deletesAny := call.SeesCluster(access.Delete)
	var gone []core.TopicID
	var results []*kmsg.DeleteTopicsResponseTopic // of gone
	for i, rt := range asked {
		out := &resp.Topics[i]
		out.Topic, out.TopicID = rt.Topic, rt.TopicID
		name, byID := handler.Value(rt.Topic), rt.TopicID != [16]byte{}
		topic, code := handler.FindTopic(img, name, rt.TopicID, byID)
		why := code.Message()
		switch {
		case byID && rt.Topic != nil:
			code, why = perr.InvalidRequest, "specify the topic name or id, not both"
		case !byID && rt.Topic == nil:
			code, why = perr.InvalidRequest, "a topic name or id is required"
		case byID && code == perr.None && !deletesAny && !call.May(access.Delete, access.Topic, topic.Name):
			// Only a caller who may describe the topic learns its name.
			if call.Sees(access.Describe, access.Topic, topic.Name) {
				out.Topic = &topic.Name
			}
			code = perr.TopicAuthorizationFailed
			why = code.Message()
		case !byID && !deletesAny && !call.mayDelete(name, code):
			code = perr.TopicAuthorizationFailed
			why = code.Message()
		case code == perr.None:
			out.Topic, out.TopicID = &topic.Name, cmp.Or(rt.TopicID, topic.ID)
			if code, why = mirroredRefusal(img, topic); code == perr.None {
				code, why = h.movingRefusal(topic)
			}
			if code == perr.None {
				gone, results = append(gone, topic.ID), append(results, out)
				continue
			}
		}
		out.ErrorCode, out.ErrorMessage = int16(perr.ForVersion(messages.KeyDeleteTopics, r.Version, code)), text(why)
	}
	done := handler.Countdown(len(gone), func() { h.whenGone(gone, func() { call.Reply(resp) }) })
	for i, out := range results {
		h.askController(h.deletion(gone[i]), func(e controller.Done) {
			defer done()
			out.ErrorCode, out.ErrorMessage = int16(e.Code), text(e.Text)
		})
	}
}

// mayDelete authorizes a deletion by name. A caller who may describe the name learns that the topic does not exist.
func (call *Call) mayDelete(name string, found perr.Code) bool {
	op := access.Delete
	if found != perr.None {
		op = access.Describe
	}
	return call.May(op, access.Topic, name)
}

func topicsToDelete(r *kmsg.DeleteTopicsRequest) []kmsg.DeleteTopicsRequestTopic {
	asked := r.Topics
	if r.Version < 6 {
		asked = nil
		for i := range r.TopicNames {
			asked = append(asked, kmsg.DeleteTopicsRequestTopic{Topic: &r.TopicNames[i]})
		}
	}
	type topic struct {
		id   [16]byte
		name string
	}
	return handler.Once(asked, func(t kmsg.DeleteTopicsRequestTopic) topic { return topic{t.TopicID, handler.Value(t.Topic)} })
}

// mirroredRefusal protects a topic that a mirror writes to. Without it the producers of a sync source would block (M14).
func mirroredRefusal(img *image.Image, t *image.Topic) (perr.Code, string) {
	m, ok := img.Mirrors[t.ID]
	if !ok || m.Deleted || m.State == image.MirrorStopped || m.State == image.MirrorNone {
		return perr.None, ""
	}
	return perr.ReadOnlyTopic, fmt.Sprintf("topic %s is mirrored by %s; stop it first: clusterctl mirrors --stop --mirror %s --topics %s", t.Name, m.Mirror, wire.ShellQuote(m.Mirror), wire.ShellQuote(t.Name))
}

// movingRefusal keeps a topic that another cluster is taking over. It would open there although its deletion was
// acknowledged, and without its final offsets and settings (X27). Clients retry after this code.
func (h *Handlers) movingRefusal(t *image.Topic) (perr.Code, string) {
	successor, moving := h.movesTo(t.ID)
	if !moving {
		return perr.None, ""
	}
	return perr.NotController, fmt.Sprintf("topic %q is moving to cluster %s and was not deleted: delete it there, or retry in a few seconds to delete only this cluster's copy", t.Name, successor)
}

// movesTo names the cluster that is taking a topic over, and would miss a change that is made now.
func (h *Handlers) movesTo(id core.TopicID) (successor core.ClusterID, moving bool) {
	img := h.Cluster.Newest()
	fence := img.Sync[id].Fence
	return fence.By.Cluster, fence.Number != 0 && (!fence.Moved || metasync.HandsOver(h.Cluster, img, id))
}

// whenGone calls done when this broker's image no longer has the topics, or after a second.
func (h *Handlers) whenGone(ids []core.TopicID, done func()) {
	h.whenSeen(func(img *image.Image) bool {
		return !slices.ContainsFunc(ids, func(id core.TopicID) bool { return img.Topics[id] != nil })
	}, done)
}

package controlapi

import (
	"fmt"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/handler"
	"lockstep/clusterd/internal/witness"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// RegisterMirrorSyncTopic v0 is a destination's request that this source gate acks on it.
func (h *Handlers) RegisterMirrorSyncTopic(r *messages.RegisterMirrorSyncTopicRequest, call *Call) {
	if why := h.ActsFor(call.Caller, MirrorKey(r.ClusterId, r.MirrorName), DeniedRegister); why != "" {
		call.Fail(perr.ClusterAuthorizationFailed, why)
		return
	}
	Register(h.Cluster, h.Witness, call.Sender(), call.Asker(), r, func(resp *messages.RegisterMirrorSyncTopicResponse) { call.Reply(resp) })
}

// Register asks the registration ledger once for each topic. reply runs on the ledger's goroutine or on the caller's.
// The witness may be nil.
func Register(c *broker.Cluster, w *witness.Service, sender registration.Sender, asker access.Asker, r *messages.RegisterMirrorSyncTopicRequest, reply func(*messages.RegisterMirrorSyncTopicResponse)) {
	resp := r.ResponseKind().(*messages.RegisterMirrorSyncTopicResponse)
	resp.ClusterId = string(c.ID())
	resp.Topics = make([]messages.RegisterMirrorSyncTopicResponseTopicResult, len(r.Topics))
	resp.ProducerIdPrefix = c.ProducerPrefix()
	if refuseSharedPrefix && r.ProducerIdPrefix >= 0 && r.ProducerIdPrefix == resp.ProducerIdPrefix {
		// After a failover the destination's own producer ids would be mistaken for the ones it copied (C13, M01).
		resp.Topics = refusedRegister(r, perr.InvalidSyncRegistration, fmt.Sprintf("clusters %s and %s share producer id prefix %d, so one was copied from the other's disks: "+
			"recreate the destination with empty data directories", resp.ClusterId, r.ClusterId, r.ProducerIdPrefix)).Topics
		reply(resp)
		return
	}
	key := MirrorKey(r.ClusterId, r.MirrorName)
	done := handler.Countdown(len(r.Topics), func() { reply(resp) })
	for i := range r.Topics {
		t, out := &r.Topics[i], &resp.Topics[i]
		*out = messages.NewRegisterMirrorSyncTopicResponseTopicResult()
		out.TopicName, out.TopicId = t.TopicName, t.TopicId
		// A registration can block a topic's producers and take the topic over.
		if topic, known := c.Newest().Topic(t.TopicId); known && !asker.May(access.Read, access.Topic, topic.Name) {
			out.ErrorCode = int16(perr.TopicAuthorizationFailed)
			out.ErrorMessage = text(handler.Caller{Principal: asker.Principal}.Denial(access.Read, access.Topic, t.TopicName))
			done()
			continue
		}
		cmd := registration.RegisterTopic{
			Key: key, Topic: t.TopicId, Name: t.TopicName, Sender: sender,
			Generation: core.Generation(t.Generation), Echo: core.ReleaseNumber(t.EchoRelease),
			Recovery: t.RecoveryPromotion, Incarnation: t.DataIncarnation, MinISR: t.MinIsr, Partitions: t.Partitions, Unsynced: t.Unsynced, CanGate: c.CanGate(),
			Unannounced: w.MustAnnounceGate(key, t.TopicId),
		}
		for _, id := range t.Path {
			cmd.Path = append(cmd.Path, core.ClusterID(id))
		}
		shell.Ask(c.ToRegistration(), cmd, func(e registration.RegisterAnswered, failed *shell.Failed) {
			defer done()
			if failed != nil {
				out.ErrorCode, out.ErrorMessage = int16(perr.CoordinatorNotAvailable), text(failed.Text)
				return
			}
			if e.Deferred {
				w.AnnounceGate(key, t.TopicName)
			}
			out.ErrorCode, out.ErrorMessage = int16(e.Code), text(e.Text)
			out.RegistrationEpoch, out.ReleaseNumber, out.NewestGeneration = int64(e.Epoch), int64(e.Number), int64(e.Newest)
			out.Era = int64(e.Era)
			out.Held = e.Held
			for _, g := range e.Gates {
				at := messages.NewRegisterMirrorSyncTopicResponseGate()
				at.Partition, at.LeaderEpoch, at.GateStart = g.Partition, int32(g.LeaderEpoch), int64(g.Start)
				out.Gates = append(out.Gates, at)
			}
		})
	}
}

// refusedRegister fails every topic of a request.
func refusedRegister(r *messages.RegisterMirrorSyncTopicRequest, code perr.Code, why string) *messages.RegisterMirrorSyncTopicResponse {
	resp := r.ResponseKind().(*messages.RegisterMirrorSyncTopicResponse)
	for i := range r.Topics {
		out := messages.NewRegisterMirrorSyncTopicResponseTopicResult()
		out.TopicName, out.TopicId = r.Topics[i].TopicName, r.Topics[i].TopicId
		out.ErrorCode, out.ErrorMessage = int16(code), text(why)
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

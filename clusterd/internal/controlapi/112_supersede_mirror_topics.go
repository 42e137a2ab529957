package controlapi

import (
	"fmt"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/handler"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// SupersedeMirrorTopics v0 tells this source that a destination takes topics over, by a switchover or after a failover (C8).
func (h *Handlers) SupersedeMirrorTopics(r *messages.SupersedeMirrorTopicsRequest, call *Call) {
	key, mode := MirrorKey(r.ClusterId, r.MirrorName), registration.Mode(r.Mode)
	byOperator := r.ByOperator && mode == registration.ModeFailover
	if byOperator {
		// The request can name any topic, so the rights on one mirror are not enough.
		if !call.MayCluster(access.Alter) {
			call.Fail(perr.ClusterAuthorizationFailed, call.ClusterDenial(access.Alter))
			return
		}
	} else if why := h.ActsFor(call.Caller, key, DeniedTakeover); why != "" {
		call.Fail(perr.ClusterAuthorizationFailed, why)
		return
	}
	if mode == registration.ModeSwitchover && h.Witness.DefersSwitchover(key, r.Topics) {
		call.Reply(askAgain(h.Cluster.ID(), r))
		return
	}
	lostRegistrations := mode == registration.ModeFailover && h.Witness.NoteFailover(key, r.Topics)
	cmd := registration.SupersedeTopic{Sender: call.Sender(), Restored: h.Witness.IsBehind(), Wiped: lostRegistrations, ByOperator: byOperator,
		NoTakeover: h.Witness.ShowsNoTakeover(key), TakeoverUnconfirmed: h.Witness.LacksTakeover(key)}
	supersede(h.Cluster, cmd, r, func(resp *messages.SupersedeMirrorTopicsResponse) { call.Reply(resp) })
}

// takenOverAt is when this site became the writer of a topic in an era, or 0 if it is not that writer.
func takenOverAt(img *image.Image, topic core.TopicID, era core.Era) int64 {
	if own := img.Mirrors[topic]; own.State == image.MirrorStopped && own.Era == era && !img.Sync[topic].Fence.Moved {
		return own.MovedAtMs
	}
	return 0
}

// askAgain says that each switchover is in progress.
func askAgain(cluster core.ClusterID, r *messages.SupersedeMirrorTopicsRequest) *messages.SupersedeMirrorTopicsResponse {
	resp := r.ResponseKind().(*messages.SupersedeMirrorTopicsResponse)
	resp.ClusterId = string(cluster)
	for _, t := range r.Topics {
		out := messages.NewSupersedeMirrorTopicsResponseTopicResult()
		out.TopicId, out.TopicName, out.Outcome = t.TopicId, t.TopicName, int8(registration.OutcomeFencing)
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// Supersede asks the registration ledger once for each topic. A switchover in progress delays the response by up to a second.
// reply runs on the ledger's goroutine or on the caller's.
func Supersede(c *broker.Cluster, sender registration.Sender, r *messages.SupersedeMirrorTopicsRequest, reply func(*messages.SupersedeMirrorTopicsResponse)) {
	supersede(c, registration.SupersedeTopic{Sender: sender}, r, reply)
}

// supersede completes cmd from the request.
func supersede(c *broker.Cluster, cmd registration.SupersedeTopic, r *messages.SupersedeMirrorTopicsRequest, reply func(*messages.SupersedeMirrorTopicsResponse)) {
	resp := r.ResponseKind().(*messages.SupersedeMirrorTopicsResponse)
	resp.ClusterId = string(c.ID())
	mode := registration.Mode(r.Mode)
	if mode != registration.ModeSwitchover && mode != registration.ModeFailover {
		resp.ErrorCode = int16(perr.InvalidRequest)
		resp.ErrorMessage = text(fmt.Sprintf("invalid mode %d; %d is SWITCHOVER, %d is FAILOVER", r.Mode, registration.ModeSwitchover, registration.ModeFailover))
		reply(resp)
		return
	}
	cmd.Key, cmd.Mode = MirrorKey(r.ClusterId, r.MirrorName), mode
	resp.Topics = make([]messages.SupersedeMirrorTopicsResponseTopicResult, len(r.Topics))
	done := handler.Countdown(len(r.Topics), func() { reply(resp) })
	for i := range r.Topics {
		t, out := &r.Topics[i], &resp.Topics[i]
		*out = messages.NewSupersedeMirrorTopicsResponseTopicResult()
		out.TopicId, out.TopicName = t.TopicId, t.TopicName
		cmd.Topic, cmd.Name, cmd.Generation, cmd.Era = t.TopicId, t.TopicName, core.Generation(t.Generation), core.Era(t.Era)
		cmd.AgeMs, cmd.Incarnation, cmd.More = t.AgeMs, t.DataIncarnation, i < len(r.Topics)-1
		shell.Ask(c.ToRegistration(), cmd, func(e registration.SupersedeAnswered, failed *shell.Failed) {
			defer done()
			if failed != nil {
				out.ErrorCode, out.ErrorMessage = int16(perr.CoordinatorNotAvailable), text(failed.Text)
				return
			}
			out.ErrorCode, out.ErrorMessage = int16(e.Code), text(e.Text)
			out.Outcome, out.Era, out.NewestGeneration = int8(e.Outcome), int64(e.Era), int64(e.Newest)
			if mode == registration.ModeFailover && e.Code == perr.InvalidClusterMirrorState {
				out.TakenBackAtMs = takenOverAt(c.Newest(), t.TopicId, e.Era)
			}
			if topic, exists := c.Newest().Topic(t.TopicId); exists && len(e.Ends) > 0 {
				out.PartitionCount = int32(len(topic.Partitions))
			}
			for _, end := range e.Ends {
				at := messages.NewSupersedeMirrorTopicsResponseEnd()
				at.Partition, at.LeaderEpoch, at.LogEndOffset = end.Partition, int32(end.LeaderEpoch), int64(end.LEO)
				at.LogStartOffset = int64(end.LogStart)
				out.Ends = append(out.Ends, at)
			}
		})
	}
}

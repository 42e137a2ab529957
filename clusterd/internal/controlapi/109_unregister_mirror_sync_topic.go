package controlapi

import (
	"fmt"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/handler"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/wire"
)

const (
	modeDemote  int8 = 0
	modeStop    int8 = 1
	ModeRelease int8 = 2
)

// The values of Hold, which says whether a release also blocks recoveries (C4).
const (
	holdNone int8 = 0
	holdSet  int8 = 1
	holdLift int8 = 2
)

// UnregisterMirrorSyncTopic v0 ends a destination's registrations (DEMOTE, STOP), or lets this source's operator release a
// mirror (RELEASE, D21). The mode in the request decides which, not the sender (F53).
func (h *Handlers) UnregisterMirrorSyncTopic(r *messages.UnregisterMirrorSyncTopicRequest, call *Call) {
	if code, why := h.judgeUnregister(r, call); code != perr.None {
		resp := unregisterResponse(r, code, why)
		for i := range r.Topics {
			out := messages.NewUnregisterMirrorSyncTopicResponseTopicResult()
			out.TopicId, out.TopicName = r.Topics[i].TopicId, r.Topics[i].TopicName
			out.ErrorCode, out.ErrorMessage = resp.ErrorCode, resp.ErrorMessage
			resp.Topics = append(resp.Topics, out)
		}
		call.Reply(resp)
		return
	}
	if r.Mode != ModeRelease {
		Unregister(h.Cluster, call.Sender(), r, func(resp *messages.UnregisterMirrorSyncTopicResponse) { call.Reply(resp) })
		return
	}
	before, _ := h.Witness.Status()
	release(h.Cluster, r, h.releaseWithWitness(call), func(resp *messages.UnregisterMirrorSyncTopicResponse) {
		if resp.ErrorCode != 0 || r.DryRun || r.Hold == holdLift {
			call.Reply(resp)
			return
		}
		h.replyOnceNotReady(core.MirrorName(r.MirrorName), before, call, resp)
	})
}

func unregisterResponse(r *messages.UnregisterMirrorSyncTopicRequest, code perr.Code, why string) *messages.UnregisterMirrorSyncTopicResponse {
	return ErrorResponse(r, code, why).(*messages.UnregisterMirrorSyncTopicResponse)
}

// judgeUnregister authorizes a release as an operator's request, and other modes as a destination's.
func (h *Handlers) judgeUnregister(r *messages.UnregisterMirrorSyncTopicRequest, call *Call) (perr.Code, string) {
	if r.Mode == ModeRelease {
		return h.mayRelease(call, r.MirrorName)
	}
	if why := h.ActsFor(call.Caller, MirrorKey(r.ClusterId, r.MirrorName), DeniedUnregister); why != "" {
		return perr.ClusterAuthorizationFailed, why
	}
	return perr.None, ""
}

// Unregister asks the registration ledger. reply runs on the ledger's goroutine or on the caller's.
func Unregister(c *broker.Cluster, sender registration.Sender, r *messages.UnregisterMirrorSyncTopicRequest, reply func(*messages.UnregisterMirrorSyncTopicResponse)) {
	refuse := func(why string) { reply(unregisterResponse(r, perr.InvalidRequest, why)) }
	switch {
	case r.Mode == ModeRelease:
		release(c, r, nil, reply)
	case r.Mode != modeDemote && r.Mode != modeStop:
		refuse(fmt.Sprintf("invalid mode %d; 0 is DEMOTE, 1 is STOP, 2 is RELEASE", r.Mode))
	case len(r.Topics) == 0:
		// An empty list from a destination is a mistake that would remove every gate.
		refuse("the request lists no topics; only mode RELEASE can apply to the whole mirror")
	default:
		withdraw(c, sender, r, reply)
	}
}

// withdraw ends a destination's registrations. The first error is also the top-level one, which is all that a KIP-only peer
// reads.
func withdraw(c *broker.Cluster, sender registration.Sender, r *messages.UnregisterMirrorSyncTopicRequest, reply func(*messages.UnregisterMirrorSyncTopicResponse)) {
	resp := r.ResponseKind().(*messages.UnregisterMirrorSyncTopicResponse)
	key := MirrorKey(r.ClusterId, r.MirrorName)
	resp.Topics = make([]messages.UnregisterMirrorSyncTopicResponseTopicResult, len(r.Topics))
	done := handler.Countdown(len(r.Topics), func() {
		for i := range resp.Topics {
			if resp.Topics[i].ErrorCode != 0 {
				resp.ErrorCode, resp.ErrorMessage = resp.Topics[i].ErrorCode, resp.Topics[i].ErrorMessage
				break
			}
		}
		reply(resp)
	})
	for i := range r.Topics {
		t, out := &r.Topics[i], &resp.Topics[i]
		*out = messages.NewUnregisterMirrorSyncTopicResponseTopicResult()
		out.TopicId, out.TopicName = t.TopicId, t.TopicName
		cmd := registration.UnregisterTopic{Key: key, Topic: t.TopicId, Name: t.TopicName, Sender: sender,
			Generation: core.Generation(t.Generation), Mode: registration.Mode(r.Mode)}
		shell.Ask(c.ToRegistration(), cmd, func(e registration.UnregisterAnswered, failed *shell.Failed) {
			defer done()
			if failed != nil {
				out.ErrorCode, out.ErrorMessage = int16(perr.CoordinatorNotAvailable), text(failed.Text)
				return
			}
			out.ErrorCode, out.ErrorMessage, out.NewestGeneration = int16(e.Code), text(e.Text), int64(e.Newest)
			out.Gated = e.LEO != nil
			for index, leo := range e.LEO {
				if leo == core.Unknown {
					continue
				}
				at := messages.NewUnregisterMirrorSyncTopicResponseUngated()
				at.Partition, at.LogEndOffset = int32(index), int64(leo)
				out.Partitions = append(out.Partitions, at)
			}
		})
	}
}

// release finds topics by id, or by name if the id is zero. No topics means the whole mirror.
func release(c *broker.Cluster, r *messages.UnregisterMirrorSyncTopicRequest, retry releaseRetry, reply func(*messages.UnregisterMirrorSyncTopicResponse)) {
	refuse := func(why string) { reply(unregisterResponse(r, perr.InvalidRequest, why)) }
	switch {
	case r.Hold < holdNone || r.Hold > holdLift:
		refuse(fmt.Sprintf("invalid hold %d; 0 is none, 1 sets a hold, 2 lifts it", r.Hold))
		return
	case r.AfterLease && r.Hold == holdLift:
		refuse("--unhold cannot be combined with --after-lease")
		return
	case r.Forget && r.Hold != holdNone:
		refuse("--forget cannot be combined with --hold or --unhold")
		return
	}
	var named []core.TopicID
	img := c.Newest()
	for _, t := range r.Topics {
		id := core.TopicID(t.TopicId)
		if id.IsZero() {
			topic, ok := img.TopicNamed(t.TopicName)
			if !ok {
				// A typo must not release less than was meant and look like success.
				reply(unregisterResponse(r, perr.UnknownTopicOrPartition, fmt.Sprintf("cluster %s has no topic %s; nothing was released", c.ID(), t.TopicName)))
				return
			}
			id = topic.ID
		}
		named = append(named, id)
	}
	respond := func(e registration.ReleaseAnswered, failed *shell.Failed) {
		if failed != nil {
			e.Code, e.Text = perr.CoordinatorNotAvailable, failed.Text
		}
		resp := unregisterResponse(r, e.Code, e.Text)
		resp.ClusterId, resp.ReleaseNumber = string(e.Cluster), int64(e.Number)
		resp.WaitMs, resp.Promised = e.Wait/1e6, e.Promised
		for _, t := range e.Topics {
			out := messages.NewUnregisterMirrorSyncTopicResponseTopicResult()
			out.TopicId, out.TopicName, out.Gated = t.Topic, t.Name, t.Gated
			out.ErrorCode, out.ErrorMessage = int16(t.Code), text(t.Text)
			resp.Topics = append(resp.Topics, out)
		}
		reply(resp)
	}
	name := core.MirrorName(r.MirrorName)
	if r.Hold == holdLift {
		shell.Ask(c.ToRegistration(), registration.LiftHold{Mirror: name, Topics: named, DryRun: r.DryRun}, respond)
		return
	}
	if r.Hold == holdSet && orders.HasBecomeStandby(img, name) {
		reply(unregisterResponse(r, perr.InvalidClusterMirrorState, fmt.Sprintf("cluster %s now copies the topics of mirror %s, so a hold here would "+
			"take effect only after the next move: run the command at the site that takes the writes", c.ID(), wire.ShellQuote(name))))
		return
	}
	cmd := registration.ReleaseMirror{Mirror: name, Topics: named, Forget: r.Forget, Hold: r.Hold == holdSet, DryRun: r.DryRun, Force: r.Force, AfterLease: r.AfterLease}
	shell.Ask(c.ToRegistration(), cmd, func(e registration.ReleaseAnswered, failed *shell.Failed) {
		if !e.NeedsWitness || retry == nil || !retry(cmd, respond) {
			respond(e, failed)
		}
	})
}

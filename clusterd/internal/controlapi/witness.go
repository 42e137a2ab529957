package controlapi

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/connection"
	"lockstep/clusterd/internal/handler"
	"lockstep/clusterd/internal/witness"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// The machines know whether a mirror has a witness. So an operator's release or failover goes to them first, and through
// the witness only if they refuse it for lack of consent (V10).

// releaseRetry repeats a release with the consent of the witness. It returns false if the site runs without one.
type releaseRetry func(registration.ReleaseMirror, func(registration.ReleaseAnswered, *shell.Failed)) bool

func (h *Handlers) releaseWithWitness(call *Call) releaseRetry {
	return func(cmd registration.ReleaseMirror, reply func(registration.ReleaseAnswered, *shell.Failed)) bool {
		if !h.Witness.Decides(cmd.Mirror) {
			return false
		}
		h.detached(call, func(ctx context.Context) {
			answer, err := h.Witness.Release(ctx, cmd)
			if err != nil {
				answer.Code, answer.Text = perr.InvalidClusterMirrorState, err.Error()
			}
			reply(answer, nil)
		})
		return true
	}
}

func isUnforcedTakeover(cmd mirror.StopTopics) bool {
	return cmd.Verb != mirror.VerbStop && !cmd.Force && len(cmd.Topics) > 0
}

func (h *Handlers) askToStop(d mirror.Description, cmd mirror.StopTopics, planned bool, call *Call, reply func(mirror.TopicsAnswered)) {
	replyOrRefuse := func(answer mirror.TopicsAnswered, err error) {
		if err != nil {
			answer.Code, answer.Text = perr.InvalidClusterMirrorState, err.Error()
		}
		reply(answer)
	}
	if isUnforcedTakeover(cmd) && h.Witness.AnnouncesTakeover(d.SourceCluster, cmd.InWitnessedPair) {
		h.detached(call, func(ctx context.Context) {
			replyOrRefuse(h.Witness.TakeOver(ctx, core.MirrorKey{Cluster: d.SourceCluster, Mirror: d.Mirror}, cmd))
		})
		return
	}
	if wait := h.Witness.UntilReminded(d.Mirror); wait > 0 && isUnforcedTakeover(cmd) {
		h.detached(call, func(ctx context.Context) {
			if h.Env.WaitFor(wait, ctx.Done()) != shell.TimedOut {
				replyOrRefuse(mirror.TopicsAnswered{}, context.Cause(ctx))
			} else if why := h.Witness.RefuseTakeover(d.Mirror, d.SourceCluster, cmd.InWitnessedPair); why != "" {
				replyOrRefuse(mirror.TopicsAnswered{}, witness.Refusal(why))
			} else {
				h.askMirrorTopics(d.Mirror, cmd, reply)
			}
		})
		return
	}
	h.askMirrorTopics(d.Mirror, cmd, func(refused mirror.TopicsAnswered) {
		if !refused.NeedsWitness || !h.Witness.Decides(d.Mirror) {
			reply(refused)
			return
		}
		h.detached(call, func(ctx context.Context) { replyOrRefuse(h.Witness.FailOver(ctx, cmd, planned)) })
	})
}

func anySucceeded(answered mirror.TopicsAnswered) bool {
	return slices.ContainsFunc(answered.Topics, func(t mirror.TopicResult) bool { return t.Code == perr.None })
}

// replyOnceNotReady responds to a command that has ended the pair's readiness. The status is from before the command.
func (h *Handlers) replyOnceNotReady(name core.MirrorName, before witness.Status, call *Call, resp kmsg.Response) {
	if !before.MayBeReadyAtPeer() || !h.Witness.Decides(name) {
		call.Reply(resp)
		return
	}
	h.detached(call, func(ctx context.Context) {
		h.Witness.OutwaitReady(ctx, before)
		call.Reply(resp)
	})
}

// StartAsSite starts topics on the site's own behalf, without the authorizer. It blocks.
func (h *Handlers) StartAsSite(ctx context.Context, r *messages.AddTopicsToMirrorRequest) (*messages.AddTopicsToMirrorResponse, error) {
	resp, ok := connection.Respond(h.Env, ctx.Done(), func(slot *connection.Slot) {
		h.AddTopicsToMirror(r, &Call{Caller: handler.Caller{}, Slot: slot, Request: r, automatic: true})
	})
	if !ok {
		return nil, context.Cause(ctx)
	}
	return resp.(*messages.AddTopicsToMirrorResponse), nil
}

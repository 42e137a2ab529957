package controlapi

import (
	"context"
	"fmt"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/wire"
)

// RecoverMirrorTopics v0 restarts FAILED and ORPHANED topics, and DIVERGED ones if the operator accepts the source's history
// (R11).
func (h *Handlers) RecoverMirrorTopics(r *messages.RecoverMirrorTopicsRequest, call *Call) {
	resp := r.ResponseKind().(*messages.RecoverMirrorTopicsResponse)
	name := core.MirrorName(r.MirrorName)
	h.withAuthorizedMirror(call, access.Alter, r.MirrorName, func(d mirror.Description) {
		add := func(name string, code perr.Code, why, warning string) {
			out := messages.NewRecoverMirrorTopicsResponseTopicResult()
			out.TopicName, out.ErrorCode, out.ErrorMessage, out.Warning = name, int16(code), text(why), text(warning)
			resp.Topics = append(resp.Topics, out)
		}
		cmd, byName := mirror.RecoverTopics{AcceptSource: r.AcceptSource, Shown: h.Cluster.Newest().Supports(image.FeatureLevel3)}, topicsNamed(d)
		for _, t := range r.Topics {
			ids, ok := byName[t.TopicName]
			if !ok {
				add(t.TopicName, perr.TopicNotInClusterMirror, fmt.Sprintf("mirror %s has no topic %s", name, t.TopicName), "")
				continue
			}
			if why := call.missingOnTopic(t.TopicName, access.Delete); r.AcceptSource && why != "" {
				add(t.TopicName, perr.TopicAuthorizationFailed, "--accept-source removes records: "+why, "")
				continue
			}
			cmd.Topics = append(cmd.Topics, ids...)
		}
		h.detached(call, func(ctx context.Context) {
			if why := h.refuseLoop(ctx, d, cmd); why != "" {
				call.Fail(perr.InvalidClusterMirrorState, why)
				return
			}
			h.askMirrorTopics(name, cmd, func(answered mirror.TopicsAnswered) {
				resp.ErrorCode, resp.ErrorMessage = int16(answered.Code), text(answered.Text)
				for _, t := range answered.Topics {
					add(t.Name, t.Code, t.Text, t.Warning)
				}
				call.Reply(resp)
			})
		})
	})
}

// loopCheckTimeout leaves time to tell the client that the source has not responded.
const loopCheckTimeout = 5 * time.Second

// refuseLoop keeps a DIVERGED topic from following its own copy, which a restored source can have. That copy may
// end anywhere, even inside a transaction.
func (h *Handlers) refuseLoop(ctx context.Context, d mirror.Description, cmd mirror.RecoverTopics) (why string) {
	describer, ok := h.Source.(MirrorDescriber)
	diverged := slices.DeleteFunc(slices.Clone(d.Topics), func(t mirror.TopicDescription) bool {
		return t.Phase != mirror.Diverged || !slices.Contains(cmd.Topics, t.Topic)
	})
	if !ok || !cmd.AcceptSource || len(diverged) == 0 {
		return ""
	}
	ctx, cancel := h.Env.WithTimeout(ctx, loopCheckTimeout)
	defer cancel()
	remote, err := describer.DescribeMirrors(ctx, d.Config)
	if err != nil {
		return fmt.Sprintf("cannot check that cluster %s does not mirror topic %q from this cluster (%v): repeat the command when it responds", d.SourceCluster, diverged[0].Name, err)
	}
	_, follows := takeovers(remote.Mirrors)
	for _, t := range diverged {
		if follows[t.Topic] == h.Cluster.ID() {
			return fmt.Sprintf("cluster %s mirrors topic %q from this cluster, so neither takes its writes: run --pair --mirror %s at cluster %s first",
				d.SourceCluster, t.Name, wire.ShellQuote(string(d.Mirror)), h.Cluster.ID())
		}
	}
	return ""
}

package controlapi

import (
	"context"
	"fmt"

	"lockstep/actors/core/access"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// AlterMirrorPatterns v0 edits the topic patterns of a mirror. The source need not be reachable, unless a failover is due.
func (h *Handlers) AlterMirrorPatterns(r *messages.AlterMirrorPatternsRequest, call *Call) {
	reply := func(code perr.Code, why string, topics []messages.MirrorTopicResult) {
		call.Reply(&messages.AlterMirrorPatternsResponse{Version: r.Version, ErrorCode: int16(code), ErrorMessage: text(why), Topics: topics})
	}
	cmd := mirror.AlterPatterns{Drop: r.Drop, Include: r.Include, Retype: r.Retype, Exclude: r.Exclude, Type: mirror.Type(r.MirrorType), KeepRole: r.KeepRole}
	why := checkPatterns(r.Drop, r.Include, r.Retype, r.Exclude)
	if cmd.Type != mirror.TypeAsync && cmd.Type != mirror.TypeSync {
		why = fmt.Sprintf("invalid mirror type %d: use 0 (ASYNC) or 1 (SYNC)", r.MirrorType)
	}
	if why != "" {
		reply(perr.InvalidRequest, why, nil)
		return
	}
	h.withAuthorizedMirror(call, access.Alter, r.MirrorName, func(d mirror.Description) {
		cmd.InWitnessedPair = h.inWitnessedPair(d.Mirror)
		if cmd.Include, why = call.authorizePatterns(r.Include); why == "" {
			why = call.missingToDrop(d, r.Drop)
		}
		if why != "" {
			reply(perr.TopicAuthorizationFailed, why, nil)
			return
		}
		if !h.Witness.Decides(d.Mirror) {
			h.changeMirror(d.Mirror, cmd, nil, reply)
			return
		}
		h.detached(call, func(ctx context.Context) {
			if why := h.Witness.RefusePatterns(ctx, d.Config); why != "" {
				reply(perr.InvalidClusterMirrorState, why, nil)
				return
			}
			h.changeMirror(d.Mirror, cmd, nil, reply)
		})
	})
}

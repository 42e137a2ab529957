package controlapi

import (
	"context"
	"fmt"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/clusterd/internal/heartbeat"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// MirrorHeartbeat v0 admits one running copy of a destination, and refuses any other (C16).
func (h *Handlers) MirrorHeartbeat(r *messages.MirrorHeartbeatRequest, call *Call) {
	key := MirrorKey(r.ClusterId, r.MirrorName)
	// A sender without these rights can change nothing here. An ASYNC mirror needs none, so a denial is not logged.
	switch {
	case !call.SeesCluster(access.ClusterAction):
		call.Fail(perr.ClusterAuthorizationFailed, call.ClusterDenial(access.ClusterAction))
		return
	case !h.Cluster.Registrations().Admits(key, call.Principal):
		call.Fail(perr.ClusterAuthorizationFailed, fmt.Sprintf("mirror %.100q is bound to another principal: see clusterctl mirrors --rebind", r.MirrorName))
		return
	case r.Run == [16]byte{}:
		call.Fail(perr.InvalidRequest, fmt.Sprintf("the heartbeat of mirror %.100q has no run: send the id of the controller's process", r.MirrorName))
		return
	}
	h.detached(call, func(ctx context.Context) {
		answer, err := h.Heartbeats.Handle(ctx, key, heartbeat.Beat{Run: r.Run, AdmittedRun: core.Incarnation(r.AdmittedRun),
			Challenge: r.Challenge, Refused: r.Refused, AfterOutage: r.AfterOutage, Idle: r.Idle, Address: call.Addr})
		if err != nil {
			call.Fail(perr.RequestTimedOut, err.Error())
			return
		}
		if !answer.Admitted && !r.Refused {
			h.Log.Warn("refused a second running copy of a destination", "mirror", key.String(), "address", call.Addr, "admitted_address", answer.HolderAddress)
		}
		resp := r.ResponseKind().(*messages.MirrorHeartbeatResponse)
		resp.Admitted, resp.Challenge, resp.HolderAddress, resp.HolderRun = answer.Admitted, answer.Challenge, answer.HolderAddress, answer.Holder
		call.Reply(resp)
	})
}

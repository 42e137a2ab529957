package controlapi

import (
	"context"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// FetchMirrorMetadata v0 is the change feed that mirrors of other clusters read. It needs no permission of its own:
// each item is filtered by the permission that Kafka's API for it requires.
func (h *Handlers) FetchMirrorMetadata(r *messages.FetchMirrorMetadataRequest, call *Call) {
	resp := r.ResponseKind().(*messages.FetchMirrorMetadataResponse)
	sync := h.metadataSync()
	if sync == nil {
		call.Fail(perr.UnsupportedVersion, noMetadataSync)
		return
	}
	key, fromStandby := h.standbyOf(r, call)
	if fromStandby && sync.LacksChangesOf(r.Standby) {
		h.Witness.NoteStandbyHasMore()
	}
	if why := h.Witness.WithholdsChanges(); why != "" {
		call.Fail(perr.CoordinatorNotAvailable, why)
		return
	}
	asker := call.Asker()
	asker.Principal = call.Principal // the export of credentials is restricted even without an authorizer
	h.detached(call, func(ctx context.Context) {
		var err error
		if fromStandby {
			err = sync.ServeStandby(ctx, key, r, asker, resp)
		} else {
			err = sync.ServeFeed(ctx, r, asker, resp)
		}
		if err != nil {
			resp.ErrorCode, resp.ErrorMessage = int16(perr.CoordinatorNotAvailable), text(err.Error())
		}
		call.Reply(resp)
	})
}

// standbyOf returns the mirror whose confirmations a request carries. They count only from a principal that may act for
// it, and only from its admitted copy: a backup that runs beside the standby would not take over (C16).
func (h *Handlers) standbyOf(r *messages.FetchMirrorMetadataRequest, call *Call) (key core.MirrorKey, counts bool) {
	if r.Standby == nil || r.Standby.Run == [16]byte{} {
		return key, false
	}
	key = MirrorKey(r.Standby.ClusterId, r.Standby.MirrorName)
	return key, h.Heartbeats.Admits(key, r.Standby.Run) && call.SeesCluster(access.ClusterAction) && h.Cluster.Registrations().Admits(key, call.Principal)
}

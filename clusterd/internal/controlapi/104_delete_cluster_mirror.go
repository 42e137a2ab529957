package controlapi

import (
	"lockstep/actors/core/access"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// DeleteClusterMirror v0 removes a mirror whose topics are all stopped. The topics and their records remain.
func (h *Handlers) DeleteClusterMirror(r *messages.DeleteClusterMirrorRequest, call *Call) {
	h.withAuthorizedMirror(call, access.Delete, r.MirrorName, func(d mirror.Description) {
		h.askMirror(d.Mirror, mirror.DeleteMirror{}, func(code perr.Code, why string) {
			if code == perr.None {
				h.Witness.NoteDeletion(d.Mirror)
			}
			call.Reply(&messages.DeleteClusterMirrorResponse{Version: r.Version, ErrorCode: int16(code), ErrorMessage: text(why)})
		})
	})
}

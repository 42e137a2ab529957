package controlapi

import (
	"lockstep/actors/core/access"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// DeleteClusterMirror v0 removes a mirror whose topics are all stopped. The topics and their records remain.
func (h *Handlers) DeleteClusterMirror(r *messages.DeleteClusterMirrorRequest, call *Call) {
	h.withAuthorizedMirror(call, access.Delete, r.MirrorName, func(d mirror.Description) {
		shell.Ask(h.Cluster.ToRegistration(), erasOf(d), func(_ registration.ErasKept, failed *shell.Failed) {
			if failed != nil {
				call.Fail(perr.CoordinatorNotAvailable, failed.Text)
				return
			}
			before, _ := h.Witness.Status()
			h.askMirror(d.Mirror, mirror.DeleteMirror{}, func(code perr.Code, why string) {
				resp := &messages.DeleteClusterMirrorResponse{Version: r.Version, ErrorCode: int16(code), ErrorMessage: text(why)}
				if code != perr.None {
					call.Reply(resp)
					return
				}
				h.Witness.NoteDeletion(d.Mirror)
				h.replyOnceNotReady(d.Mirror, before, call, resp)
			})
		})
	})
}

func erasOf(d mirror.Description) (keep registration.KeepEras) {
	for _, t := range d.Topics {
		if t.Phase == mirror.Stopped && t.Era > 0 {
			keep.Topics = append(keep.Topics, registration.TopicEra{Topic: t.Topic, Era: t.Era})
		}
	}
	return keep
}

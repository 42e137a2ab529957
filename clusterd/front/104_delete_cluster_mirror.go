package front

import (
	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// DeleteClusterMirror v0: removes a mirror whose topics are all stopped. The topics and their records remain.

func (f *Front) deleteClusterMirror(r *messages.DeleteClusterMirrorRequest, from Client, slot *Slot) {
	reply := func(code perr.Code, why string, _ []messages.MirrorTopicResult) {
		slot.Reply(&messages.DeleteClusterMirrorResponse{Version: r.Version, ErrorCode: int16(code), ErrorMessage: text(why)})
	}
	f.withAuthorizedMirror(from, access.Delete, r.MirrorName, reply, func(d mirror.Description) {
		f.changeMirror(d.Mirror, func(ref core.RequestID) mirror.Command { return mirror.DeleteMirror{Ref: ref} }, nil, reply)
	})
}

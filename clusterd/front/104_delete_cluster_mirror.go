package front

import (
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
		f.askMirror(d.Mirror, mirror.DeleteMirror{}, func(code perr.Code, why string) { reply(code, why, nil) })
	})
}

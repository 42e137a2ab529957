package front

import (
	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// ResumeMirrorTopics v0: continues mirroring of paused topics from their log end.

func (f *Front) resumeMirrorTopics(r *messages.ResumeMirrorTopicsRequest, from Client, slot *Slot) {
	f.pauseOrResume(from, r.MirrorName, r.Topics, mirror.PauseTopics{Resume: true}, func(code perr.Code, why string, topics []messages.MirrorTopicResult) {
		slot.Reply(&messages.ResumeMirrorTopicsResponse{Version: r.Version, ErrorCode: int16(code), ErrorMessage: text(why), Topics: topics})
	})
}

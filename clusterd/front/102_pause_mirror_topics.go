package front

import (
	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// PauseMirrorTopics v0: suspends mirroring of topics and keeps them read-only.

func (f *Front) pauseMirrorTopics(r *messages.PauseMirrorTopicsRequest, from Client, slot *Slot) {
	f.pauseOrResume(from, r.MirrorName, r.Topics, mirror.PauseTopics{}, func(code perr.Code, why string, topics []messages.MirrorTopicResult) {
		slot.Reply(&messages.PauseMirrorTopicsResponse{Version: r.Version, ErrorCode: int16(code), ErrorMessage: text(why), Topics: topics})
	})
}

package front

import (
	"fmt"

	"lockstep/actors/core/access"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// AlterMirrorPatterns v0: edits the topic patterns of a mirror. The source need not be reachable.

func (f *Front) alterMirrorPatterns(r *messages.AlterMirrorPatternsRequest, from Client, slot *Slot) {
	reply := func(code perr.Code, why string, topics []messages.MirrorTopicResult) {
		slot.Reply(&messages.AlterMirrorPatternsResponse{Version: r.Version, ErrorCode: int16(code), ErrorMessage: text(why), Topics: topics})
	}
	cmd := mirror.AlterPatterns{Drop: r.Drop, Include: r.Include, Retype: r.Retype, Exclude: r.Exclude, Type: mirror.Type(r.MirrorType)}
	why := checkPatterns(r.Drop, r.Include, r.Retype, r.Exclude)
	if cmd.Type != mirror.TypeAsync && cmd.Type != mirror.TypeSync {
		why = fmt.Sprintf("invalid mirror type %d: use 0 (ASYNC) or 1 (SYNC)", r.MirrorType)
	}
	if why != "" {
		reply(perr.InvalidRequest, why, nil)
		return
	}
	f.withAuthorizedMirror(from, access.Alter, r.MirrorName, reply, func(d mirror.Description) {
		if cmd.Include, why = f.authorizePatterns(from, r.Include); why == "" {
			why = f.missingToDrop(from, d, r.Drop)
		}
		if why != "" {
			reply(perr.TopicAuthorizationFailed, why, nil)
			return
		}
		f.changeMirror(d.Mirror, cmd, nil, reply)
	})
}

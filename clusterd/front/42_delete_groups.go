package front

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core/access"
	"lockstep/actors/core/group"
	"lockstep/clusterd/internal/handler"
	"lockstep/clusterd/internal/metasync"
	"lockstep/protocol/perr"
)

// DeleteGroups v0–3. v2 is flexible, v3 brings texts. A group with members is refused; an answer without an error
// means that the deletion is on a majority of the control volumes (compat-G04).
func (f *Front) deleteGroups(r *kmsg.DeleteGroupsRequest, from Client, slot *Slot) {
	r.Groups = handler.Unique(r.Groups)
	resp := r.ResponseKind().(*kmsg.DeleteGroupsResponse)
	resp.Groups = make([]kmsg.DeleteGroupsResponseGroup, len(r.Groups))
	done := handler.Countdown(len(r.Groups), func() {
		if metasync.HandsOverGroups(f.cluster) { // the new writer's final read may have missed the deletions
			each(resp.Groups, refuseMovingGroup)
		}
		f.replyAfterStandby(r, resp, slot)
	})
	handsOver := metasync.HandsOverGroups(f.cluster)
	for i, id := range r.Groups {
		out := &resp.Groups[i]
		*out = kmsg.NewDeleteGroupsResponseGroup()
		out.Group = id
		if !f.may(from, access.Delete, access.Group, id) {
			out.ErrorCode, out.ErrorMessage = int16(perr.GroupAuthorizationFailed), text(denial(from, access.Delete, access.Group, id))
			done()
			continue
		}
		if handsOver {
			refuseMovingGroup(out)
			done()
			continue
		}
		askGroup(f, id, group.DeleteGroup{Group: id}, func(reply group.Deleted, code perr.Code) {
			defer done()
			if code == perr.None {
				code = reply.Code
			}
			out.ErrorCode = int16(code)
			switch code {
			case perr.None:
			case perr.GroupIdNotFound:
				out.ErrorMessage = text("group " + id + " does not exist")
			case perr.NonEmptyGroup:
				out.ErrorMessage = text("group " + id + " has members; stop or remove them first")
			default:
				out.ErrorMessage = text(code.Message())
			}
		})
	}
}

// refuseMovingGroup sends the client to the new writer, unless the group already has an error.
func refuseMovingGroup(out *kmsg.DeleteGroupsResponseGroup) {
	if perr.Code(out.ErrorCode) == perr.None {
		out.ErrorCode, out.ErrorMessage = int16(perr.NotCoordinator), text("another cluster is taking the groups over: delete the group there")
	}
}

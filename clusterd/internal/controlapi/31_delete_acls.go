package controlapi

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

// DeleteACLs v1–3 removes and returns the bindings that each filter selects.
func (h *Handlers) DeleteACLs(r *kmsg.DeleteACLsRequest, call *Call) {
	resp := r.ResponseKind().(*kmsg.DeleteACLsResponse)
	resp.Results = make([]kmsg.DeleteACLsResponseResult, len(r.Filters))
	if code, why := call.aclsRefused(access.Alter); code != perr.None {
		call.Fail(code, why)
		return
	}
	cmd := controller.DeleteACLs{Filters: make([]access.Filter, len(r.Filters)), Role: h.siteRole()}
	for i, filter := range r.Filters {
		cmd.Filters[i] = filterOf(filter)
	}
	shell.Ask(h.Cluster.ToController(), cmd, func(e controller.ACLsDeleted, failed *shell.Failed) {
		if failed != nil {
			call.Fail(perr.RequestTimedOut, failed.Text)
			return
		}
		var removed []access.Binding
		for i, result := range e.Results {
			resp.Results[i] = matchedBy(result)
			removed = append(removed, result.Removed...)
		}
		h.whenACLs(removed, func() { call.Reply(resp) })
	})
}

func matchedBy(result controller.ACLsMatched) kmsg.DeleteACLsResponseResult {
	out := kmsg.NewDeleteACLsResponseResult()
	out.ErrorCode, out.ErrorMessage = int16(result.Code), text(result.Text)
	for _, b := range result.Removed {
		acl := kmsg.NewDeleteACLsResponseResultMatchingACL()
		acl.ResourceType, acl.ResourceName, acl.ResourcePatternType = kmsg.ACLResourceType(b.Pattern.Type), b.Pattern.Name, kmsg.ACLResourcePatternType(b.Pattern.Kind)
		acl.Principal, acl.Host, acl.Operation, acl.PermissionType = string(b.Principal), b.Host, kmsg.ACLOperation(b.Operation), kmsg.ACLPermissionType(b.Permission)
		out.MatchingACLs = append(out.MatchingACLs, acl)
	}
	return out
}

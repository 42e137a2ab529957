package controlapi

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

// CreateACLs v1–3. Each binding has its own result, and creating one again succeeds. Without an authorizer it fails.
func (h *Handlers) CreateACLs(r *kmsg.CreateACLsRequest, call *Call) {
	resp := r.ResponseKind().(*kmsg.CreateACLsResponse)
	resp.Results = make([]kmsg.CreateACLsResponseResult, len(r.Creations))
	if code, why := call.aclsRefused(access.Alter); code != perr.None {
		call.Fail(code, why)
		return
	}
	cmd := controller.CreateACLs{Bindings: make([]access.Binding, len(r.Creations)), Role: h.siteRole()}
	for i, c := range r.Creations {
		cmd.Bindings[i] = access.Binding{Pattern: access.Pattern{Type: access.ResourceType(c.ResourceType), Name: c.ResourceName, Kind: access.PatternType(c.ResourcePatternType)},
			Principal: access.Principal(c.Principal), Host: c.Host, Operation: access.Operation(c.Operation), Permission: access.Permission(c.PermissionType)}
	}
	shell.Ask(h.Cluster.ToController(), cmd, func(e controller.ACLsCreated, failed *shell.Failed) {
		if failed != nil {
			call.Fail(perr.RequestTimedOut, failed.Text)
			return
		}
		var warning string
		for i, result := range e.Results {
			resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = int16(result.Code), text(result.Text)
			if result.Code == perr.None && result.Text != "" {
				warning = result.Text
			}
		}
		if warning != "" { // Kafka's own tools do not show the message of a successful result
			h.Log.Warn("an ACL was created that has no effect", "principal", string(call.Principal), "reason", warning)
		}
		h.whenACLs(cmd.Bindings, func() { call.Reply(resp) })
	})
}

// whenACLs calls done when this broker's image agrees with the controller about these bindings, or after a second.
func (h *Handlers) whenACLs(list []access.Binding, done func()) {
	newest := h.Cluster.Newest().ACLs // the controller publishes before it replies
	h.whenSeen(func(img *image.Image) bool {
		return !slices.ContainsFunc(list, func(b access.Binding) bool { return img.ACLs.Has(b) != newest.Has(b) })
	}, done)
}

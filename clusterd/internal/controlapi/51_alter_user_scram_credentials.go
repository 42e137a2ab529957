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

// AlterUserScramCredentials v0 removes and sets credentials. Only the keys derived from a salted password leave this
// handler.
func (h *Handlers) AlterUserScramCredentials(r *kmsg.AlterUserSCRAMCredentialsRequest, call *Call) {
	resp := r.ResponseKind().(*kmsg.AlterUserSCRAMCredentialsResponse)
	if !call.MayCluster(access.Alter) {
		call.Fail(perr.ClusterAuthorizationFailed, perr.ClusterAuthorizationFailed.Message())
		return
	}
	cmd := controller.AlterCredentials{Role: h.siteRole()}
	for _, d := range r.Deletions {
		cmd.Changes = append(cmd.Changes, controller.CredentialChange{Of: access.UserMechanism{User: d.Name, Mechanism: access.Mechanism(d.Mechanism)}, Remove: true})
	}
	for _, u := range r.Upsertions {
		change := controller.CredentialChange{Of: access.UserMechanism{User: u.Name, Mechanism: access.Mechanism(u.Mechanism)}}
		if change.Of.Mechanism.Known() {
			change.Credential = change.Of.Mechanism.Salted(u.SaltedPassword, u.Salt, u.Iterations)
		}
		cmd.Changes = append(cmd.Changes, change)
	}
	shell.Ask(h.Cluster.ToController(), cmd, func(e controller.CredentialsAnswered, failed *shell.Failed) {
		if failed != nil {
			call.Fail(perr.RequestTimedOut, failed.Text)
			return
		}
		for _, result := range e.Results {
			resp.Results = append(resp.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{User: result.User, ErrorCode: int16(result.Code), ErrorMessage: text(result.Text)})
		}
		h.whenCredentials(cmd.Changes, func() { call.Reply(resp) })
	})
}

// whenCredentials calls done when this broker's image has the changes, or after a second, so that a login can follow.
func (h *Handlers) whenCredentials(changes []controller.CredentialChange, done func()) {
	newest := h.Cluster.Newest() // the controller publishes before it replies
	h.whenSeen(func(img *image.Image) bool {
		return !slices.ContainsFunc(changes, func(c controller.CredentialChange) bool {
			return !img.Credentials[c.Of].Equal(newest.Credentials[c.Of])
		})
	}, done)
}

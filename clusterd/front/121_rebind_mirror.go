package front

import (
	"fmt"
	"regexp"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

var userPrincipal = regexp.MustCompile(`^User:\S(.{0,1000}\S)?$`)

// RebindMirror v0 decides whose progress reports release acks, so it needs the same permission as changing ACLs.
func (f *Front) rebindMirror(r *messages.RebindMirrorRequest, from Client, slot *Slot) {
	reply := func(a registration.RebindAnswered) {
		slot.Reply(&messages.RebindMirrorResponse{Version: r.Version, ErrorCode: int16(a.Code), ErrorMessage: text(a.Text),
			ClusterId: string(a.Cluster), PreviousPrincipal: string(a.Previous)})
	}
	if !f.mayCluster(from, access.Alter) {
		reply(registration.RebindAnswered{Code: perr.ClusterAuthorizationFailed, Text: denial(from, access.Alter, access.Cluster, access.ClusterName)})
		return
	}
	if !userPrincipal.MatchString(r.Principal) || r.Principal == "User:*" {
		reply(registration.RebindAnswered{Code: perr.InvalidRequest, Text: fmt.Sprintf("invalid principal %.100q: name one user, as User:NAME", r.Principal)})
		return
	}
	request := registration.RebindMirror{Mirror: core.MirrorName(r.MirrorName), Principal: access.Principal(r.Principal), DryRun: r.DryRun}
	shell.Ask(f.cluster.ToRegistration(), request, func(answer registration.RebindAnswered, failed *shell.Failed) {
		if failed != nil {
			answer.Code = perr.CoordinatorNotAvailable
		}
		reply(answer)
	})
}

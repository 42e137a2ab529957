package controlapi

import (
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

// AlterClientQuotas v0–1 sets the limits of users and client ids. A null name is the default, and each entry has its own
// result.
func (h *Handlers) AlterClientQuotas(r *kmsg.AlterClientQuotasRequest, call *Call) {
	if !call.requireCluster(access.AlterConfigs) {
		return
	}
	resp := r.ResponseKind().(*kmsg.AlterClientQuotasResponse)
	cmd := controller.AlterQuotas{DryRun: r.ValidateOnly, Role: h.siteRole()}
	var at []int // the position of each of cmd's entries in the response
	for i, e := range r.Entries {
		out := kmsg.NewAlterClientQuotasResponseEntry()
		for _, part := range e.Entity {
			out.Entity = append(out.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
		}
		entity, why := quotaEntity(e.Entity)
		if why != "" {
			out.ErrorCode, out.ErrorMessage = int16(perr.InvalidRequest), text(why)
		} else {
			a := controller.QuotaAlteration{Entity: entity}
			for _, op := range e.Ops {
				a.Limits = append(a.Limits, controller.QuotaLimit{Key: op.Key, Value: op.Value, Remove: op.Remove})
			}
			cmd.Entries, at = append(cmd.Entries, a), append(at, i)
		}
		resp.Entries = append(resp.Entries, out)
	}
	shell.Ask(h.Cluster.ToController(), cmd, func(e controller.QuotasAnswered, failed *shell.Failed) {
		if failed != nil {
			for _, i := range at {
				resp.Entries[i].ErrorCode, resp.Entries[i].ErrorMessage = int16(perr.RequestTimedOut), text(failed.Text)
			}
			call.Reply(resp)
			return
		}
		for i, result := range e.Results {
			out := &resp.Entries[at[i]]
			out.ErrorCode, out.ErrorMessage = int16(result.Code), text(result.Text)
		}
		h.whenQuotas(cmd, e.Results, func() { call.Reply(resp) })
	})
}

// quotaEntity parses an entity, or returns why it is invalid.
func quotaEntity(parts []kmsg.AlterClientQuotasRequestEntryEntity) (e image.QuotaEntity, why string) {
	for _, p := range parts {
		var n *image.QuotaName
		switch p.Type {
		case quotaUser:
			n = &e.User
		case quotaClient:
			n = &e.Client
		default:
			return e, fmt.Sprintf("unsupported quota entity type %q; use user, client-id or both", p.Type)
		}
		if n.Kind != image.QuotaAbsent {
			return e, fmt.Sprintf("the entity names %s twice", p.Type)
		}
		if n.Kind = image.QuotaDefault; p.Name != nil {
			*n = image.QuotaName{Kind: image.QuotaNamed, Name: *p.Name}
		}
	}
	return e, ""
}

// whenQuotas calls done when this broker's image has the new quotas, or after a second.
func (h *Handlers) whenQuotas(cmd controller.AlterQuotas, results []controller.QuotaResult, done func()) {
	newest := h.Cluster.Newest() // the controller publishes before it replies
	h.whenSeen(func(img *image.Image) bool {
		for i, e := range cmd.Entries {
			if results[i].Code == perr.None && !maps.Equal(img.Quotas[e.Entity], newest.Quotas[e.Entity]) {
				return cmd.DryRun
			}
		}
		return true
	}, done)
}

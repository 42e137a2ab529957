package admin

import (
	"context"

	"lockstep/protocol/messages"
)

// Rebinding is the result of RebindMirror. Previous is empty if the mirror was unbound.
type Rebinding struct {
	Mirror    string `json:"mirror"`
	Cluster   string `json:"cluster"`
	Previous  string `json:"previousPrincipal"`
	Principal string `json:"principal"`
	DryRun    bool   `json:"dryRun"`
}

// RebindMirror changes the principal that may act for a mirror. Call it on the mirror's source.
func (c *Client) RebindMirror(ctx context.Context, mirror, principal string, dryRun bool) (Rebinding, error) {
	res, err := askIfSupported[*messages.RebindMirrorResponse](ctx, c, &messages.RebindMirrorRequest{MirrorName: mirror, Principal: principal, DryRun: dryRun})
	if err != nil {
		return Rebinding{}, err
	}
	return Rebinding{Mirror: mirror, Cluster: res.ClusterId, Previous: res.PreviousPrincipal, Principal: principal, DryRun: dryRun}, refusal(res.ErrorCode, res.ErrorMessage)
}

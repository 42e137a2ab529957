package admin

import (
	"context"

	"lockstep/protocol/messages"
)

// Diagnose has the cluster check a mirror's connection to its source. With host it also checks disks and limits: those
// of that source, or the cluster's own if mirror is empty.
func (c *Client) Diagnose(ctx context.Context, mirror string, host bool) ([]messages.DiagnoseMirrorResponseFinding, error) {
	resp, err := askIfSupported[*messages.DiagnoseMirrorResponse](ctx, c, &messages.DiagnoseMirrorRequest{MirrorName: mirror, Host: host})
	if err != nil {
		return nil, err
	}
	return resp.Findings, refusal(resp.ErrorCode, resp.ErrorMessage)
}

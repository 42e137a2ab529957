package admin

import (
	"context"
	"errors"
	"strings"

	"lockstep/protocol/messages"
	"lockstep/protocol/properties"
)

const copyIfAllowedSetting = "lockstep.copy.if.allowed"

// copyIfAllowed makes a mirror that was just created copy the users and quotas that its settings do not mention.
// Each kind takes a permission of its own, and release 0.3 refuses the setting, so a refusal only warns.
func (r *pairRun) copyIfAllowed(ctx context.Context, at *siteState, settings mirrorSettings) {
	if _, given := properties.MirrorSetting(settings, copyIfAllowedSetting); given {
		return
	}
	var granted []string
	for _, kind := range []struct{ name, setting string }{{"quotas", "lockstep.quotas.sync"}, {"users", "lockstep.scram.users.include"}} {
		if _, given := properties.MirrorSetting(settings, kind.setting); given {
			continue
		}
		wanted := strings.Join(append(granted, kind.name), ",")
		if err := at.client.ConfigureMirror(ctx, at.name, map[string]string{copyIfAllowedSetting: wanted}); err != nil {
			r.changed("Warning: cluster %s will not copy %s until its mirror has %s=%s: %v", at.cluster, kind.name, copyIfAllowedSetting, wanted, err)
			continue
		}
		granted = append(granted, kind.name)
	}
}

// LockedOut waits for a mirror to read its source once more, and lists the principals that could not log in or write
// here after a failover. The list is empty for a caller that may not describe the cluster.
func (c *Client) LockedOut(ctx context.Context, mirror string) (locked []LockedPrincipal, _ error) {
	_, err := c.describeMetadata(ctx, &messages.DescribeMirrorMetadataRequest{MirrorName: mirror, Compare: true})
	if errors.Is(err, ErrNoMetadataSync) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	report, err := c.DescribeMetadata(ctx, mirror, true)
	if err != nil {
		return nil, err
	}
	return PreviewApplications(report, func(string) bool { return true }).Principals, nil
}

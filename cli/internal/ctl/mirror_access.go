package ctl

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"lockstep/protocol/admin"
	"lockstep/protocol/properties"
)

func (c *mirrorsCommand) rebind(ctx context.Context, w io.Writer, cl *admin.Client) error {
	result, err := cl.RebindMirror(ctx, c.Mirror, c.Principal, c.DryRun)
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(w, result)
	}
	verb := "Bound"
	if c.DryRun {
		verb = "Would bind"
	}
	fmt.Fprintf(w, "%s mirror %s of cluster %s to %s (before: %s)\n", verb, printable(c.Mirror), printable(result.Cluster), printable(c.Principal), printable(cmp.Or(result.Previous, "unbound")))
	if result.Previous != c.Principal {
		fmt.Fprintln(w, "Producers of its SYNC topics wait until the destination logs in as that user")
	}
	return nil
}

// warnIfOffsetsOff reports that the cluster turned offset sync off because of the creator's ACLs.
func (c *mirrorsCommand) warnIfOffsetsOff(ctx context.Context, cl *admin.Client, config map[string]string) {
	if _, chosen := properties.MirrorSetting(config, "groups.include"); chosen {
		return
	}
	status, err := cl.DescribeMetadata(ctx, c.Mirror, false)
	if err != nil || status == nil {
		return // the mirror exists, but the cluster is older or this user may not describe it
	}
	for _, task := range status.Tasks {
		if task.Name == "group_offsets" && task.State == "OFF" {
			fmt.Fprintln(c.warnings, "Warning: group offsets are not copied, because you lack READ on some groups: set groups.include to your groups with --alter --mirror-config")
		}
	}
}

package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"lockstep/protocol/admin"
)

type action func(ctx context.Context, w io.Writer, cl *admin.Client) error

// action checks everything that can be checked without asking the cluster.
func (c *mirrorsCommand) action() (action, error) {
	chosen := map[string]action{}
	for _, a := range []struct {
		name string
		on   bool
		do   action
	}{
		{"--create", c.Create, c.create}, {"--start", c.Start, c.start}, {"--stop", c.Stop, c.stop}, {"--switchover", c.Switchover, c.switchover}, {"--failover", c.Failover, c.failover}, {"--alter", c.Alter, c.alter},
		{"--describe", c.Describe, c.describe}, {"--list", c.List, c.list}, {"--release-sync", c.ReleaseSync, c.release},
		{"--recover", c.Recover, c.recoverTopics}, {"--pause", c.Pause, c.pause}, {"--resume", c.Resume, c.resume}, {"--delete", c.Delete, c.deleteMirror},
		{"--failback", c.Failback, c.failback}, {"--confirm-settings", c.ConfirmSettings, c.confirmSettings}, {"--rebind", c.Rebind, c.rebind}, {"--prune", c.Prune, c.prune},
		{"--pair", c.Pair, c.pair}, {"--suspend-failover", c.SuspendFailover != nil, c.suspendFailover}, {"--resume-failover", c.ResumeFailover, c.suspendFailover},
	} {
		if a.on {
			chosen[a.name] = a.do
		}
	}
	names := slices.Sorted(maps.Keys(chosen))
	const actions = "--create, --start (--add), --stop (--remove), --switchover, --failover, --failback, --pause, --resume, --delete, --alter, --describe, --list, --recover, --release-sync, --rebind, --confirm-settings, --prune, --pair, --suspend-failover, --resume-failover"
	switch len(names) {
	case 0:
		return nil, fmt.Errorf("no action given: specify one of %s", actions)
	case 1:
	default:
		return nil, fmt.Errorf("%s cannot be combined: specify exactly one of %s", strings.Join(names, " and "), actions)
	}
	name := names[0]
	if c.Failback && (c.Preview || c.DryRun) {
		return nil, errors.New("--failback has no --preview or --dry-run: use --prepare, which stops before the writes move")
	}
	if c.Preview && name != "--switchover" && name != "--failover" && name != "--stop" {
		return nil, fmt.Errorf("--preview applies to --switchover, --failover and --stop, not to %s", name)
	}
	if c.DryRun && (c.Failover || c.Switchover || c.Stop) {
		return nil, fmt.Errorf("--dry-run applies to --release-sync: use --preview with %s", name)
	}
	if c.Force && !c.ReleaseSync && !c.Prune && !c.Failover && !c.Switchover && !c.Stop {
		return nil, fmt.Errorf("--force applies to --release-sync, --failover, --switchover, --stop and --prune, not to %s", name)
	}
	if c.Prepare && name != "--failback" {
		return nil, fmt.Errorf("--prepare applies to --failback, not to %s", name)
	}
	if c.Sources && name != "--describe" {
		return nil, fmt.Errorf("--sources applies to --describe, not to %s", name)
	}
	var errs []error
	refuse := func(wrong bool, format string, args ...any) {
		if wrong {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	suspends := c.SuspendFailover != nil || c.ResumeFailover
	refuse(c.Mirror == "" && !c.Describe && !c.List && !c.Pair && !suspends, "%s needs --mirror", name)
	refuse(suspends && len(c.Topics) > 0, "%s applies to the whole pair: remove --topics", name)
	if d := c.SuspendFailover; d != nil {
		refuse(*d < time.Second || *d > admin.MaxSuspension, "--suspend-failover %s is out of range: use 1s to 168h", *d)
	}
	refuse(c.Create && c.MirrorConfig == "", "%s needs --mirror-config", name)
	refuse((c.Start || c.Stop || c.Recover) && len(c.Topics) == 0, "%s needs --topics", name)
	refuse(c.Rebind && c.Principal == "", "%s needs --principal", name)
	if c.Alter {
		errs = append(errs, c.checkAlter())
	}
	refuse(name != "--release-sync" && (c.Hold || c.Unhold || c.Forget || c.DryRun && !c.Rebind && !c.Prune || c.AfterLease),
		"--hold, --unhold, --forget, --after-lease and --dry-run apply to --release-sync, not to %s", name)
	refuse(name != "--alter" && len(c.Include)+len(c.DropPatterns)+len(c.DeleteConfig) > 0,
		"--include, --drop-patterns and --delete-config apply to --alter, not to %s", name)
	refuse(name != "--alter" && name != "--start" && !c.Pair && len(c.Exclude) > 0,
		"--exclude applies to --start, --pair and --alter, not to %s: select the topics with --topics", name)
	refuse(c.Principal != "" && !c.Rebind,
		"--principal applies to --rebind, not to %s", name)
	refuse(c.Prune && c.Force && len(c.Topics) == 0,
		"--prune --force needs --topics: an ORPHANED copy may hold the only copy of acknowledged records")
	refuse(c.Rebind && len(c.Topics) > 0,
		"--rebind applies to the whole mirror: remove --topics")
	refuse(c.Delete && len(c.Topics) > 0,
		"--delete removes the whole mirror: remove --topics, or use --stop for single topics")
	refuse(c.AcceptSource && !c.Recover && !c.Start && !c.Pair && !c.Failback,
		"--accept-source applies to --recover, --start, --pair and --failback, not to %s", name)
	refuse(c.Failback && c.Async,
		"--failback always ends SYNC: remove --async, and use --alter --async afterwards")
	refuse(c.Pair && c.Async,
		"--pair makes topics SYNC: remove --async")
	refuse(!c.Pair && c.SourceServer+c.ReverseConfig != "",
		"--source-server and --reverse-config apply to --pair, not to %s", name)
	refuse(!c.Pair && c.Writer != "",
		"--writer applies to --pair, not to %s", name)
	refuse(c.SourceConfig != "" && !c.Sync && !c.Pair && !c.Failback,
		"--source-config requires --sync, --pair or --failback: this tool does not contact the source otherwise")
	refuse(c.Forget && (c.Hold || c.Unhold || len(c.Topics) > 0),
		"--forget applies to the whole mirror: remove --topics, --hold and --unhold")
	refuse(c.AfterLease && (c.Unhold || c.Force),
		"--after-lease cannot be combined with --unhold or --force")
	return chosen[name], errors.Join(errs...)
}

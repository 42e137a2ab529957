package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"lockstep/protocol/admin"
	"lockstep/protocol/properties"
)

// pair protects topics between --bootstrap-server and --source-server.
func (c *mirrorsCommand) pair(ctx context.Context, w io.Writer, cl *admin.Client) error {
	if err := c.findOtherSite(ctx, cl); err != nil {
		return err
	}
	seeds, err := properties.BootstrapServers(c.SourceServer)
	if err != nil {
		return fmt.Errorf("--source-server %s: %w", c.SourceServer, err)
	}
	source, err := c.host.dial(seeds, "--source-config", c.SourceConfig)
	if err != nil {
		return err
	}
	defer source.Close()
	run := admin.Pair{
		Destination: admin.PairSite{Client: cl, Address: c.BootstrapServer}, Source: admin.PairSite{Client: source, Address: c.SourceServer},
		Mirror: c.Mirror, Topics: c.Topics, Exclude: c.Exclude, Writer: c.Writer, AcceptSource: c.AcceptSource, Progress: c.pairProgress(c.progress(w)),
		Now: c.host.Env.Now,
	}
	if c.MirrorConfig != "" {
		if run.Destination.Config, err = propertiesOf("--mirror-config", c.MirrorConfig); err != nil {
			return err
		}
	}
	if c.ReverseConfig != "" {
		if run.Source.Config, err = propertiesOf("--reverse-config", c.ReverseConfig); err != nil {
			return err
		}
	}
	waiting, cancel := c.host.Env.WithTimeout(ctx, c.Timeout)
	defer cancel()
	result, err := run.Run(waiting)
	if err == nil && result.Protected {
		warnOfLockedOut(waiting, c.warnings, result, cl, source)
	}
	timedOut, state := errors.Is(err, context.DeadlineExceeded) && result.Reason != "", "the pair is not protected"
	if result.Witness {
		state = "automatic failover is not ready"
	}
	if result.Witness && (err == nil || timedOut) {
		failure := cmp.Or(checkSite(ctx, c.warnings, result.Mirror, cl, "--mirror-config"), checkSite(ctx, c.warnings, result.Mirror, source, "--reverse-config"))
		if result.Ready && failure != "" {
			result.Ready, result.Reason = false, failure
		}
	}
	if err == nil {
		c.warnOfSuspendedCleanup(ctx, result, cl, source)
	}
	if result.ThrottledRate != "" {
		printWarnings(c.warnings, []string{fmt.Sprintf("the mirror is throttled to %s bytes per second, and acks=all writes wait for that: to lift the limit, "+
			"run --alter --mirror %s --delete-config replication.throttled.rate at cluster %s", printable(result.ThrottledRate), admin.ShellQuote(result.Mirror), printable(result.Destination))})
	}
	switch {
	case timedOut && c.AcceptSource:
		err = fmt.Errorf("%w after --timeout %s: %s: %s; to continue, run the command again without --accept-source, so that it asks about any other records", errUnwanted, c.Timeout, state, printable(result.Reason))
	case timedOut:
		err = fmt.Errorf("%w after --timeout %s: %s: %s; run the same command again to continue", errUnwanted, c.Timeout, state, printable(result.Reason))
	case err != nil:
		return err
	case result.Reason != "":
		err = fmt.Errorf("%w: %s: %s", errUnwanted, state, printable(result.Reason))
	case !result.Witness:
		printWrapped(c.progress(w), "", fmt.Sprintf("Protected. %s takes the writes, and %s is the standby with mirror %s. Without a witness, a failover needs an operator.",
			result.Source, result.Destination, result.Mirror))
	default:
		printWrapped(c.progress(w), "", fmt.Sprintf("Automatic failover: ready. %s takes the writes, %s is the standby, and the timeout is %s.",
			result.Source, result.Destination, time.Duration(result.TimeoutMs)*time.Millisecond))
	}
	if c.JSON {
		return errors.Join(err, printJSON(w, result))
	}
	return err
}

// warnOfSuspendedCleanup names the one decision that a pair leaves to the operator, because it can delete records.
func (c *mirrorsCommand) warnOfSuspendedCleanup(ctx context.Context, result admin.PairResult, sites ...*admin.Client) {
	for _, site := range sites {
		if sync, err := site.DescribeMetadata(ctx, result.Mirror, false); err == nil && admin.AwaitsSettings(sync, 0) {
			printWarnings(c.warnings, []string{fmt.Sprintf("retention and compaction are suspended since a failover: check the settings of the topics, and run --confirm-settings --mirror %s at cluster %s",
				admin.ShellQuote(result.Mirror), printable(result.Source))})
			return
		}
	}
}

// warnOfLockedOut names the principals of the writer that the standby would refuse.
func warnOfLockedOut(ctx context.Context, w io.Writer, pair admin.PairResult, standby, other *admin.Client) {
	cluster, err := standby.ClusterID(ctx)
	if cluster != pair.Destination {
		standby = other
	}
	var locked []admin.LockedPrincipal
	if err == nil {
		locked, err = standby.LockedOut(ctx, pair.Mirror)
	}
	if err != nil {
		printWarnings(w, []string{"cannot tell who could log in after a failover: " + printable(err.Error())})
	}
	for _, p := range locked {
		printWarnings(w, []string{printable(fmt.Sprintf("after a failover, %s could not log in or write at cluster %s: %s", p.Principal, pair.Destination, p.Reason))})
	}
	if len(locked) > 0 {
		printWrapped(w, "", "Create their users and ACLs there, or let the mirror copy them. A source exports users only to the principals in lockstep.scram.export.principals.")
	}
}

// findOtherSite takes a missing --source-server from this cluster's mirror.
func (c *mirrorsCommand) findOtherSite(ctx context.Context, cl *admin.Client) error {
	if c.SourceServer != "" {
		return nil
	}
	mirrors, err := cl.DescribeTopics(ctx)
	if err != nil {
		return err
	}
	mirrors = slices.DeleteFunc(mirrors, func(m mirrorInfo) bool { return c.Mirror != "" && m.MirrorName != c.Mirror })
	if len(mirrors) == 0 || slices.ContainsFunc(mirrors, func(m mirrorInfo) bool { return m.SourceClusterId != mirrors[0].SourceClusterId }) {
		return errors.New("--pair needs --source-server, because the mirrors of this cluster do not say which the other site is")
	}
	c.SourceServer = mirrors[0].SourceBootstrap
	return nil
}

// pairProgress prints every change, and every few seconds what the pair is waiting for.
func (c *mirrorsCommand) pairProgress(w io.Writer) func(string, bool) {
	printed := c.host.Env.Now()
	return func(text string, waiting bool) {
		switch {
		case !waiting:
			fmt.Fprintln(w, indented(printable(text)))
		case c.host.Env.Since(printed) >= 2*time.Second:
			fmt.Fprintln(w, indented("Waiting: "+printable(text)))
			printed = c.host.Env.Now()
		}
	}
}

// checkSite warns of what would only show later: the login and rights of the idle mirror, the witness, and clients that
// cannot follow. It returns the first failure, or "". configFlag sets the site's mirror.
func checkSite(ctx context.Context, w io.Writer, mirror string, site *admin.Client, configFlag string) string {
	cluster, idErr := site.ClusterID(ctx)
	own, ownErr := diagnose(ctx, site, "", true)
	link, linkErr := diagnose(ctx, site, mirror, false)
	if err := cmp.Or(idErr, linkErr, ownErr); err != nil {
		printWarnings(w, []string{"the set-up was not fully checked: " + err.Error()})
	}
	own = slices.DeleteFunc(own, func(f finding) bool { return f.Check != "witness" && f.Check != "service" })
	findings := slices.DeleteFunc(append(own, link...), func(f finding) bool { return f.Status == "OK" || f.Status == "SKIP" })
	if len(findings) > 0 {
		printWarnings(w, []string{fmt.Sprintf("cluster %s needs attention; clusterctl doctor repeats these checks.", cluster)})
		printFindings(w, findings)
	}
	switch i := slices.IndexFunc(findings, func(f finding) bool { return f.Status == "FAIL" }); {
	case i < 0:
		return ""
	case findings[i].Mirror == "":
		return fmt.Sprintf("cluster %s fails the check %q", cluster, findings[i].Check)
	default:
		return fmt.Sprintf("the mirror at cluster %s fails the check %q: repeat the command with its address and login in %s, and grant that user its permissions",
			cluster, findings[i].Check, configFlag)
	}
}

// printWitnessNote tells a preview of a failover what the witness means for it.
func (c *mirrorsCommand) printWitnessNote(ctx context.Context, cl *admin.Client) {
	switch state, err := cl.AutomaticFailover(ctx); {
	case err != nil:
		printWarnings(c.warnings, []string{"cannot tell whether the mirror has a witness: " + err.Error()})
	case !state.Witness || state.Mirror != c.Mirror:
	case c.Stop || c.Force:
		printWarnings(c.warnings, []string{"this does not ask the witness, so both sites can end up accepting writes"})
	case state.Ready:
		printWrapped(c.warnings, "", "Automatic failover: ready. The standby takes over by itself if the source is lost.")
	default:
		printWrapped(c.warnings, "", "Automatic failover: not ready: "+state.Reason+
			". The witness refuses a failover that could lose acknowledged records, unless the witness itself was restored from a backup; --force skips it.")
	}
}

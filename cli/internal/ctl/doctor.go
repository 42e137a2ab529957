package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/wire"
)

type doctorCommand struct {
	clientFlags
	Mirror string `placeholder:"NAME" help:"Check only this mirror (default: all mirrors of the cluster)."`
	Strict bool   `help:"Exit with code 2 on warnings too."`
}

type finding struct {
	Mirror string `json:"mirror"` // empty for the checks of the cluster itself
	Check  string `json:"check"`
	Status string `json:"status"`
	Detail string `json:"detail"`
	Remedy string `json:"remedy"`
}

func (c *doctorCommand) Run(w io.Writer) error {
	cl, err := Host{}.connect(c.BootstrapServer, c.CommandConfig)
	if err != nil {
		return err
	}
	defer cl.Close()
	mirrors, err := c.mirrors(cl)
	var unlisted []finding
	if refusedWith(err, perr.NotController) {
		unlisted = []finding{{Check: "nodes", Status: "FAIL", Detail: "the site has no controller, so its mirrors were not checked",
			Remedy: "clusterctl status and the nodes' logs name the cause"}}
	} else if err != nil {
		return err
	}
	text := w
	if c.JSON {
		text = io.Discard
	}
	var all []finding
	host := true
	for _, mirror := range append([]string{""}, mirrors...) {
		if mirror == "" {
			fmt.Fprintln(text, "This site")
		} else {
			fmt.Fprintf(text, "\nSource of mirror %s\n", printable(mirror))
		}
		ctx, cancel := context.WithTimeout(context.Background(), c.Timeout)
		findings, err := diagnose(ctx, cl, mirror, host)
		if mirror == "" && err == nil {
			findings = slices.Concat(findings, unlisted, checkProtection(ctx, cl))
		}
		cancel()
		if refusedWith(err, perr.ClusterAuthorizationFailed) && len(mirrors) > 0 {
			host, findings = false, []finding{{Check: "host", Status: "SKIP", Detail: "disks and limits were not checked", Remedy: err.Error()}}
		} else if err != nil {
			return err
		}
		printFindings(text, findings)
		all = append(all, findings...)
	}
	if len(mirrors) == 0 && unlisted == nil {
		fmt.Fprintln(text, "\nNo mirrors found. To check a pair of sites, run this against the destination.")
	}
	if c.JSON {
		if err := printJSON(w, all); err != nil {
			return err
		}
	}
	count := map[string]int{}
	for _, f := range all {
		count[f.Status]++
	}
	if count["FAIL"] > 0 || c.Strict && count["WARN"] > 0 {
		return fmt.Errorf("%w: %d failure(s), %d warning(s)", errUnwanted, count["FAIL"], count["WARN"])
	}
	return nil
}

func (c *doctorCommand) mirrors(cl *admin.Client) (names []string, err error) {
	if c.Mirror != "" {
		return []string{c.Mirror}, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.Timeout)
	defer cancel()
	listed, err := cl.List(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the mirrors of %s: %w", c.BootstrapServer, err)
	}
	for _, m := range listed {
		names = append(names, m.MirrorName)
	}
	slices.Sort(names)
	return names, nil
}

// checkProtection asks the controller. The other checks of a site run on whichever node receives them.
func checkProtection(ctx context.Context, cl *admin.Client) []finding {
	pair, err := cl.AutomaticFailover(ctx)
	findings := heldAcks(ctx, cl, pair)
	switch {
	case err != nil && len(findings) == 0:
		return []finding{{Check: "failover", Status: "SKIP", Detail: "automatic failover was not checked", Remedy: err.Error()}}
	case pair.Ready:
		return append(findings, finding{Check: "failover", Status: "OK", Detail: "automatic failover: ready"})
	case pair.Witness:
		return append(findings, finding{Check: "failover", Status: "FAIL", Detail: "automatic failover: not ready: " + pair.Reason,
			Remedy: `see "When it is not ready" in docs/automatic-failover.md`})
	}
	return findings
}

// heldAcks reports each destination that has stopped this cluster's producers.
func heldAcks(ctx context.Context, cl *admin.Client, pair admin.AutomaticFailover) (findings []finding) {
	sources, err := cl.Sources(ctx)
	if err != nil {
		return []finding{{Check: "acks", Status: "SKIP", Detail: "waiting producers were not checked", Remedy: err.Error()}}
	}
	reported := map[string]bool{}
	for _, s := range sources {
		for _, r := range s.Registrations {
			if s.Standing == "PRIMARY" && r.Registered && r.HoldsMs >= silentMs && !reported[r.MirrorName] {
				reported[r.MirrorName] = true
				findings = append(findings, finding{Check: "acks", Status: "FAIL",
					Detail: fmt.Sprintf("producers of topic %q have waited %s for mirror %s of cluster %s", s.TopicName, ago(r.HoldsMs), r.MirrorName, r.ClusterId),
					Remedy: fmt.Sprintf("run clusterctl doctor against cluster %s, or give up zero RPO here with clusterctl mirrors --release-sync --mirror %s", r.ClusterId, wire.ShellQuote(r.MirrorName))})
				if pair.Witness && pair.Mirror == r.MirrorName {
					findings[len(findings)-1].Remedy = fmt.Sprintf("the mirror should be released automatically after %s; if it is not, clusterctl status says what to do", ago(pair.TimeoutMs))
				}
			}
		}
	}
	return findings
}

func refusedWith(err error, code perr.Code) bool {
	refusal, ok := errors.AsType[*admin.Error](err)
	return ok && refusal.Code == code
}

func diagnose(ctx context.Context, cl *admin.Client, mirror string, host bool) (findings []finding, err error) {
	found, err := cl.Diagnose(ctx, mirror, host)
	for _, f := range found {
		findings = append(findings, finding{mirror, f.Check, f.Status, f.Detail, f.Remedy})
	}
	return findings, err
}

func printFindings(w io.Writer, findings []finding) {
	const margin = 21
	for _, f := range findings {
		lines := wrap(printable(f.Detail), screen-margin)
		if f.Remedy != "" {
			lines = append(lines, wrap("Remedy: "+printable(f.Remedy), screen-margin)...)
		}
		label := printable(fmt.Sprintf("  %-4s  %s", f.Status, f.Check))
		for _, line := range lines {
			fmt.Fprintf(w, "%-*s%s\n", margin, label, line)
			label = ""
		}
	}
}

// checkNewMirror only warns: a mirror may be created before its firewall rules and ACLs.
func checkNewMirror(ctx context.Context, w io.Writer, cl *admin.Client, mirror string) {
	findings, err := diagnose(ctx, cl, mirror, false)
	if err != nil && !refusedWith(err, perr.UnsupportedVersion) {
		fmt.Fprintf(w, "Warning: the connection to the source was not checked: %s\n", printable(err.Error()))
	}
	findings = slices.DeleteFunc(findings, func(f finding) bool { return f.Status == "OK" || f.Status == "SKIP" })
	if len(findings) > 0 {
		fmt.Fprintln(w, "Warning: the connection to the source needs attention; clusterctl doctor repeats these checks.")
		printFindings(w, findings)
	}
}

// printLinks shows how each mirror with SYNC topics reports its progress to the source.
func printLinks(w io.Writer, mirrors []messages.DescribeClusterMirrorsResponseMirror) {
	for _, m := range mirrors {
		if m.Link == "" || !slices.ContainsFunc(m.Topics, func(t messages.DescribeClusterMirrorsResponseTopic) bool { return t.DesiredMirrorType == admin.Sync }) {
			continue
		}
		state := "NATS at " + m.NatsUrl
		switch {
		case m.Link == "NATS_OPEN":
			state += ", not authenticated"
		case m.Link == "NATS":
			state += ", authenticated"
		case m.NatsUrl != "":
			state = fmt.Sprintf("in band, over the Kafka port (%s: %s)", m.NatsUrl, m.LinkError)
		default:
			state = fmt.Sprintf("in band, over the Kafka port (%s)", m.LinkError)
		}
		fmt.Fprintln(w, indented(printable(fmt.Sprintf("Link of mirror %s: %s", m.MirrorName, state))))
	}
}

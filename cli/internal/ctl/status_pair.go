package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"lockstep/protocol/admin"
)

// pairStatus is the output of status with --other-http.
type pairStatus struct {
	Verdict  admin.Protection `json:"verdict"`
	Cause    string           `json:"cause,omitempty"`
	Headline string           `json:"headline"`
	Sites    [2]siteStatus    `json:"sites"`
}

// siteStatus has either a status or an error.
type siteStatus struct {
	Address string        `json:"address"`
	Status  *admin.Status `json:"status,omitempty"`
	Error   string        `json:"error,omitempty"`
}

func (c *statusCommand) runForPair(w io.Writer) error {
	var sites [2]siteStatus
	var errs [2]error
	var asked sync.WaitGroup
	for i, address := range []httpAddress{c.httpAddress, {HTTP: c.OtherHTTP, CommandConfig: cmp.Or(c.OtherConfig, c.CommandConfig)}} {
		asked.Go(func() {
			status, err := address.status()
			if errs[i] = err; err != nil {
				sites[i] = siteStatus{Address: address.HTTP, Error: err.Error()}
			} else {
				sites[i] = siteStatus{Address: address.HTTP, Status: &status}
			}
		})
	}
	asked.Wait()
	switch a, b := sites[0].Status, sites[1].Status; {
	case a == nil && b == nil:
		return errors.Join(errs[:]...)
	case a != nil && b != nil && a.Site == b.Site:
		return fmt.Errorf("--http %s and --other-http %s are both site %q: give an address of the other site", c.HTTP, c.OtherHTTP, a.Site)
	}
	pair := judgePair(sites)
	if !c.JSON {
		printPairStatus(w, pair)
	} else if err := printJSON(w, pair); err != nil {
		return err
	}
	return c.judge(pair.Verdict)
}

// judgePair gives the worse of two verdicts, unless the sites together show more. At least one site has a status.
func judgePair(sites [2]siteStatus) pairStatus {
	a, b := sites[0].Status, sites[1].Status
	worst := cmp.Or(a, b)
	if a != nil && b != nil && b.Verdict.Compare(a.Verdict) < 0 {
		worst = b
	}
	pair := pairStatus{worst.Verdict, worst.Cause, worst.Headline, sites}
	switch {
	case a == nil || b == nil:
		// A site notices the loss of the other only after the claim lease.
		if worst.Verdict.Compare(admin.ProtectionUnknown) > 0 {
			pair = pairStatus{admin.ProtectionUnknown, "no-answer", "Protection is not confirmed: one site did not respond", sites}
		}
	case bothWrite(a, b):
		pair = pairStatus{admin.ProtectionLost, "two-writers",
			fmt.Sprintf("Not protected: both %s and %s accept writes. Keep producers at one site, and run clusterctl mirrors --pair", a.Site, b.Site), sites}
	case !linked(a, b) && !linked(b, a):
		pair = pairStatus{admin.ProtectionLost, "unpaired",
			fmt.Sprintf("Not protected: no mirror connects %s and %s. Run clusterctl mirrors --pair", a.Site, b.Site), sites}
	}
	return pair
}

func linked(s, other *admin.Status) bool {
	return slices.ContainsFunc(s.Links, func(l admin.Link) bool { return l.Source == other.Site || l.Destination == other.Site })
}

// bothWrite reports whether clients can reach writable forms of the same topics at both sites.
func bothWrite(a, b *admin.Status) bool {
	serves := func(s *admin.Status) bool {
		return slices.ContainsFunc(s.ServicePorts, func(p admin.ServicePort) bool { return p.Open })
	}
	leftWithoutFence := func(s, other *admin.Status) bool {
		return slices.ContainsFunc(s.Problems, func(p admin.Problem) bool {
			return slices.Contains([]string{"two-writers", "stopped", "split-brain"}, p.Code) && p.Source == other.Site
		})
	}
	return a.Role == admin.RoleWriter && b.Role == admin.RoleWriter && (serves(a) && serves(b) || leftWithoutFence(a, b) || leftWithoutFence(b, a))
}

func printPairStatus(w io.Writer, pair pairStatus) {
	printWrapped(w, "", pair.Headline)
	fmt.Fprintln(w)
	rows := table{heads: []string{"SITE", "ROLE", "VERDICT", "CAUSE", "BROKERS", "AUTOMATIC-FAILOVER"}, names: []int{0}}
	for _, site := range pair.Sites {
		s, failover := site.Status, "no witness"
		if s == nil {
			rows.add(site.Address, "-", "NO ANSWER", "-", "-", "-")
			continue
		}
		if f := s.AutomaticFailover; f != nil && f.Ready {
			failover = "ready"
		} else if f != nil {
			failover = "not ready"
		}
		rows.add(s.Site, cmp.Or(string(s.Role), "-"), string(s.Verdict), cmp.Or(s.Cause, "-"), fmt.Sprintf("%d of %d", s.LiveBrokers, s.Brokers), failover)
	}
	rows.print(w)
	for _, site := range pair.Sites {
		if site.Status != nil {
			printLastMove(w, site.Status)
		}
	}
	for _, site := range pair.Sites {
		if site.Status == nil {
			fmt.Fprintln(w)
			printWrapped(w, "", site.Error)
			continue
		}
		for _, p := range site.Status.Problems {
			p.Title = "at " + site.Status.Site + ": " + p.Title
			printProblem(w, p)
		}
	}
}

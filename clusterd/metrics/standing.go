package metrics

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"lockstep/protocol/admin"
)

var (
	siteVerdict = describe("kafka_server_site_verdict", "Always 1, at the controller. The verdict of clusterctl status, and the code of the first problem that it lists, if any.", "cluster_id", "verdict", "cause")
	siteRole    = describe("kafka_server_site_role", "Always 1, at the controller. The role is standby if the site copies another, mixed if it is also a source, moved if another site has taken over from it, and otherwise writer.", "cluster_id", "role")
)

// Standing collects what clusterctl status says of a site. The function returns false if this process cannot tell.
type Standing func() (admin.Status, bool)

// Describe implements prometheus.Collector.
func (Standing) Describe(to chan<- *prometheus.Desc) { declare(to, siteVerdict, siteRole) }

// Collect implements prometheus.Collector.
func (s Standing) Collect(to chan<- prometheus.Metric) {
	status, known := s()
	if !known {
		return
	}
	cause := ""
	if len(status.Problems) > 0 && status.Verdict != admin.ProtectionFull {
		cause = status.Problems[0].Code
	}
	gauge(to, siteVerdict, 1, status.Site, string(status.Verdict), cause)
	gauge(to, siteRole, 1, status.Site, role(status))
}

func role(s admin.Status) string {
	inUse := func(l admin.Link) bool { return !l.Ended && len(l.Topics) > 0 }
	copies := slices.ContainsFunc(s.Links, func(l admin.Link) bool { return inUse(l) && l.Destination == s.Site })
	copied := slices.ContainsFunc(s.Links, func(l admin.Link) bool { return inUse(l) && l.Source == s.Site })
	switch {
	case copies && copied:
		return "mixed"
	case copies:
		return "standby"
	case s.Topics[admin.ProtectionMoved] > 0:
		return "moved"
	default:
		return "writer"
	}
}

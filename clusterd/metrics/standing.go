package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"lockstep/protocol/admin"
)

var (
	siteVerdict     = describe("kafka_server_site_verdict", "Always 1, at the controller. The verdict of clusterctl status, and the code of the first problem that it lists, if any.", "cluster_id", "verdict", "cause")
	siteRole        = describe("kafka_server_site_role", "Always 1, at the controller. The role is standby if the site copies another, mixed if it is also a source, moved if another site has taken over from it, and otherwise writer.", "cluster_id", "role")
	siteUnprotected = describe("kafka_server_site_unprotected_topics", "Topics that are meant to be SYNC, or were until a move or stop, and that clusterctl status does not call PROTECTED. Only the controller reports it.", "cluster_id")
)

// Standing collects what clusterctl status says of a site. The function returns false if this process cannot tell.
type Standing func() (admin.Status, bool)

// Describe implements prometheus.Collector.
func (Standing) Describe(to chan<- *prometheus.Desc) {
	declare(to, siteVerdict, siteRole, siteUnprotected)
}

// Collect implements prometheus.Collector.
func (s Standing) Collect(to chan<- prometheus.Metric) {
	status, known := s()
	if !known {
		return
	}
	gauge(to, siteVerdict, 1, status.Site, string(status.Verdict), status.Cause)
	gauge(to, siteRole, 1, status.Site, string(status.Role))
	gauge(to, siteUnprotected, float64(status.Unprotected), status.Site)
}

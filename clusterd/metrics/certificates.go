package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"lockstep/clusterd/internal/certs"
)

var (
	certificateExpiry = describe("kafka_server_certificate_expires_seconds", "Seconds until a loaded certificate or CA expires; negative once it has expired.", "use", "kind", "subject", "serial")
	certificateFailed = describe("kafka_server_certificate_reload_failed", "1 while the files cannot be loaded; clusterctl doctor gives the reason.", "use")
)

// Certificates collects the expiry of what the function lists at each scrape.
type Certificates func() []certs.Use

// Describe implements prometheus.Collector.
func (Certificates) Describe(to chan<- *prometheus.Desc) {
	declare(to, certificateExpiry, certificateFailed)
}

// Collect implements prometheus.Collector.
func (list Certificates) Collect(to chan<- prometheus.Metric) {
	now := time.Now()
	for _, u := range list() {
		gauge(to, certificateFailed, one(u.Err != nil), u.Name)
		for _, e := range u.Entries(now) {
			gauge(to, certificateExpiry, e.Expires.Sub(now).Seconds(), u.Name, e.Kind(), e.Subject, e.Serial)
		}
	}
}

package metrics

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	failoverReady     = describe(prefix+"automatic_failover_ready", "1 if writes would resume without an operator after the loss of either site. Only the controller of a site with a witness reports 1.", "mirror", "cluster_id")
	failoverSuspended = describe(prefix+"automatic_failover_suspended", "1 while an operator has suspended automatic releases and failovers. Only the controller reports 1.", "mirror", "cluster_id")
	witnessLatency    = describe(prefix+"witness_latency_seconds", "How long the controller's newest successful read from the witness took.", "mirror", "cluster_id")
	witnessSize       = describe(prefix+"witness_size_bytes", "Size of the witness's database file, to which its quota applies. Only the controller reports it.", "mirror", "cluster_id")
	witnessQuota      = describe(prefix+"witness_quota_bytes", "The witness's --quota-backend-bytes. Only the controller reports it.", "mirror", "cluster_id")
)

type failover struct{ Process }

// Describe implements prometheus.Collector.
func (failover) Describe(to chan<- *prometheus.Desc) {
	declare(to, failoverReady, failoverSuspended, witnessLatency, witnessSize, witnessQuota)
}

// Collect implements prometheus.Collector. Every node reports, so that a site without a controller shows as not ready.
func (f failover) Collect(to chan<- prometheus.Metric) {
	status, witnessed := f.Witness.Status()
	if !witnessed {
		return
	}
	labels := []string{string(status.Mirror), string(f.Cluster.ID())}
	gauge(to, failoverReady, one(status.Ready), labels...)
	gauge(to, failoverSuspended, one(!status.SuspendedUntil.IsZero()), labels...)
	if status.Latency > 0 {
		gauge(to, witnessLatency, status.Latency.Seconds(), labels...)
	}
	if size, err := f.Witness.Size(context.Background()); err == nil {
		gauge(to, witnessSize, float64(size.Size), labels...)
		if size.Quota > 0 {
			gauge(to, witnessQuota, float64(size.Quota), labels...)
		}
	}
}

package daemon

import (
	"context"

	"lockstep/clusterd/internal/console"
	"lockstep/clusterd/metrics"
)

// Report is a site's status with the state of each topic.
type Report = console.Report

// Inspect returns what the console shows, for a site that Host started. In a multi-node site, call it on the controller.
func (d *Daemon) Inspect(ctx context.Context) Report {
	return console.Inspect(ctx, console.Options{Cluster: d.cluster, Metadata: d.metadata, Witness: d.witness, ThrottledRate: d.throttledRate()})
}

// Monitor returns the topics that /health/mirrors lists as unhealthy, and the gauges of [metrics.Process.Protection].
func (d *Daemon) Monitor() (unhealthy []string, gauges map[string]float64) {
	for _, t := range (&httpServer{daemon: d}).health().Topics {
		unhealthy = append(unhealthy, t.Topic)
	}
	return unhealthy, metrics.Process{Cluster: d.cluster, Fetchers: d.fetchers, Witness: d.witness}.Protection()
}

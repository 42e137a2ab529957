package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// maxSamples bounds the series of a simulated site.
const maxSamples = 1 << 10

// Protection returns the gauges on which the alerts about protection rest, keyed by "rpo TOPIC" and "ready".
// Unlike a scrape it starts no goroutine, so a simulation can call it for a small site.
func (p Process) Protection() map[string]float64 {
	samples := make(chan prometheus.Metric, maxSamples)
	d := destination{p}
	for _, name := range p.Cluster.Mirrors() {
		if m, ok := d.mirror(name); ok && m.Exists {
			d.collect(samples, m, false)
		}
	}
	failover{p}.Collect(samples)
	close(samples)
	values := map[string]float64{}
	for sample := range samples {
		var written dto.Metric
		key, wanted := map[*prometheus.Desc]string{rpo: "rpo", failoverReady: "ready"}[sample.Desc()]
		if !wanted || sample.Write(&written) != nil {
			continue
		}
		for _, label := range written.GetLabel() {
			if label.GetName() == "topic" {
				key += " " + label.GetValue()
			}
		}
		if old, twice := values[key]; !twice || written.GetGauge().GetValue() < old { // an ended mirror may still list the topic
			values[key] = written.GetGauge().GetValue()
		}
	}
	return values
}

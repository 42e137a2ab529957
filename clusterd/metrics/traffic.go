package metrics

import (
	"reflect"
	"strings"
	"unicode"

	"github.com/prometheus/client_golang/prometheus"

	"lockstep/actors/bus"
	"lockstep/actors/fetcher"
)

// traffic is what fetchers and bus count, one metric per field of their Counts: a new counter shows up
// here by itself.
type traffic struct {
	fetchers *fetcher.Fetchers
	bus      *bus.Bus
}

// Describe sends nothing: the metrics follow from the fields.
func (traffic) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (t traffic) Collect(to chan<- prometheus.Metric) {
	collectCounts(to, "lockstep_fetcher_", t.fetchers.Counts())
	collectCounts(to, "lockstep_bus_", t.bus.Counts())
	for name, link := range t.bus.Links() {
		gauge(to, natsUp, one(link.Err == nil), string(name))
	}
}

var natsUp = describe("lockstep_mirror_nats_up", "1 while the mirror's source responds over NATS, 0 while the mirror uses the Kafka port alone.", "mirror")

func collectCounts(to chan<- prometheus.Metric, prefix string, counts any) {
	v := reflect.ValueOf(counts)
	for i := range v.NumField() {
		name := prefix + snake(v.Type().Field(i).Name) + "_total"
		counter(to, describe(name, "Diagnostic counter of the mirror fetchers (lockstep_fetcher) or NATS links (lockstep_bus), since startup."), v.Field(i).Int())
	}
}

func snake(name string) string {
	var b strings.Builder
	for i, r := range name {
		if unicode.IsUpper(r) && i > 0 {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}

package metrics

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"lockstep/clusterd/internal/descriptors"
)

// resources shows how close the process is to running out of disk space and file descriptors.
type resources struct{ Process }

var (
	volumeFull         = describe("kafka_log_volume_full", "1 while the broker's volume has less free space than its reserve and accepts no new records.", "broker")
	volumeFree         = describe("kafka_log_volume_free_bytes", "Free space on the file system of the broker's volume.", "broker")
	volumeSize         = describe("kafka_log_volume_size_bytes", "Size of the file system of the broker's volume.", "broker")
	fsyncTime          = describe("kafka_log_fsync_time_ms", "Duration of each fsync of the broker's commit log, in ms.", "broker")
	connectionCapacity = describe("kafka_server_connection_budget", "Connections that the file descriptor limit allows.", "protocol")
	connectionsOpen    = describe("kafka_server_connection_budget_used", "Open connections that count against the budget.", "protocol")
	connectionsDropped = describe("kafka_server_connection_budget_dropped_total", "Connections refused or closed for lack of file descriptors.", "protocol")
)

// Describe implements prometheus.Collector.
func (resources) Describe(to chan<- *prometheus.Desc) {
	declare(to, volumeFull, volumeFree, volumeSize, fsyncTime, connectionCapacity, connectionsOpen, connectionsDropped)
}

// Collect implements prometheus.Collector.
func (r resources) Collect(to chan<- prometheus.Metric) {
	for _, b := range r.Cluster.Brokers() {
		id := number(int32(b.ID()))
		gauge(to, volumeFull, one(slices.Contains(r.Cluster.FullVolumes(), b.ID())), id)
		if times, ok := b.SyncTimes(); ok {
			distribution(to, fsyncTime, times, id)
		}
		if size, free, err := b.Space(); err == nil {
			gauge(to, volumeFree, float64(free), id)
			gauge(to, volumeSize, float64(size), id)
		}
	}
	if r.Descriptors == nil {
		return
	}
	for _, s := range []descriptors.Stats{r.Descriptors.Kafka.Stats(), r.Descriptors.HTTP.Stats()} {
		gauge(to, connectionCapacity, float64(s.Capacity), s.Name)
		gauge(to, connectionsOpen, float64(s.Open), s.Name)
		counter(to, connectionsDropped, s.Dropped, s.Name)
	}
}

package metrics

import "github.com/prometheus/client_golang/prometheus"

// etcd shows what a node of a multi-node site has measured of its etcd.
type etcd struct{ Process }

var (
	etcdSize       = describe("kafka_server_node_etcd_size_bytes", "Size of the largest database file among etcd's members. The quota applies to it.")
	etcdInUse      = describe("kafka_server_node_etcd_in_use_bytes", "The part of etcd's database file that compaction has not freed.")
	etcdQuota      = describe("kafka_server_node_etcd_quota_bytes", "The lowest --quota-backend-bytes among etcd's members.")
	etcdHistoryAge = describe("kafka_server_node_etcd_oldest_revision_age_seconds", "Age of the site's oldest revision in etcd. It keeps growing if nothing compacts etcd.")
)

// Describe implements prometheus.Collector.
func (etcd) Describe(to chan<- *prometheus.Desc) {
	declare(to, etcdSize, etcdInUse, etcdQuota, etcdHistoryAge)
}

// Collect implements prometheus.Collector.
func (e etcd) Collect(to chan<- prometheus.Metric) {
	usage, err := e.Cluster.EtcdUsage()
	if err != nil {
		return
	}
	gauge(to, etcdSize, float64(usage.Size))
	gauge(to, etcdInUse, float64(usage.InUse))
	if usage.Quota > 0 {
		gauge(to, etcdQuota, float64(usage.Quota))
	}
	if usage.HistoryAge >= 0 {
		gauge(to, etcdHistoryAge, usage.HistoryAge.Seconds())
	}
}

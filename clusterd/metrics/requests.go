package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// requests is what clients ask of the listeners, under the names of Kafka's BrokerTopicMetrics and RequestMetrics.
type requests struct{ Process }

const (
	topicMetrics = "kafka_server_brokertopicmetrics_"
	socketServer = "kafka_server_socket_server_metrics_"
)

var (
	recordsIn    = describe(topicMetrics+"messagesin_total", "Records that clients appended.", "topic")
	bytesIn      = describe(topicMetrics+"bytesin_total", "Bytes of batches that clients appended.", "topic")
	bytesOut     = describe(topicMetrics+"bytesout_total", "Bytes of batches sent to consumers.", "topic")
	mirrorsOut   = describe(topicMetrics+"replicationbytesout_total", "Bytes of batches sent to synchronous mirrors.", "topic")
	requestCount = describe("kafka_network_requestmetrics_requests_total", "Requests received.", "request")
	requestTime  = describe("kafka_network_requestmetrics_totaltimems", "Time from receiving a request to its response, in ms. "+
		"Includes the time that a fetch waits for data.", "request")
	requestError    = describe("kafka_network_requestmetrics_errors_total", "Partition errors in responses, named before any translation for older clients.", "request", "error")
	failedWrites    = describe(topicMetrics+"failedproducerequests_total", "Partition errors in Produce responses.")
	failedReads     = describe(topicMetrics+"failedfetchrequests_total", "Partition errors in Fetch responses.")
	connections     = describe(socketServer+"connection_count", "Open client connections.", "broker")
	authenticated   = describe(socketServer+"successful_authentication_total", "Connections that authenticated successfully or needed no authentication.", "listener")
	notAuthentic    = describe(socketServer+"failed_authentication_total", "Connections closed after a failed authentication or TLS handshake.", "listener")
	reauthenticated = describe(socketServer+"successful_reauthentication_total", "Successful SASL re-authentications.", "listener")
	notRenewed      = describe(socketServer+"failed_reauthentication_total", "Failed SASL re-authentications.", "listener")
	expired         = describe(socketServer+"expired_connections_killed_total", "Connections closed because their SASL session expired.", "listener")
	certificateEnds = describe("kafka_server_listener_certificate_expires_seconds", "Seconds until the listener's certificate expires; negative once it has expired.", "listener")
	mirrorDenials   = describe("kafka_server_mirror_requests_denied_total", "Requests denied because their sender may not act for the mirror they named.", "request")
	fetchSessions   = describe("kafka_server_fetchsessioncache_numincrementalfetchsessions", "Incremental fetch sessions that the broker keeps.", "broker")
	sessionParts    = describe("kafka_server_fetchsessioncache_numincrementalfetchpartitionscached", "Partitions of incremental fetch sessions.", "broker")
	sessionsEvicted = describe("kafka_server_fetchsessioncache_incrementalfetchsessionevictions_total", "Fetch sessions evicted since the listener was opened.", "broker")
)

// Describe implements prometheus.Collector.
func (requests) Describe(to chan<- *prometheus.Desc) {
	declare(to, recordsIn, bytesIn, bytesOut, mirrorsOut, requestCount, requestTime, requestError, failedWrites, failedReads, connections, authenticated, notAuthentic, reauthenticated, notRenewed, expired, certificateEnds, mirrorDenials, fetchSessions, sessionParts, sessionsEvicted)
}

// Collect implements prometheus.Collector.
func (r requests) Collect(to chan<- prometheus.Metric) {
	for _, t := range r.Traffic.Topics() {
		name, known := r.topic(t.Topic)
		if !known {
			r.Traffic.Forget(t.Topic)
			continue
		}
		counter(to, recordsIn, t.RecordsIn, name)
		counter(to, bytesIn, t.BytesIn, name)
		counter(to, bytesOut, t.BytesOut, name)
		counter(to, mirrorsOut, t.MirrorsBytes, name)
	}
	for _, a := range r.Traffic.APIs() {
		counter(to, requestCount, a.Requests, a.Name)
		distribution(to, requestTime, a.Took, a.Name)
	}
	failed := map[string]int64{}
	for _, e := range r.Traffic.Errors() {
		counter(to, requestError, e.Count, e.API, e.Code.Name())
		failed[e.API] += e.Count
	}
	counter(to, failedWrites, failed["Produce"])
	counter(to, failedReads, failed["Fetch"])
	for request, n := range r.Traffic.MirrorDenials() {
		counter(to, mirrorDenials, n, request)
	}
	for _, a := range r.Traffic.Admissions() {
		counter(to, authenticated, a.Known, a.Listener)
		counter(to, notAuthentic, a.Failed, a.Listener)
		counter(to, reauthenticated, a.KnownAgain, a.Listener)
		counter(to, notRenewed, a.FailedAgain, a.Listener)
		counter(to, expired, a.Expired, a.Listener)
		if !a.CertificateEnds.IsZero() {
			gauge(to, certificateEnds, time.Until(a.CertificateEnds).Seconds(), a.Listener)
		}
	}
	for _, b := range r.Cluster.Brokers() {
		gauge(to, connections, float64(r.Traffic.Connections(b.ID())), number(int32(b.ID())))
		s := r.Traffic.Sessions(b.ID())
		gauge(to, fetchSessions, float64(s.Sessions), number(int32(b.ID())))
		gauge(to, sessionParts, float64(s.Partitions), number(int32(b.ID())))
		counter(to, sessionsEvicted, s.Evicted, number(int32(b.ID())))
	}
}

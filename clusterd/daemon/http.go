package daemon

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/clusterd/internal/connection"
	"lockstep/clusterd/internal/console"
	"lockstep/clusterd/internal/httpauth"
	"lockstep/clusterd/metrics"
	"lockstep/protocol/admin"
)

// httpServer serves /livez, /readyz, /health/mirrors, /metrics and /v1/brokers (D27). Kafka and KIP APIs stay on the Kafka
// port.
type httpServer struct {
	console  *console.Console
	daemon   *Daemon
	server   *http.Server
	listener net.Listener
	guard    *httpauth.Guard
	mux      http.ServeMux
	ready    atomic.Bool
	ended    chan struct{}
}

// serveHTTP starts a server with /livez, /readyz and the routes that addRoutes gives it.
func serveHTTP(d *Daemon, addRoutes func(*httpServer)) (*httpServer, error) {
	l, guard, err := d.listenHTTP()
	if err != nil {
		return nil, err
	}
	h := &httpServer{daemon: d, listener: l, guard: guard, ended: make(chan struct{})}
	h.mux.Handle("GET /livez", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintln(w, "ok") }))
	h.mux.Handle("GET /readyz", http.HandlerFunc(h.readyz))
	addRoutes(h)
	h.server = &http.Server{Handler: &h.mux, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second, MaxHeaderBytes: 16 << 10}
	h.server.ErrorLog = newHTTPErrorLog(d.host.Env, d.log)
	go func() {
		defer close(h.ended)
		if err := h.server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			d.log.Error("HTTP listener failed", "err", err)
		}
	}()
	return h, nil
}

func (h *httpServer) addRoutes() {
	d, guard := h.daemon, h.guard
	onController := newControllerRoutes(d.cluster, guard)
	h.serveConsole(onController) // first, because /health/mirrors asks it
	h.mux.Handle("GET /health/mirrors", guard.SameOrigin(guard.Probe(onController.add("GET /health/mirrors", h.mirrors))))
	registry := metrics.Registry(d.exposed())
	h.handleUnlessOpen("GET /metrics", access.Describe, promhttp.HandlerFor(registry,
		promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError, ErrorLog: scrapeErrors{connection.NewThrottledLog(d.host.Env, d.log)}}))
	h.handleUnlessOpen("GET /v1/brokers", access.Describe, http.HandlerFunc(h.brokers))
	h.handleUnlessOpen("POST /v1/brokers/{id}/stop", access.Alter, h.change(d.StopBroker))
	h.handleUnlessOpen("POST /v1/brokers/{id}/start", access.Alter, h.change(d.StartBroker))
	h.handleUnlessOpen("POST /v1/brokers/{id}/{action}", access.Alter, http.HandlerFunc(h.planNode))
	h.handle("GET /debug/pprof/{name...}", access.Alter, http.HandlerFunc(h.profile))
	registry.MustRegister(metrics.Standing(onController.status))
	h.serveAudits()
}

func (h *httpServer) address() string { return h.listener.Addr().String() }

func (h *httpServer) readyz(w http.ResponseWriter, _ *http.Request) {
	if !h.ready.Load() {
		http.Error(w, "starting or shutting down", http.StatusServiceUnavailable)
		return
	}
	if err := h.daemon.Ready(); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ok")
}

// brokerStatus is one line of GET /v1/brokers.
type brokerStatus struct {
	ID      int32  `json:"id"`
	Live    bool   `json:"live"`
	Lossy   bool   `json:"lossy"`
	Address string `json:"address"`
	Text    string `json:"text"`

	Node *admin.NodeStatus `json:"node,omitempty"`
}

func (h *httpServer) brokers(w http.ResponseWriter, _ *http.Request) {
	img := h.daemon.cluster.Newest()
	list, nodes := []brokerStatus{}, nodeStatuses(img, h.daemon.staleReason())
	for _, id := range slices.Sorted(maps.Keys(img.Brokers)) {
		known := img.Brokers[id]
		if known.Text == "" && slices.Contains(h.daemon.cluster.FullVolumes(), id) {
			known.Text = "the volume is full; free space on it"
		}
		list = append(list, brokerStatus{
			ID: int32(id), Live: known.Live, Lossy: known.Lossy, Text: known.Text, Node: nodes[id],
			Address: net.JoinHostPort(known.Host, strconv.Itoa(int(known.Port))),
		})
	}
	w.Header().Set("Content-Type", "application/json")
	if err := json.NewEncoder(w).Encode(list); err != nil {
		h.daemon.log.Debug("cannot write the HTTP response", "err", err)
	}
}

// change guards what alters the cluster: only from this machine or after a login, and not by a web page in a browser.
func (h *httpServer) change(do func(context.Context, core.ReplicaID) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !localOrNamed(r) || r.Header.Get("Origin") != "" {
			http.Error(w, "without a login, brokers can be stopped and started only from the clusterd host: run clusterctl there", http.StatusForbidden)
			return
		}
		if err := h.daemon.mode.refuseBrokerChange(); err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
		id, err := strconv.ParseInt(r.PathValue("id"), 10, 32)
		if _, known := h.daemon.cluster.Broker(core.ReplicaID(id)); err != nil || !known {
			http.Error(w, fmt.Sprintf("no broker %q; GET /v1/brokers lists them", r.PathValue("id")), http.StatusNotFound)
			return
		}
		record := h.daemon.store.recorder.Broker(r.URL.Path, string(cmp.Or(httpauth.Asker(r).Principal, access.Anonymous)), r.RemoteAddr)
		err = do(r.Context(), core.ReplicaID(id))
		record(err)
		if err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
		fmt.Fprintln(w, "ok")
	}
}

func (h *httpServer) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := h.server.Shutdown(ctx); err != nil {
		h.server.Close()
	}
	<-h.ended
}

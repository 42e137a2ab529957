package daemon

import (
	"encoding/json"
	"net"
	"net/http"
	"slices"
	"strconv"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/clusterd/front"
	"lockstep/clusterd/internal/console"
	"lockstep/clusterd/security"
	"lockstep/protocol/admin"
)

func (h *httpServer) serveConsole(onController *controllerRoutes) {
	d := h.daemon
	// Remedies name the Kafka listener on which the console's own login is most likely to work.
	listener := d.listeners[max(0, slices.IndexFunc(d.listeners, func(l front.Listener) bool { return l.Protocol == h.guard.Policy.Protocol && !l.Service }))]
	o := console.Options{Cluster: d.cluster, Metadata: d.metadata, Witness: d.witness, ThrottledRate: d.throttledRate(), Routing: &d.routing, Bootstrap: map[core.ReplicaID]string{}, Secured: listener.Protocol != security.Plaintext}
	for id, at := range listener.Addresses {
		o.Bootstrap[id] = net.JoinHostPort(at.Host, strconv.Itoa(int(at.Port)))
	}
	c := console.Start(o, h.ended)
	h.console = c
	h.handle("GET /{$}", access.Describe, http.HandlerFunc(console.Page))
	h.handle("GET /console/{file}", access.Describe, http.HandlerFunc(console.Page))
	for pattern, handler := range map[string]http.HandlerFunc{
		"GET /v1/status": c.Status, "GET /v1/topics": c.Topics, "GET /v1/topics/{name}": c.Topic, "GET /v1/failover": c.Failover,
	} {
		h.handle(pattern, access.Describe, onController.add(pattern, handler))
	}
}

// status is the response to /v1/status, so that the metrics cannot disagree with it. Only the controller has one.
func (c *controllerRoutes) status() (status admin.Status, known bool) {
	response, err := c.serve(forwardedGet{URI: "/v1/status", Principal: access.Anonymous})
	known = err == nil && json.Unmarshal(response.Body, &status) == nil
	return status, known
}

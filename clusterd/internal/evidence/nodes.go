package evidence

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"lockstep/actors/audit"
	"lockstep/actors/broker"
	"lockstep/actors/core"
)

const (
	catchUpTimeout = 2 * time.Second
	// exportViewLifetime outlasts the time that the asking node spends on the other volumes.
	exportViewLifetime = time.Minute
)

// exporter serves this node's volume to the audits of other nodes. It is separate from the Server's own views, because
// two nodes can audit each other at once.
type exporter struct {
	mu     sync.Mutex
	site   audit.Site
	expiry *time.Timer
}

func (e *exporter) export(q audit.ExportRequest) ([]byte, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.expiry != nil {
		e.expiry.Stop()
	}
	x, err := e.site.Export(context.Background(), q)
	e.expiry = time.AfterFunc(exportViewLifetime, func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.site.Close()
	})
	if err != nil {
		return nil, err
	}
	return json.Marshal(x)
}

// NewNodeServer is NewServer for one node of a multi-node site. Its audits include the volumes of the other nodes.
func NewNodeServer(cluster *broker.Cluster, site audit.Site, recorder *Recorder) *Server {
	relayRequests(cluster, recorder)
	exporters := map[bool]*exporter{false: {site: site}, true: {site: site}} // a full check must not delay lookups
	exports := broker.NewBulkService(cluster, "audit/export", func(_ core.ReplicaID, body []byte, reply func([]byte, error)) {
		var q audit.ExportRequest
		if err := json.Unmarshal(body, &q); err != nil {
			reply(nil, err)
			return
		}
		go func() { reply(exporters[q.Verify].export(q)) }()
	})
	site.Peers = func() (peers []audit.Node) {
		for id := range cluster.Newest().Brokers {
			if id != cluster.Self() {
				peers = append(peers, remoteNode(exports, id))
			}
		}
		return peers
	}
	return newServer(site, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
		defer cancel()
		return cluster.AwaitControlLog(ctx)
	})
}

func remoteNode(exports *broker.Service[[]byte, []byte], id core.ReplicaID) audit.Node {
	return audit.Node{Broker: id, Export: func(ctx context.Context, q audit.ExportRequest) (x audit.Export, err error) {
		body, err := json.Marshal(q)
		if err == nil {
			body, err = exports.Call(ctx, id, body)
		}
		if errors.Is(err, broker.ErrNotSent) {
			return x, errors.New("not reachable")
		} else if err != nil {
			return x, err
		}
		err = json.Unmarshal(body, &x)
		return x, err
	}}
}

// relayRequests sends the records of requests that a partition leader serves to the controller, which writes the history.
func relayRequests(cluster *broker.Cluster, recorder *Recorder) {
	requests := broker.NewService(cluster, "audit/request", func(_ core.ReplicaID, body []byte, _ func(struct{}, error)) {
		var record audit.Record
		if json.Unmarshal(body, &record) == nil {
			go recorder.Relayed(record)
		}
	})
	recorder.RelayTo(func(record audit.Record) bool {
		if cluster.IsController() {
			return false
		}
		body, _ := json.Marshal(record) // cannot fail for these types
		requests.Tell(cluster.Newest().Controller, body)
		return true
	})
}

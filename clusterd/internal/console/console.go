// Package console reports whether a site's topics are protected, as JSON and as a web page.
//
// gather reads the running cluster into facts, and assess turns them into an assessment without any I/O. All clients
// share that assessment; a view applies one client's ACLs to it.
package console

import (
	"context"
	"sync"
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/clusterd/internal/metasync"
	"lockstep/clusterd/internal/routing"
	"lockstep/clusterd/internal/witness"
)

const (
	// actorTimeout bounds the wait for actors. What has not responded by then is reported as unknown.
	actorTimeout = 4 * time.Second
	// An assessment is reused for reuseFactor times as long as it took, so that polling cannot occupy a large site.
	reuseFactor = 10
	maxReuse    = 3 * time.Second
)

// Options connect the console to a running site.
type Options struct {
	Cluster  *broker.Cluster
	Metadata *metasync.Node
	Routing  *routing.Board
	Witness  *witness.Service // nil without --failover-mirror
	// Bootstrap has each broker's advertised address, for the commands that remedies show.
	Bootstrap map[core.ReplicaID]string
	// Secured is set if clients of those addresses need TLS or SASL settings.
	Secured bool
	// ThrottledRate limits what each broker fetches from mirror sources, in bytes per second. It is 0 without a limit.
	ThrottledRate int64
}

// Console serves the routes. It is safe for concurrent use.
type Console struct {
	Options
	latencies     latencyWindow
	nodeLatencies *broker.Service[struct{}, []stageLatency]
	nodeRouting   *broker.Service[struct{}, routing.Report]

	mu      sync.Mutex // held while gathering, so that concurrent requests share the work
	cached  *assessment
	expires time.Time
}

// Start returns a console that samples latencies until done is closed.
func Start(o Options, done <-chan struct{}) *Console {
	c := &Console{Options: o}
	c.nodeLatencies = broker.NewService(o.Cluster, "console/latencies", c.reportLatencies)
	c.nodeRouting = broker.NewService(o.Cluster, "console/routing", c.reportRouting)
	go c.latencies.run(o.Cluster, done)
	return c
}

func (c *Console) current() *assessment {
	c.mu.Lock()
	defer c.mu.Unlock()
	if began := time.Now(); !began.Before(c.expires) {
		ctx, cancel := context.WithTimeout(context.Background(), actorTimeout)
		defer cancel()
		c.cached = assess(c.gather(ctx))
		c.expires = time.Now().Add(min(maxReuse, reuseFactor*time.Since(began)))
	}
	return c.cached
}

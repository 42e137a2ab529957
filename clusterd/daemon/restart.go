package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

const (
	// redirectTime lets busy clients learn the new leaders from a response rather than from a closed connection.
	redirectTime = 250 * time.Millisecond
	drainTimeout = 2 * time.Second
)

// Ready returns nil while a node is in sync, so that another one can be stopped. Only a starting node needs etcd for
// that, because an outage of etcd must not take every node out of a load balancer. A single process is ready unless a
// disk hangs.
func (d *Daemon) Ready() error {
	if err := d.cluster.HungVolume(broker.HungWrite); err != nil {
		return err
	}
	img, self := d.cluster.Newest(), d.cluster.Self()
	if !d.rejoined.Load() {
		if !d.cluster.LeaseValid() || !d.cluster.Connected() {
			return errors.New("waiting for etcd and the controller")
		}
		if peers := img.Nodes[self].Unreached; len(peers) > 0 {
			return fmt.Errorf("waiting for a connection to node(s) %v", peers)
		}
	}
	if err := d.cluster.Fenced(); err != nil {
		return err
	}
	if n := replicasBehind(img, self); n > 0 {
		return fmt.Errorf("catching up: %d replicas are not in sync yet", n)
	}
	d.rejoined.Store(true)
	return nil
}

// replicasBehind leaves out offline partitions, which may be waiting for a node that starts only after this one is ready.
// It also leaves out replicas that a reassignment is adding, because a drain gives those to all other nodes at once.
func replicasBehind(img *image.Image, node core.ReplicaID) (n int) {
	for _, t := range img.Topics {
		for _, p := range t.Partitions {
			if p.Leader != core.NoReplica && slices.Contains(p.Replicas, node) && !slices.Contains(p.ISR, node) && !slices.Contains(p.Adding, node) {
				n++
			}
		}
	}
	return n
}

// Handover prepares a node for Close. It moves its leaderships and the controller role to other nodes until ctx ends,
// and then completes the requests in flight. In single-process mode it does nothing.
func (d *Daemon) Handover(ctx context.Context) { d.mode.handover(ctx) }

func (d *siteNode) handover(ctx context.Context) {
	start := d.host.Env.Now()
	if err := d.cluster.Leave(ctx); err != nil {
		d.log.Warn("handover incomplete; other nodes take over when this node's lease ends", "err", err)
	} else {
		d.log.Info("handover complete", "took", d.host.Env.Since(start).Round(time.Millisecond))
		d.host.Env.WaitFor(redirectTime, ctx.Done())
	}
	d.mu.Lock()
	f := d.fronts[d.cluster.Self()]
	d.mu.Unlock()
	if f != nil {
		f.Drain(drainTimeout)
	}
}

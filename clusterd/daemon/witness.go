package daemon

import (
	"cmp"
	"context"
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/clusterd/front"
	"lockstep/clusterd/internal/controlapi"
	"lockstep/clusterd/internal/witness"
	"lockstep/protocol/messages"
)

// startWitness runs automatic failover, and the isolation check of the service listener, whenever this process is the controller.
func (d *Daemon) startWitness() {
	if d.config.FailoverMirror == "" {
		return
	}
	source := d.sources()
	handlers := &controlapi.Handlers{Env: d.host.Env, Log: d.log, Cluster: d.cluster, Source: source, Go: d.host.Env.Go}
	start := func(ctx context.Context, r *messages.AddTopicsToMirrorRequest) (*messages.AddTopicsToMirrorResponse, error) {
		record := d.recordRequest(r, front.Client{Principal: core.AutomaticPrincipal})
		resp, err := handlers.StartAsSite(ctx, r)
		if record != nil && err == nil {
			record(resp)
		} else if record != nil {
			record(nil)
		}
		return resp, err
	}
	d.witness = witness.New(witness.Options{
		Site: d.cluster, Mirror: d.config.FailoverMirror, Store: d.host.Witness, Metadata: d.metadata, Heartbeats: d.heartbeats, Refusal: d.fetchers.Refusal, Log: d.log,
		Admin:     witness.Admin{DescribePeer: source.DescribeMirrors, AskPeer: source.Ask, StartTopics: start},
		NodeLease: d.nodeLease(), CloseListener: d.routing.KeepClosed,
	})
	handlers.Witness, d.routing.Delays = d.witness, d.witness.DelaysListener
	d.witness.Start()
	d.cluster.OnTerm(d.witness.Run)
}

// nodeLease is 0 in a single process.
func (d *Daemon) nodeLease() time.Duration {
	if !d.config.MultiNode() {
		return 0
	}
	return cmp.Or(d.config.NodeLease, broker.DefaultNodeLease)
}

// AutomaticFailover says whether the site would survive the loss of the other, or be taken over, without an operator.
// It returns false for a site without a witness. Only the controller's answer counts.
func (d *Daemon) AutomaticFailover() (witness.Status, bool) { return d.witness.Status() }

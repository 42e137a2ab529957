package daemon

import (
	"context"
	"maps"
	"slices"
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/doctor"
)

// attachMirrors lets the mirrors resume. In a multi-node site their orders reach the fetchers through the relay.
func (d *Daemon) attachMirrors() {
	if d.relay == nil {
		d.cluster.Attach(d.fetchers, d.bus)
		return
	}
	d.network.remote = broker.NewService(d.cluster, "doctor", func(_ core.ReplicaID, request checkRequest, reply func([]doctor.Finding, error)) {
		d.host.Env.Go(func() { reply(d.network.check(context.Background(), request), nil) })
	})
	d.relay.Start(d.fetchers, d.bus)
	d.cluster.Attach(d.relay, d.bus)
}

// checkRequest asks a node to check its connection to a mirror's source or, without a Mirror, its disk and limits.
type checkRequest struct {
	Mirror     core.MirrorName
	Settings   map[string]string
	Topics     []string
	Gaps       []string
	Sync       bool
	SourceHost bool
}

// checkSite runs the checks on every node, because each has its own disk, secret files and route to the source.
func (n *network) checkSite(ctx context.Context, request checkRequest) []doctor.Finding {
	if n.remote == nil {
		return n.check(ctx, request)
	}
	c := n.daemon.cluster
	ctx, cancel := c.Env().WithTimeout(ctx, checkTimeout+time.Second/2)
	defer cancel()
	members := c.Members()
	results := make([]doctor.NodeFindings, len(members))
	var running shell.Group
	for i, member := range members {
		forNode := request
		forNode.SourceHost = request.SourceHost && member.ID == c.Self()
		running.Go(c.Env(), func() {
			findings, err := n.remote.Call(ctx, member.ID, forNode)
			results[i] = doctor.NodeFindings{Node: member.ID, Findings: findings, Err: err}
		})
	}
	running.Wait(c.Env())
	findings := doctor.Merge(results, c.Self())
	if request.Mirror != "" {
		return findings
	}
	return append(findings, doctor.Nodes(results, c.Self(), slices.Sorted(maps.Keys(c.Newest().Nodes)), n.daemon.staleReason()))
}

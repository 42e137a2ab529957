package daemon

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/fetcher"
	"lockstep/clusterd/front"
	"lockstep/clusterd/internal/controlapi"
	"lockstep/protocol/messages"
)

var (
	_ fetcher.BatchLocator   = (*wiring)(nil)
	_ front.MirrorDescriber  = sources{}
	_ controlapi.SourceAsker = sources{}
)

func (w *wiring) BatchAt(id core.PartitionID, offset core.Offset) (base, last core.Offset, err error) {
	leader, ok := w.cluster.Leader(id)
	if !ok {
		return 0, 0, fmt.Errorf("partition %s has no leader", id)
	}
	batches, err := leader.Read(offset, leader.View().LEO, 0)
	if err != nil {
		return 0, 0, err
	}
	if len(batches) == 0 || batches[0].Base > offset {
		return 0, 0, fmt.Errorf("partition %s no longer has offset %d", id, offset)
	}
	return batches[0].Base, batches[0].Last, nil
}

func (s sources) DescribeMirrors(ctx context.Context, config map[string]string) (*messages.DescribeClusterMirrorsResponse, error) {
	c, err := fetcher.ParseConfig(config, s.secrets)
	if err != nil {
		return nil, err
	}
	c.Env = s.env
	return fetcher.DescribeAllMirrors(ctx, c)
}

func (d *Daemon) sources() sources { return sources{d.secrets, d.host.Env, d.fetchers} }

func (s sources) Ask(ctx context.Context, config map[string]string, request kmsg.Request) (kmsg.Response, error) {
	return s.fetchers.Call(ctx, config, request)
}

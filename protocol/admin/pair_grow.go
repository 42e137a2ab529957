package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/perr"
)

// growWriter adds the partitions that only a former writer has, because a topic cannot lose any. If the writer
// refuses, the start says what to do.
func (r *pairRun) growWriter(ctx context.Context, p plan) (grew bool, _ error) {
	for _, t := range p.topics {
		at, writer := p.sides(t.step())
		count := at.counts[t.name]
		if t.home.id != t.away.id || mirroring(t.home.record) || mirroring(t.away.record) || count <= writer.counts[t.name] {
			continue
		}
		request := &kmsg.CreatePartitionsRequest{TimeoutMillis: 10000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: t.name, Count: int32(count)}}}
		res, err := ask[*kmsg.CreatePartitionsResponse](ctx, writer.client, request)
		if err != nil {
			return grew, err
		}
		if len(res.Topics) == 1 && perr.Code(res.Topics[0].ErrorCode) == perr.None {
			grew = true
			r.changed("Grew topic %s to %d partitions at cluster %s, as many as it has at cluster %s", t.name, count, writer.cluster, at.cluster)
		}
	}
	return grew, nil
}

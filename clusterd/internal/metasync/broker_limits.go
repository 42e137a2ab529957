package metasync

import (
	"fmt"
	"slices"
	"strings"

	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/protocol/messages"
	"lockstep/protocol/properties"
)

// KindBrokerLimit is the kind of a difference in one of the clientLimits.
const KindBrokerLimit = "broker_limits"

// clientLimits are the broker settings that can make a request fail at one site although it succeeds at the other, or have
// another result. They are not copied, because most take effect only at a restart.
var clientLimits = []string{
	"allow.everyone.if.no.acl.found", "auto.create.topics.enable", "group.consumer.max.size", "group.max.session.timeout.ms",
	"group.max.size", "group.min.session.timeout.ms", "group.version", "lockstep.group.member.max.bytes", "lockstep.group.shard.max.bytes",
	"lockstep.group.shard.max.groups", "lockstep.transaction.shard.max.bytes", "num.partitions", "offset.metadata.max.bytes",
	"offsets.retention.minutes", "producer.id.expiration.ms", "sasl.enabled.mechanisms", "socket.request.max.bytes",
	"transaction.max.timeout.ms", "transaction.version", "transactional.id.expiration.ms",
}

type brokerLimit = messages.FetchMirrorMetadataResponseBrokerLimit

func mayReadLimits(asker access.Asker) bool {
	return asker.May(access.ClusterAction, access.Cluster, access.ClusterName) || asker.May(access.DescribeConfigs, access.Cluster, access.ClusterName)
}

// brokerLimits spells each value in one way, so that two sites can compare them as text.
func (s *Service) brokerLimits(img *image.Image) (limits []brokerLimit) {
	layers := s.Cluster.Brokers()[0].Layers(img, nil)
	for _, name := range clientLimits {
		items := slices.Sorted(slices.Values(properties.List(layers.Effective(name))))
		limits = append(limits, brokerLimit{Name: name, Value: strings.Join(items, ",")})
	}
	return limits
}

func (r *runner) listDifferingLimits(resp *report) {
	for _, local := range r.brokerLimits(r.Cluster.Newest()) {
		i := slices.IndexFunc(r.sourceLimits, func(l brokerLimit) bool { return l.Name == local.Name })
		if i >= 0 && !strings.EqualFold(r.sourceLimits[i].Value, local.Value) {
			resp.Differences = append(resp.Differences, policyDifference{Kind: KindBrokerLimit, Name: local.Name,
				Text: fmt.Sprintf("%.80q at the source, %.80q here", r.sourceLimits[i].Value, local.Value)})
		}
	}
}

package metasync

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/protocol/messages"
	"lockstep/protocol/properties"
)

// KindBrokerLimit is the kind of a difference in one of the clientLimits.
const KindBrokerLimit = "broker_limits"

// clientLimit is a broker setting that can make a request fail at one site although it succeeds at the other, or have
// another result. They are not copied, because most take effect only at a restart.
type clientLimit struct {
	name string
	// refusesMore is nil if no request fails because of a difference.
	refusesMore func(local, source string) bool
}

const allowEveryone = "allow.everyone.if.no.acl.found"

var clientLimits = []clientLimit{
	{allowEveryone, turnedOff}, {"auto.create.topics.enable", turnedOff}, {"group.consumer.max.size", lower},
	{"group.max.session.timeout.ms", lower}, {"group.max.size", lower}, {"group.min.session.timeout.ms", higher}, {"group.version", lower},
	{"lockstep.group.member.max.bytes", lower}, {"lockstep.group.shard.max.bytes", lower}, {"lockstep.group.shard.max.groups", lower},
	{"lockstep.transaction.shard.max.bytes", lower}, {"num.partitions", nil}, {"offset.metadata.max.bytes", lower},
	{"offsets.retention.minutes", nil}, {"producer.id.expiration.ms", nil}, {"sasl.enabled.mechanisms", lacksOne},
	{"socket.request.max.bytes", lower}, {"transaction.max.timeout.ms", lower}, {"transaction.version", lower},
	{"transactional.id.expiration.ms", nil},
}

func turnedOff(local, source string) bool {
	return strings.EqualFold(source, "true") && !strings.EqualFold(local, "true")
}

func lower(local, source string) bool {
	a, errLocal := strconv.ParseInt(local, 10, 64)
	b, errSource := strconv.ParseInt(source, 10, 64)
	return errLocal == nil && errSource == nil && a < b
}

func higher(local, source string) bool { return lower(source, local) }

func lacksOne(local, source string) bool {
	offered := properties.List(local)
	return slices.ContainsFunc(properties.List(source), func(item string) bool { return !slices.Contains(offered, item) })
}

type brokerLimit = messages.FetchMirrorMetadataResponseBrokerLimit

func mayReadLimits(asker access.Asker) bool {
	return asker.May(access.ClusterAction, access.Cluster, access.ClusterName) || asker.May(access.DescribeConfigs, access.Cluster, access.ClusterName)
}

// brokerLimits spells each value in one way, so that two sites can compare them as text.
func (s *Service) brokerLimits(img *image.Image) (limits []brokerLimit) {
	layers := s.Cluster.Brokers()[0].Layers(img, nil)
	for _, limit := range clientLimits {
		items := slices.Sorted(slices.Values(properties.List(layers.Effective(limit.name))))
		limits = append(limits, brokerLimit{Name: limit.name, Value: strings.Join(items, ",")})
	}
	return limits
}

// differingLimit has the values of a clientLimit at both sites.
type differingLimit struct {
	clientLimit
	local, source string
}

// limitComparison is kept until either site's settings change, because the runner needs it at every step.
type limitComparison struct {
	source     []brokerLimit
	differing  []differingLimit
	settingsAt int64
	current    bool
}

func (r *runner) differingLimits() []differingLimit {
	c, img := &r.limits, r.Cluster.Newest()
	if c.current && c.settingsAt == img.SettingsAt {
		return c.differing
	}
	c.differing, c.settingsAt, c.current = nil, img.SettingsAt, true
	for at, local := range r.brokerLimits(img) {
		i := slices.IndexFunc(c.source, func(l brokerLimit) bool { return l.Name == local.Name })
		if i >= 0 && !strings.EqualFold(c.source[i].Value, local.Value) {
			c.differing = append(c.differing, differingLimit{clientLimits[at], local.Value, c.source[i].Value})
		}
	}
	return c.differing
}

func (r *runner) listDifferingLimits(resp *report) {
	for _, d := range r.differingLimits() {
		resp.Differences = append(resp.Differences, policyDifference{Kind: KindBrokerLimit, Name: d.name,
			Text: fmt.Sprintf("%.80q at the source, %.80q here", d.source, d.local)})
	}
}

// stricterLimit names a setting by which this site would refuse requests that its source accepts, or returns "".
func (r *runner) stricterLimit() string {
	for _, d := range r.differingLimits() {
		if d.refusesMore != nil && d.refusesMore(d.local, d.source) && (d.name != allowEveryone || r.Access.On) {
			return fmt.Sprintf("its %s is %.80q and the writer's is %.80q: give the brokers of both sites the same value", d.name, d.local, d.source)
		}
	}
	return ""
}

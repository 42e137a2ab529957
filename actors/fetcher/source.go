package fetcher

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/bus/facts"
	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/shell"
	"lockstep/protocol"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// Source is what a source cluster says of itself.
type Source struct {
	Cluster core.ClusterID
	NATSURL string // "" if it has none, as a plain Kafka
	Topics  []mirror.SourceTopic
	Kept    map[string]bool // names those of Topics that are copies of deleted topics
}

// Discover asks a source who it is and which topics it has: those that match says true to, with the
// settings a mirror copies. It dials and may take as long as ctx allows.
func Discover(ctx context.Context, c Config, match func(name string) bool) (Source, error) {
	var last error
	addrs := c.Addresses()
	for i, addr := range addrs {
		turn, cancel := c.share(ctx, len(addrs)-i)
		s, err := discoverAt(turn, c, addr, match)
		cancel()
		if err == nil {
			return s, nil
		}
		last = fmt.Errorf("%s: %w", addr, err)
		if ctx.Err() != nil {
			break
		}
	}
	return Source{}, fmt.Errorf("no source broker is reachable: %w", last)
}

func discoverAt(ctx context.Context, c Config, addr string, match func(string) bool) (Source, error) {
	conn, err := Dial(ctx, c, addr)
	if err != nil {
		return Source{}, err
	}
	defer conn.Close()
	md, err := describe(ctx, conn, nil)
	if err != nil {
		return Source{}, err
	}
	if err := c.checkCluster(md.cluster); err != nil {
		return Source{}, err
	}
	s := Source{Cluster: md.cluster, Topics: md.matching(match)}
	if s.NATSURL, err = natsURL(ctx, conn, md, addr); err != nil {
		return Source{}, err
	}
	if len(s.Topics) > 0 {
		mirrors, err := listMirrors(ctx, conn)
		if err != nil {
			return Source{}, err
		}
		s.Kept = keptCopies(mirrors, s.Topics)
	}
	denied, err := copySettings(ctx, conn, c, s.Topics)
	if err == nil && len(denied) > 0 {
		err = fmt.Errorf("not authorized to describe the configs of source topics %.200q; %s", denied, neededRight(perr.TopicAuthorizationFailed))
	}
	return s, err
}

func (c Config) checkCluster(id core.ClusterID) error {
	if c.SourceCluster != "" && c.SourceCluster != string(id) && oneSourceClusterForAll {
		return fmt.Errorf("bootstrap.servers points to cluster %q, but the mirror was created for %q: correct bootstrap.servers", id, c.SourceCluster)
	}
	return nil
}

// belongs asks who answers, before anything that counts is asked or told. Addresses are reused: another cluster
// there would take our Unregister for an unknown topic, which is an answer, while the source goes on gating.
func (c *Conn) belongs(ctx context.Context, to Config) error {
	if to.SourceCluster == "" || !askWhoAnswers {
		return nil
	}
	md, err := describe(ctx, c, []core.TopicID{})
	if err != nil {
		return err
	}
	return to.checkCluster(md.cluster)
}

// metadata is one answer, read with care: every index and id is the source's word.
type metadata struct {
	cluster core.ClusterID
	brokers map[core.ReplicaID]string
	topics  []kmsg.MetadataResponseTopic
}

// describe reads metadata of the topics, of all when ids is nil. Sources before Kafka 3.1 need describeByName instead
// of a list of ids.
func describe(ctx context.Context, conn *Conn, ids []core.TopicID) (metadata, error) {
	if ids == nil {
		return requestMetadata(ctx, conn, nil)
	}
	topics := make([]kmsg.MetadataRequestTopic, len(ids))
	for i, id := range ids {
		topics[i].TopicID = id
	}
	return requestMetadata(ctx, conn, topics)
}

func requestMetadata(ctx context.Context, conn *Conn, topics []kmsg.MetadataRequestTopic) (metadata, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Version = min(idMetadataVersion, conn.newest(req.Key()))
	if req.Version < oldestMetadataVersion {
		return metadata{}, fmt.Errorf("the source supports Metadata only up to version %d: upgrade it to Kafka 2.1 or later", req.Version)
	}
	req.Topics, req.AllowAutoTopicCreation = topics, false
	resp, err := do[*kmsg.MetadataResponse](ctx, conn, req)
	if err != nil {
		return metadata{}, err
	}
	md := metadata{brokers: map[core.ReplicaID]string{}, topics: resp.Topics}
	if resp.ClusterID != nil {
		md.cluster = core.ClusterID(*resp.ClusterID)
	}
	md.deriveMissingIDs()
	for _, b := range resp.Brokers {
		if b.Port > 0 && b.Port < 1<<16 && b.Host != "" {
			md.brokers[core.ReplicaID(b.NodeID)] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		}
	}
	if len(md.brokers) == 0 {
		return metadata{}, fmt.Errorf("the source's metadata lists no brokers")
	}
	return md, nil
}

func (md metadata) matching(match func(string) bool) []mirror.SourceTopic {
	var list []mirror.SourceTopic
	for _, t := range md.topics {
		if t.Topic == nil || t.ErrorCode != 0 || isInternal(t) || !match(*t.Topic) {
			continue
		}
		list = append(list, mirror.SourceTopic{ID: t.TopicID, Name: *t.Topic, Partitions: int32(len(t.Partitions))})
	}
	slices.SortFunc(list, func(a, b mirror.SourceTopic) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// natsURL reads the broker setting lockstep.nats.url; a source that does not know it has no NATS for us.
func natsURL(ctx context.Context, conn *Conn, md metadata, addr string) (string, error) {
	// A broker describes only itself. If addr is an alias, every broker of a clusterd is named, and one of them matches.
	var resources []kmsg.DescribeConfigsRequestResource
	for id, a := range shell.Entries(conn.tcp.env, md.brokers) {
		res := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(id)), ConfigNames: []string{natsSetting}}
		if a == addr {
			resources = append(resources[:0], res)
			break
		}
		if len(resources) == 0 || conn.newest(messages.KeySupersedeMirrorTopics) >= 0 {
			resources = append(resources, res)
		}
	}
	values, err := describeConfigs(ctx, conn, resources)
	if err != nil {
		return "", err
	}
	for _, v := range values {
		for _, c := range v.Configs {
			if c.Name == natsSetting && c.Value != nil {
				return *c.Value, nil
			}
		}
	}
	return "", nil
}

const natsSetting = "lockstep.nats.url"

// copySettings fills in the overrides that a mirror copies (D22), and names the topics whose settings are not for its user
// to see.
func copySettings(ctx context.Context, conn *Conn, c Config, topics []mirror.SourceTopic) (denied []string, err error) {
	var resources []kmsg.DescribeConfigsRequestResource
	for _, t := range topics {
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeTopic, t.Name
		resources = append(resources, r)
	}
	if len(resources) == 0 {
		return nil, nil
	}
	values, err := describeConfigs(ctx, conn, resources)
	if err != nil {
		return nil, err
	}
	exclude, byName := excludedSettings(c), map[string]kmsg.DescribeConfigsResponseResource{}
	for _, v := range values {
		byName[v.ResourceName] = v
	}
	for i, t := range topics {
		switch v, described := byName[t.Name]; {
		case perr.Code(v.ErrorCode) == perr.TopicAuthorizationFailed:
			denied = append(denied, t.Name)
		case described && v.ErrorCode == 0:
			topics[i].Config = map[string]string{}
			for _, kv := range v.Configs {
				if kv.Source == kmsg.ConfigSourceDynamicTopicConfig && kv.Value != nil && !exclude(kv.Name) {
					topics[i].Config[kv.Name] = *kv.Value
				}
			}
		}
	}
	return denied, nil
}

// neededRight says what the user of a mirror lacks at a source that answers code; "" if it is nothing of the kind.
func neededRight(code perr.Code) string {
	switch code {
	case perr.TopicAuthorizationFailed:
		return "the mirror's user needs READ and DESCRIBE_CONFIGS on the source topic"
	case perr.ClusterAuthorizationFailed:
		return "the mirror's user needs CLUSTER_ACTION on the source cluster for synchronous mirroring, and must be the user that registered the mirror: after a change of user, run --rebind on the source"
	default:
		return ""
	}
}

func describeConfigs(ctx context.Context, conn *Conn, resources []kmsg.DescribeConfigsRequestResource) ([]kmsg.DescribeConfigsResponseResource, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version = min(4, conn.newest(req.Key()))
	if req.Version < 1 {
		return nil, nil // too old to tell own settings from defaults
	}
	var described []kmsg.DescribeConfigsResponseResource
	for req.Resources = range slices.Chunk(resources, protocol.TopicsPerRequest) {
		resp, err := do[*kmsg.DescribeConfigsResponse](ctx, conn, req)
		if err != nil {
			return nil, err
		}
		described = append(described, resp.Resources...)
	}
	return described, nil
}

// readMetadata is one refresh: who leads what, where NATS is, what has appeared and what has gone.
func (m *mirrorRun) readMetadata(ctx context.Context, conn *Conn) error {
	var ids []core.TopicID
	for id := range shell.Entries(m.env, m.topics) {
		ids = append(ids, id)
	}
	now := m.env.Now()
	looks := len(m.watch.Include) > 0 && now.Sub(m.watched) >= m.lookInterval()
	all, err := metadata{}, error(nil)
	if looks || len(ids) == 0 {
		all, err = m.describeAll(ctx, conn)
	} else {
		all, err = m.describeMirrored(ctx, conn, ids)
	}
	if err != nil {
		return err
	}
	if err := m.config.checkCluster(all.cluster); err != nil {
		return err
	}
	if conn.newest(int16(kmsg.Metadata)) < reliableEpochsVersion && askLeadersForEpochs {
		m.correctEpochs(ctx, all)
	}
	m.forgetDeleted()
	stale := m.readLeaders(all, now)
	m.updateBrokers(all, stale)
	url, err := natsURL(ctx, conn, all, conn.addr)
	if err != nil {
		return err
	}
	// Each node of a multi-node source has its own NATS. A link that works is not moved.
	if conn.addr == m.source.Broker || !m.links().Connected(m.name) || m.source.Cluster == "" {
		m.source = facts.Source{Cluster: all.cluster, Broker: conn.addr, NATSURL: url, Grants: conn.newest(messages.KeyOpenMirrorLink) >= 0}
		m.all.addresses.prefer(m.config, conn.addr)
	}
	m.announceSource()
	if m.lookDeferred = !m.mayCompareTopics(); m.lookDeferred {
		return nil
	}
	// Deletions go first: a new topic may need the name of a deleted one, or its place under the limits.
	if err := m.findGone(ctx, conn, all, looks || len(ids) == 0); err != nil || !looks {
		return err
	}
	if err := m.observe(ctx, conn, all); err != nil {
		return err
	}
	m.watched = now
	return nil
}

// readLeaders reports whether the response has an older epoch than an earlier one.
func (m *mirrorRun) readLeaders(md metadata, now time.Time) (stale bool) {
	for _, t := range md.topics {
		if mirrored, ok := m.topics[t.TopicID]; ok && t.ErrorCode == 0 && len(t.Partitions) > int(mirrored.Partitions) {
			m.home().Tell(m.name, mirror.ReportPartitions{Topic: t.TopicID, Count: int32(len(t.Partitions))})
		}
		for _, p := range t.Partitions {
			id := core.PartitionID{Topic: t.TopicID, Index: p.Partition}
			epoch, leader := core.LeaderEpoch(p.LeaderEpoch), core.ReplicaID(p.Leader)
			if _, mirrored := m.topics[id.Topic]; !mirrored || p.ErrorCode != 0 || leader < 0 || epoch < 0 {
				continue
			}
			known, ok := m.leaders[id]
			stale = stale || ok && epoch < known.epoch
			m.leadersMoved = m.leadersMoved || !ok || epoch != known.epoch || leader != known.broker
			switch {
			case !ok || epoch > known.epoch:
				m.leaders[id] = leadership{broker: leader, epoch: epoch, since: now}
			case epoch == known.epoch:
				m.leaders[id] = leadership{broker: leader, epoch: epoch, since: known.since}
			case known.lower.IsZero():
				known.lower = now
				m.leaders[id] = known
			case now.Sub(known.lower) >= lowerAfter:
				m.leaders[id] = leadership{broker: leader, epoch: epoch, since: known.lower}
			}
		}
	}
	return stale
}

// observe tells the mirror which topics of the source match its patterns and are not mirrored yet.
func (m *mirrorRun) observe(ctx context.Context, conn *Conn, md metadata) error {
	include, exclude := pattern.NewSet(m.watch.Include), pattern.NewSet(m.watch.Exclude)
	found := slices.DeleteFunc(md.matching(func(name string) bool { return !exclude.Match(name) }), func(t mirror.SourceTopic) bool {
		_, fetched := m.topics[t.ID]
		return fetched || !include.Match(t.Name)
	})
	found = m.withLegalNames(found)
	matching := len(found)
	found, err := m.withoutCopies(ctx, conn, found)
	if err != nil {
		return err
	}
	if len(found) == matching {
		m.loopsSince = time.Time{}
	} else if m.loopsSince.IsZero() {
		m.loopsSince = m.env.Now()
	}
	denied, err := copySettings(ctx, conn, m.config, found)
	if err != nil {
		return err
	}
	if len(denied) > 0 { // they are looked for again, and the others need not wait
		m.log.Warn("topics are not mirrored yet", "topics", denied, "reason", neededRight(perr.TopicAuthorizationFailed))
		found = slices.DeleteFunc(found, func(t mirror.SourceTopic) bool { return slices.Contains(denied, t.Name) })
	}
	cmd := mirror.ObserveSource{}
	for _, t := range found {
		cmd.Topics = append(cmd.Topics, mirror.StartTopic{Source: t, Local: m.home().Topic(t.ID, t.Name)})
	}
	if cmd.Topics, err = withoutDeleted(ctx, conn, cmd.Topics); err != nil {
		return err
	}
	m.home().Tell(m.name, cmd)
	return nil
}

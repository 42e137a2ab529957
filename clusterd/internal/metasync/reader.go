package metasync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/fetcher"
	"lockstep/actors/shell"
	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
	"lockstep/protocol/properties"
)

const defaultPollInterval = 5 * time.Second

var (
	errACLsDenied   = errors.New("the mirror's principal needs DESCRIBE on the source cluster")
	errQuotasDenied = errors.New("the mirror's principal needs DESCRIBE_CONFIGS on the source cluster")
	errUsersDenied  = errors.New("the source does not export SCRAM credentials to the mirror's principal; add it to " + ExportCredentialsTo + " there")
)

const (
	settingsDenied = "the mirror's principal needs DESCRIBE_CONFIGS on the topic at the source"
	groupDenied    = "the mirror's principal needs DESCRIBE on the group at the source"
)

// reader reads the metadata of one source. One read runs at a time.
type reader struct {
	env          shell.Env
	client       kmsg.Requestor
	kafka        *kgo.Client // the same client, for polling; nil in a simulation
	cluster      core.ClusterID
	config       Config
	timeout      time.Duration
	pollInterval time.Duration

	versions     *kversion.Versions // nil: ask again, the source may have been upgraded
	feedBroker   kmsg.Requestor     // nil: find the source's controller again
	cursor       cursor
	knownGroups  []string  // had offsets at the last poll
	principalsAt time.Time // of the last poll for the source's principals
}

// query says what a read must find out. The feed carries all topics and offsets without being asked.
type query struct {
	topics map[string]bool
	final  bool     // also find the offsets that unfinished transactions will change
	live   []string // groups with live members here, which may have some at the source too
	report *standbyReport
}

func (s *Service) newReader(d mirror.Description, config Config) (*reader, error) {
	c, err := fetcher.ParseConfig(d.Config, s.Secrets)
	if err != nil {
		return nil, err
	}
	config.declined = nil // it keeps asking, and so notices when the source allows a task
	r := &reader{env: s.env, cluster: d.SourceCluster, config: config, timeout: c.RequestTimeout, pollInterval: defaultPollInterval}
	if _, given := properties.MirrorSetting(d.Config, "metadata.refresh.interval.ms"); given {
		r.pollInterval = c.MetadataRefresh
	}
	if s.Client != nil {
		r.client = s.Client(c.Addresses())
		return r, nil
	}
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(messages.KeyFetchMirrorMetadata, 0)
	versions.SetMaxKeyVersion(messages.KeyOffsetFetch, 9) // the last version that names topics
	r.kafka, err = kgo.NewClient(append(c.Security.Kgo(c.DialTimeout), kgo.SeedBrokers(c.Addresses()...), kgo.ClientID(c.ClientID),
		kgo.MaxVersions(versions), kgo.DisableClientMetrics(), kgo.BrokerMaxReadBytes(1<<29), kgo.MetadataMinAge(tick),
		kgo.RequestRetries(3), kgo.RetryBackoffFn(func(int) time.Duration { return 25 * time.Millisecond }))...)
	if err != nil {
		return nil, err
	}
	r.client = r.kafka
	return r, nil
}

func (r *reader) read(ctx context.Context, q query) *update {
	ctx, cancel := r.env.WithTimeout(ctx, r.timeout)
	defer cancel()
	u := newUpdate(r.env.Now())
	if r.versions == nil {
		resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, r.client)
		if err != nil {
			u.err = err
			return u
		}
		r.versions = kversion.FromApiVersionsResponse(resp)
	}
	if u.feed = r.versions.HasKey(messages.KeyFetchMirrorMetadata) || r.kafka == nil; u.feed {
		u.err = r.readFeed(ctx, q, u)
	} else {
		u.err = r.poll(ctx, q, u)
	}
	if u.err != nil || !u.feed {
		r.versions, r.feedBroker = nil, nil
	}
	return u
}

func (r *reader) close() {
	if client, ok := r.client.(interface{ Close() }); ok {
		client.Close()
	}
}

func (r *reader) checkCluster(id string) error {
	if id != string(r.cluster) {
		return fmt.Errorf("bootstrap.servers answers as cluster %q, but the mirror's source is %q", id, r.cluster)
	}
	return nil
}

// findController returns the broker that serves the feed. Requests to any broker would keep meeting one that hangs,
// and without metadata the client knows only the bootstrap servers.
func (r *reader) findController(ctx context.Context) kmsg.Requestor {
	if r.kafka == nil {
		return r.client
	}
	md, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, r.kafka)
	if err != nil || md.ControllerID < 0 {
		return r.client
	}
	return r.kafka.Broker(int(md.ControllerID))
}

func (r *reader) readFeed(ctx context.Context, q query, u *update) error {
	req := messages.NewPtrFetchMirrorMetadataRequest()
	req.FeedId, req.Sequence, req.IncludeCredentials = r.cursor.feed, r.cursor.sequence, r.config.enabled(taskUsers)
	req.Standby = q.report
	if len(q.live) > 0 {
		req.Live = &messages.FetchMirrorMetadataRequestLive{Groups: q.live}
	}
	if r.feedBroker == nil {
		r.feedBroker = r.findController(ctx)
	}
	raw, err := r.feedBroker.Request(ctx, req)
	if err != nil {
		return err
	}
	resp := raw.(*feedResponse)
	if err := responseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return err
	}
	if err := r.checkCluster(resp.ClusterId); err != nil {
		return err
	}
	r.cursor = cursor{resp.FeedId, resp.Sequence}
	u.cursor, u.holds, u.heldTopics = r.cursor, resp.Holds && q.report != nil, resp.HeldTopics
	u.newestFence, u.changeCount, u.groupSettings, u.limits = resp.NewestFence, resp.ChangeCount, resp.GroupSettings, resp.BrokerLimits
	u.complete, u.deletedTopics = resp.Complete, resp.DeletedTopics
	u.atTwoSites = slices.DeleteFunc(resp.LiveGroups, func(name string) bool { return !slices.Contains(q.live, name) })
	for _, t := range resp.Topics {
		topic := sourceTopic{id: t.TopicId, problem: settingsDenied}
		if t.SettingsAllowed {
			topic = sourceTopic{id: t.TopicId, settings: topicSettings{}}
			for _, s := range t.Settings {
				topic.settings.add(s.Name, setting{s.Value, s.Override})
			}
		}
		topic.isCopy, topic.suspended = t.IsCopy, t.CleanupSuspended
		u.topics[t.Name] = topic
	}
	for _, g := range resp.Groups {
		source := sourceGroup{offsets: map[topicPartition]commit{}, unstable: g.UnstableTopics, hadConsumers: g.HadConsumers, deleted: g.Deleted}
		for _, t := range g.Topics {
			for _, o := range t.Offsets {
				source.offsets[topicPartition{t.Name, o.Partition}] = commit{core.Offset(o.Offset), core.LeaderEpoch(o.LeaderEpoch), o.Metadata,
					group.OffsetVersion{Revision: o.Revision, Transactional: o.Transactional}, core.LeaderEpoch(o.SourceEpoch)}
			}
		}
		u.groups[g.GroupId] = source
	}
	if !resp.AllGroupsAllowed {
		u.note(taskOffsets, "any group that the source hides", groupDenied)
		u.hidesOffsets = resp.HidesOffsets
	}
	u.addFeedPolicies(resp)
	return nil
}

func (u *update) addFeedPolicies(resp *feedResponse) {
	acls, quotas, users := policySet{}, policySet{}, policySet{}
	for _, a := range resp.Acls {
		key := controller.PolicyKey{Kind: controller.PolicyACL, ACL: access.Binding{
			Pattern:   access.Pattern{Type: access.ResourceType(a.ResourceType), Name: a.ResourceName, Kind: access.PatternType(a.PatternType)},
			Principal: access.Principal(a.Principal), Host: a.Host, Operation: access.Operation(a.Operation), Permission: access.Permission(a.PermissionType)}}
		acls[key] = controller.Policy{Key: key, Exists: a.Exists, Path: convert[core.ClusterID](a.Path), Version: fromFeed(a.Version)}
	}
	for _, q := range resp.Quotas {
		key := controller.PolicyKey{Kind: controller.PolicyQuota, Quota: image.QuotaEntity{
			User: image.QuotaName{Kind: image.QuotaKind(q.UserKind), Name: q.User}, Client: image.QuotaName{Kind: image.QuotaKind(q.ClientKind), Name: q.Client}}}
		limits := map[string]float64{}
		for _, l := range q.Limits {
			limits[l.Name] = l.Value
		}
		quotas[key] = controller.Policy{Key: key, Exists: len(limits) > 0, Limits: limits, Path: convert[core.ClusterID](q.Path), Version: fromFeed(q.Version)}
	}
	for _, user := range resp.Users {
		key := userKey(user.Name, user.Mechanism)
		users[key] = controller.Policy{Key: key, Exists: user.Exists, Path: convert[core.ClusterID](user.Path), Version: fromFeed(user.Version),
			Credential: access.Credential{Salt: user.Salt, StoredKey: user.StoredKey, ServerKey: user.ServerKey, Iterations: user.Iterations}}
	}
	if resp.AclsAllowed {
		u.policies[taskACLs], u.policies[taskUsers] = acls, users
	} else {
		u.errs[taskACLs] = errACLsDenied
	}
	if resp.QuotasAllowed {
		u.policies[taskQuotas] = quotas
	} else {
		u.errs[taskQuotas] = errQuotasDenied
	}
	if resp.CredentialsAllowed {
		u.policies[taskUsers] = users
	} else {
		u.errs[taskUsers] = errUsersDenied
	}
}

func userKey(name string, mechanism int8) controller.PolicyKey {
	return controller.PolicyKey{Kind: controller.PolicyCredential, User: access.UserMechanism{User: name, Mechanism: access.Mechanism(mechanism)}}
}

// responseError bounds the message, which comes from another cluster.
func responseError(code int16, message *string) error {
	return admin.Refusal(code, new(fmt.Sprintf("%.300s", *cmp.Or(message, new("")))))
}

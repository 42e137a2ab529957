package metasync

import (
	"context"
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
)

type feedResponse = messages.FetchMirrorMetadataResponse

// ServeFeed fills resp with what changed since the request's cursor. The asker sees what Kafka's admin APIs would show
// it, and SCRAM keys only if ExportCredentialsTo names it.
func (s *Service) ServeFeed(ctx context.Context, req *messages.FetchMirrorMetadataRequest, asker access.Asker, resp *feedResponse) error {
	if err := s.awaitStart(ctx); err != nil {
		return err
	}
	return s.serveFeed(ctx, req, asker, false, resp)
}

func (s *Service) serveFeed(ctx context.Context, req *messages.FetchMirrorMetadataRequest, asker access.Asker, complete bool, resp *feedResponse) error {
	changes, head, incremental := s.since(cursor{req.FeedId, req.Sequence})
	resp.ClusterId, resp.FeedId, resp.Sequence = string(s.Cluster.ID()), head.feed, head.sequence
	resp.ChangeCount = s.store.get(changeCountKey).Changes // read after head, so it covers every held change up to there
	resp.Complete = complete || !incremental || slices.ContainsFunc(changes, func(c change) bool { return c.affectsEverything(asker) })
	topics, groups, policies := []string{}, []string{}, []controller.PolicyKey{}
	listsGroupSettings := resp.Complete
	for _, c := range changes {
		switch c.kind {
		case topicChanged:
			topics = append(topics, c.name)
		case groupChanged:
			groups = append(groups, c.name)
		case policyChanged:
			policies = append(policies, c.policy)
		case groupSettingsChanged:
			listsGroupSettings = true
		case brokerSettingsChanged:
		}
	}
	changedGroups := groups
	if resp.Complete {
		groups, policies = nil, nil
	}
	var exported controller.PoliciesExported
	exportedGroups, err := s.exportGroups(ctx, groups)
	var configured map[string]map[string]string
	if err == nil && listsGroupSettings {
		configured, err = s.configuredGroups(ctx)
	}
	if err == nil && (resp.Complete || len(policies) > 0) {
		exported, err = shell.Call(ctx, s.env, s.Cluster.ToController(), controller.ExportPolicies{Keys: policies})
	}
	if err != nil {
		return err
	}
	// The values are newer than head. If an ACL changed in between, an ALLOW among them may depend on a DENY that is
	// not, so only a complete export is consistent.
	if feedSendsConsistentACLs && !resp.Complete && len(policies) > 0 && s.aclsChangedSince(head) {
		return s.serveFeed(ctx, req, asker, true, resp)
	}
	// The image is taken after the controller's reply, so it has every ACL change up to head.
	img := s.Cluster.Newest()
	asker.Rules = img.ACLs
	resp.AllGroupsAllowed = asker.May(access.Describe, access.Group, access.Wildcard)
	resp.AclsAllowed = asker.May(access.Describe, access.Cluster, access.ClusterName)
	resp.QuotasAllowed = asker.May(access.DescribeConfigs, access.Cluster, access.ClusterName)
	resp.CredentialsAllowed = req.IncludeCredentials && s.mayExportCredentials(img, asker.Principal)
	if req.Live != nil {
		resp.LiveGroups = s.alsoLiveHere(ctx, req.Live.Groups, asker)
	}
	if resp.Complete {
		topics = img.TopicNames()
	}
	if resp.Complete && mayReadLimits(asker) {
		resp.BrokerLimits = s.brokerLimits(img)
	}
	for _, name := range topics {
		s.addTopic(resp, img, asker, name)
	}
	for _, g := range withDeleted(exportedGroups, changedGroups) {
		if asker.May(access.Describe, access.Group, g.Group) {
			addGroup(resp, img, asker, g)
		} else {
			resp.HidesOffsets = resp.HidesOffsets || hasVisibleOffset(img, asker, g) && mayReadLimits(asker)
		}
	}
	if listsGroupSettings {
		resp.GroupSettings = listGroupSettings(configured, asker)
	}
	for _, p := range exported.Policies {
		addPolicy(resp, p)
	}
	return nil
}

// withDeleted adds the changed groups that a complete export lacks. The mirror would take them for hidden, and keep their offsets.
func withDeleted(exported []group.ExportedGroup, changed []string) []group.ExportedGroup {
	listed := make(map[string]bool, len(exported))
	for _, g := range exported {
		listed[g.Group] = true
	}
	for _, name := range changed {
		if !listed[name] {
			exported = append(exported, group.ExportedGroup{Group: name, Deleted: true})
		}
	}
	return exported
}

func (l *changeLog) aclsChangedSince(from cursor) bool {
	changes, _, known := l.since(from)
	return !known || slices.ContainsFunc(changes, func(c change) bool { return c.policy.Kind == controller.PolicyACL })
}

// affectsEverything reports whether a change can alter any topic's effective settings, or what the asker may see.
func (c change) affectsEverything(asker access.Asker) bool {
	if c.policy.Kind != controller.PolicyACL {
		return c.kind == brokerSettingsChanged
	}
	who := c.policy.ACL.Principal
	return !asker.Settings.Super[asker.Principal] && (who == asker.Principal || who == access.Everybody || asker.Settings.OpenUnlessNamed)
}

func (s *Service) mayExportCredentials(img *image.Image, who access.Principal) bool {
	granted, err := access.ParseSuperUsers(s.Cluster.Brokers()[0].Layers(img, nil).Effective(ExportCredentialsTo))
	return err == nil && granted[who]
}

func (s *Service) addTopic(resp *feedResponse, img *image.Image, asker access.Asker, name string) {
	if !asker.May(access.Describe, access.Topic, name) {
		return
	}
	topic, exists := img.TopicNamed(name)
	if !exists {
		resp.DeletedTopics = append(resp.DeletedTopics, name)
		return
	}
	out := messages.FetchMirrorMetadataResponseTopic{Name: name, TopicId: topic.ID, SettingsAllowed: asker.May(access.DescribeConfigs, access.Topic, name)}
	saved := s.store.get(topicKey(topic.ID))
	out.IsCopy = img.IsCopy(topic.ID)
	out.CleanupSuspended = saved.Suspended || out.IsCopy && saved.SourceSuspended
	if out.SettingsAllowed {
		settings := s.localSettings(img, topic)
		for _, key := range slices.Sorted(maps.Keys(settings)) {
			value, pinned := saved.Pinned[key]
			chosen := settings[key].Override && (!pinned || value != settings[key].Value)
			out.Settings = append(out.Settings, messages.FetchMirrorMetadataResponseSetting{Name: key, Value: settings[key].Value, Override: chosen})
		}
	}
	resp.Topics = append(resp.Topics, out)
}

func addGroup(resp *feedResponse, img *image.Image, asker access.Asker, g group.ExportedGroup) {
	hidden := func(topic string) bool { return !asker.May(access.Describe, access.Topic, topic) }
	out := messages.FetchMirrorMetadataResponseGroup{GroupId: g.Group, HadConsumers: g.HadConsumers, Deleted: g.Deleted, UnstableTopics: slices.DeleteFunc(g.UnstableTopics, hidden)}
	for i, o := range g.Offsets {
		if !belongsToTopic(img, o) || hidden(o.Topic) {
			continue
		}
		if n := len(out.Topics); n == 0 || out.Topics[n-1].Name != o.Topic {
			out.Topics = append(out.Topics, messages.FetchMirrorMetadataResponseGroupTopic{Name: o.Topic})
		}
		last := &out.Topics[len(out.Topics)-1]
		p, _ := img.Partition(core.PartitionID{Topic: img.Names[o.Topic], Index: o.Partition})
		last.Offsets = append(last.Offsets, messages.FetchMirrorMetadataResponseOffset{
			Partition: o.Partition, Offset: int64(o.Offset), LeaderEpoch: int32(o.LeaderEpoch), Metadata: o.Metadata,
			Revision: g.Versions[i].Revision, Transactional: g.Versions[i].Transactional, SourceEpoch: int32(p.LeaderEpoch)})
	}
	resp.Groups = append(resp.Groups, out)
}

func hasVisibleOffset(img *image.Image, asker access.Asker, g group.ExportedGroup) bool {
	return slices.ContainsFunc(g.Offsets, func(o group.FetchedOffset) bool {
		return belongsToTopic(img, o) && asker.May(access.Describe, access.Topic, o.Topic)
	})
}

// belongsToTopic is false for an offset that was committed for a deleted topic, even if the name is in use again.
func belongsToTopic(img *image.Image, o group.FetchedOffset) bool {
	id, exists := img.Names[o.Topic]
	return exists && (o.TopicID.IsZero() || o.TopicID == id)
}

func addPolicy(resp *feedResponse, p controller.Policy) {
	path, version := convert[string](p.Path), p.Version
	switch key := p.Key; {
	case key.Kind == controller.PolicyACL && resp.AclsAllowed:
		b := key.ACL
		resp.Acls = append(resp.Acls, messages.FetchMirrorMetadataResponseAcl{Exists: p.Exists, Path: path, Version: toFeed[messages.FetchMirrorMetadataResponseAclChange](version),
			ResourceType: int8(b.Pattern.Type), ResourceName: b.Pattern.Name, PatternType: int8(b.Pattern.Kind),
			Principal: string(b.Principal), Host: b.Host, Operation: int8(b.Operation), PermissionType: int8(b.Permission)})
	case key.Kind == controller.PolicyQuota && resp.QuotasAllowed:
		q := messages.FetchMirrorMetadataResponseQuota{Path: path, Version: toFeed[messages.FetchMirrorMetadataResponseQuotaChange](version),
			UserKind: int8(key.Quota.User.Kind), User: key.Quota.User.Name, ClientKind: int8(key.Quota.Client.Kind), Client: key.Quota.Client.Name}
		for _, name := range slices.Sorted(maps.Keys(p.Limits)) {
			q.Limits = append(q.Limits, messages.FetchMirrorMetadataResponseLimit{Name: name, Value: p.Limits[name]})
		}
		resp.Quotas = append(resp.Quotas, q)
	case key.Kind == controller.PolicyCredential && (resp.AclsAllowed || resp.CredentialsAllowed):
		u := messages.FetchMirrorMetadataResponseUser{Exists: p.Exists, Path: path, Name: key.User.User, Mechanism: int8(key.User.Mechanism),
			Version: toFeed[messages.FetchMirrorMetadataResponseUserChange](version)}
		if c := p.Credential; resp.CredentialsAllowed {
			u.Iterations, u.Salt, u.StoredKey, u.ServerKey = c.Iterations, c.Salt, c.StoredKey, c.ServerKey
		}
		resp.Users = append(resp.Users, u)
	}
}

func convert[To, From ~string](list []From) (out []To) {
	for _, item := range list {
		out = append(out, To(item))
	}
	return out
}

// feedChange is an element of a policy's version. The schema has one such type for each kind of policy.
type feedChange interface {
	messages.FetchMirrorMetadataResponseAclChange | messages.FetchMirrorMetadataResponseQuotaChange | messages.FetchMirrorMetadataResponseUserChange
}

func toFeed[T feedChange](version controller.PolicyVersion) (list []T) {
	for _, r := range version.Records() {
		list = append(list, T(messages.FetchMirrorMetadataResponseAclChange{Cluster: string(r.Cluster), Number: r.Number}))
	}
	return list
}

func fromFeed[T feedChange](list []T) controller.PolicyVersion {
	var records []controller.ChangeRecord
	for _, item := range list {
		c := messages.FetchMirrorMetadataResponseAclChange(item)
		records = append(records, controller.ChangeRecord{Cluster: core.ClusterID(c.Cluster), Number: c.Number})
	}
	return controller.VersionOf(records)
}

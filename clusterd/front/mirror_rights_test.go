package front

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

const tenant = access.Principal("User:tenant")

// chosenSource has every topic it is asked for, under an id of its owner's choice.
type chosenSource struct {
	stillSource
	ids map[string]core.TopicID
}

func (s chosenSource) Topics(_ context.Context, _ map[string]string, names, _, _ []string) (topics []mirror.SourceTopic, _ error) {
	for _, name := range names {
		topics = append(topics, mirror.SourceTopic{ID: s.ids[name], Name: name, Partitions: 1})
	}
	return topics, nil
}

// withTenant gives tenant all mirrors, topic orders.eu, and the topics and groups that start with "own-" or "part-",
// except topic part-private.
func withTenant(t *testing.T) *house {
	h := guarded(t, nil)
	deny := right(tenant, "WRITE TOPIC:part-private")
	deny.PermissionType = kmsg.ACLPermissionTypeDeny
	rights := []kmsg.CreateACLsRequestCreation{deny, right(tenant, "ALL CLUSTER_MIRROR:*"), right(tenant, "ALL TOPIC:orders.eu"),
		right(tenant, "WRITE TOPIC:write-only"), right(tenant, "CREATE TOPIC:create-only")}
	for _, text := range []string{"CREATE TOPIC:own-", "WRITE TOPIC:own-", "ALL TOPIC:part-", "READ GROUP:own-"} {
		prefixed := right(tenant, text)
		prefixed.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
		rights = append(rights, prefixed)
	}
	h.allow(rights...)
	h.createMirror("m", bootstrapServers, "127.0.0.1:1", groupsInclude, "own-.*")
	return h
}

func (h *house) alterPatternsAs(who access.Principal, r messages.AlterMirrorPatternsRequest) perr.Code {
	r.MirrorName = "m"
	return perr.Code(h.as(who, &r, 0).(*messages.AlterMirrorPatternsResponse).ErrorCode)
}

func TestPatternsNeedRightsOnEveryNameTheyMatch(t *testing.T) {
	h := withTenant(t)
	const denied = perr.TopicAuthorizationFailed
	for text, want := range map[string]perr.Code{
		"own-.*": perr.None, "own-a|part-(a|b).*": perr.None, "orders.eu": perr.None,
		".*": denied, "other": denied, "own-?.*": denied, "own-a|other": denied, "(?i)own-a": denied, "part-.*": denied, "write-only": denied, "create-only": denied,
	} {
		started := h.as(tenant, &messages.AddTopicsToMirrorRequest{MirrorName: "m", IncludePatterns: []string{text}}, 1).(*messages.AddTopicsToMirrorResponse)
		if altered := h.alterPatternsAs(tenant, messages.AlterMirrorPatternsRequest{Include: []string{text}}); altered != want || perr.Code(started.ErrorCode) != want {
			t.Errorf("%q: start %s, alter %s, want %s", text, perr.Code(started.ErrorCode), altered, want)
		}
	}
	if got := h.describeMirror("m").IncludePatterns; len(got) != 3 || !slices.Contains(got, `orders\.eu`) {
		t.Errorf("stored patterns: %q", got)
	}
	h.alterPatternsAs(access.Anonymous, messages.AlterMirrorPatternsRequest{Include: []string{".*"}, Exclude: []string{"other", "own-b"}})
	for text, want := range map[string]perr.Code{"other": denied, "own-b": perr.None, ".*": perr.None} {
		if got := h.alterPatternsAs(tenant, messages.AlterMirrorPatternsRequest{Drop: []string{text}}); got != want {
			t.Errorf("drop %q: %s, want %s", text, got, want)
		}
	}
}

func TestStartNeedsRightsOnTheTopic(t *testing.T) {
	h := withTenant(t)
	ids := map[string]core.TopicID{"own-new": {1}, "other": {2}, "part-alias": h.fill("victim", 1, 10), "own-existing": h.fill("own-existing", 1, 10)}
	h.fronts[0].control.Source = chosenSource{ids: ids}
	for name := range ids {
		r := &messages.AddTopicsToMirrorRequest{MirrorName: "m", AcceptSource: true, Topics: []messages.AddTopicsToMirrorRequestTopicState{{TopicName: name}}}
		want := perr.TopicAuthorizationFailed
		if name == "own-new" {
			want = perr.None
		}
		if got := perr.Code(h.as(tenant, r, 1).(*messages.AddTopicsToMirrorResponse).Topics[0].ErrorCode); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
	r := &messages.RecoverMirrorTopicsRequest{MirrorName: "m", AcceptSource: true, Topics: []messages.RecoverMirrorTopicsRequestTopicState{{TopicName: "own-new"}}}
	if got := perr.Code(h.as(tenant, r, 0).(*messages.RecoverMirrorTopicsResponse).Topics[0].ErrorCode); got != perr.TopicAuthorizationFailed {
		t.Errorf("--accept-source without DELETE: %s", got)
	}
}

func TestMirrorSettingsGrantNoRights(t *testing.T) {
	h := withTenant(t)
	alter := func(who access.Principal, name, key, value string, want perr.Code) {
		t.Helper()
		r := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: clusterMirror, ResourceName: name, Configs: []op{{Name: key, Value: &value}}}}}
		if got := perr.Code(h.as(who, r, 1).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode); got != want {
			t.Errorf("mirror %s, %s=%s: %s, want %s", name, key, value, got, want)
		}
	}
	create := func(key, value string) perr.Code {
		r := &messages.CreateClusterMirrorRequest{MirrorName: "new", Configs: []messages.CreateClusterMirrorRequestConfig{
			{Name: bootstrapServers, Value: text("127.0.0.1:1")}, {Name: key, Value: &value}}}
		return perr.Code(h.as(tenant, r, 0).(*messages.CreateClusterMirrorResponse).ErrorCode)
	}
	for key, value := range map[string]string{
		"sasl.password": "${env:P}", "mirror.sasl.username": "${env:P}", "ssl.keystore.location": "/k", "sasl.oauthbearer.token.endpoint.url": "file:///t",
		"mirror.acls.include": "TOPIC;.*", "lockstep.scram.users.include": ".*", "lockstep.quotas.sync": "true", groupsInclude: "own-a,other",
	} {
		want := perr.ClusterAuthorizationFailed
		if key == groupsInclude {
			want = perr.GroupAuthorizationFailed
		}
		if got := create(key, value); got != want {
			t.Errorf("create with %s: %s, want %s", key, got, want)
		}
		alter(tenant, "m", key, value, want)
		// An administrator's mirror with the setting can be tuned, but not pointed at another server.
		h.createMirror(key, bootstrapServers, "127.0.0.1:1", "mirror.acls.include", "", groupsInclude, "", key, value)
		alter(tenant, key, "fetch.max.bytes", "5000", perr.None)
		alter(tenant, key, bootstrapServers, "127.0.0.1:2", want)
	}
	if got := create("ssl.truststore.location", "/ca.pem"); got != perr.None {
		t.Fatalf("create without secrets: %s", got)
	}
	alter(tenant, "new", bootstrapServers, "127.0.0.1:2", perr.None) // passes only if ACL and offset sync default to off
	alter(access.Anonymous, "m", "acls.include", "", perr.None)
	h.alterPatternsAs(access.Anonymous, messages.AlterMirrorPatternsRequest{Include: []string{"other"}})
	alter(tenant, "m", bootstrapServers, "127.0.0.1:2", perr.TopicAuthorizationFailed)
}

func TestOfflineTopicDoesNotCountAsEmpty(t *testing.T) {
	h := newHouse(t, 3)
	topic := mirror.SourceTopic{ID: core.TopicID(h.create("t", 1, 1, nil).ID), Name: "t"}
	h.produce("t", values("kept", 1))
	if local := h.cluster.LocalTopic(topic); local.Offline || local.Records != 1 {
		t.Fatalf("%+v", local)
	}
	h.cluster.StopBroker(h.leader("t", 0), func(any) {})
	waitFor(t, "the topic to count as offline", func() bool { return h.cluster.LocalTopic(topic).Offline })
}

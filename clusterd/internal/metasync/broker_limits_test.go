package metasync

import (
	"strings"
	"testing"

	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/clusterd/security"
)

func TestOnlyAStricterLimitOrHiddenGroupsAreAnObstacleToClients(t *testing.T) {
	f := newFeedSource(t)
	obstacle := func(settings map[string]string, u *update, source ...brokerLimit) string {
		r := &runner{Service: f.Service, config: mustParse(t, settings), quiet: quiet{on: true, followed: true}}
		r.last, r.limits, r.name = u, limitComparison{source: source}, f.WitnessedMirror
		r.noteHiddenOffsets(u)
		return r.clientObstacle()
	}
	for source, want := range map[brokerLimit]bool{
		{Name: "transaction.max.timeout.ms", Value: "2000000"}: true, {Name: "transaction.max.timeout.ms", Value: "1000"}: false,
		{Name: "group.min.session.timeout.ms", Value: "10"}: true, {Name: "group.min.session.timeout.ms", Value: "60000"}: false,
		{Name: "sasl.enabled.mechanisms", Value: "OAUTHBEARER"}: true, {Name: "num.partitions", Value: "12"}: false,
		{Name: allowEveryone, Value: "true"}: false, // this site has no authorizer
	} {
		if got := obstacle(nil, &update{}, source); strings.Contains(got, source.Name) != want {
			t.Errorf("with %+v at the source, the obstacle is %q", source, got)
		}
	}
	hides := &update{hidesOffsets: true}
	if got := obstacle(nil, hides); !strings.Contains(got, "DESCRIBE") {
		t.Errorf("with hidden groups, the obstacle is %q", got)
	}
	if got := obstacle(map[string]string{groupsInclude: "shop-.*"}, hides); got != "" {
		t.Errorf("with chosen groups, the obstacle is %q", got)
	}
}

func TestUsersAndACLsThatAreNotCopiedAreAnObstacleToClients(t *testing.T) {
	f := newFeedSource(t)
	f.Listeners, f.Access.On = []security.Policy{{Protocol: security.SASLSSL}}, true
	user := policySet{{Kind: controller.PolicyCredential, User: access.UserMechanism{User: "shop"}}: {}}
	aclOf := func(who access.Principal) policySet {
		return policySet{{Kind: controller.PolicyACL, ACL: readACL(access.Topic, "orders", who)}: {}}
	}
	for name, c := range map[string]struct {
		settings    map[string]string
		users, acls policySet
		want        string
	}{
		"no ACLs at the source": {users: user, want: "lacks users"},
		"a user with an ACL":    {users: user, acls: aclOf("User:shop"), want: "lacks users"},
		"a user without an ACL": {settings: map[string]string{ACLsInclude: "*"}, users: user, acls: aclOf("User:other")},
		"a filter of users":     {settings: map[string]string{UsersInclude: "other"}, users: user},
		"an ACL":                {acls: aclOf("User:shop"), want: "lacks ACLs"},
		"the mirror's own user": {settings: map[string]string{"sasl.username": "shop"}, users: user, acls: aclOf("User:shop")},
	} {
		r := &runner{Service: f.Service, config: mustParse(t, c.settings), quiet: quiet{on: true, followed: true}, topics: map[string]*mirroredTopic{"orders": {}}}
		r.last, r.mirror.Config, r.source.policies = &update{}, c.settings, map[task]policySet{taskUsers: c.users, taskACLs: c.acls}
		if got := r.clientObstacle(); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: the obstacle is %q", name, got)
		}
	}
}

package controller

import (
	"fmt"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/testkit/testenv"
)

func denyOf(allow access.Binding, host string) access.Binding {
	allow.Permission, allow.Host = access.Deny, host
	return allow
}

func listing(list ...access.Binding) MirrorPolicies {
	cmd := MirrorPolicies{Source: "east", Kind: PolicyACL, Complete: true}
	for _, key := range aclKeys(list) {
		cmd.Policies = append(cmd.Policies, SourcePolicy{Key: key, Exists: true})
	}
	return cmd
}

func (w *world) expectACLs(cmd MirrorPolicies, failing bool, want ...access.Binding) {
	w.t.Helper()
	answer := find[PoliciesMirrored](w.t, w.do(cmd))
	if got := w.told(); !got.Equal(access.NewRules(want)) || len(answer.Failed) > 0 != failing {
		w.t.Fatalf("ACLs %v, want %v; failed %v", got.Selected(access.Everything()), want, answer.Failed)
	}
}

func TestNoAllowIsCopiedWhileADenyIsMissing(t *testing.T) {
	orders, refunds, later := topicACL("orders", "User:a"), topicACL("refunds", "User:a"), topicACL("later", "User:a")
	deny := denyOf(orders, "10.0.0.0/8")
	for name, change := range map[string]func(*access.Binding){
		"operation":  func(b *access.Binding) { b.Operation = 99 },
		"permission": func(b *access.Binding) { b.Permission = 0 },
		"range":      func(b *access.Binding) { b.Host = "10/8" },
	} {
		t.Run("unknown "+name, func(t *testing.T) {
			west, unknown := site(t, "west"), deny
			change(&unknown)
			west.expectACLs(listing(orders, refunds), false, orders, refunds)
			west.expectACLs(listing(orders, refunds, later, unknown), true, refunds)
			west.expectACLs(listing(orders, refunds, later, deny), false, orders, refunds, later, deny)
			west.replay()
		})
	}
	t.Run("filtered", func(t *testing.T) {
		west, filtered := site(t, "west"), listing(deny, orders, refunds)
		filtered.Policies[0].Excluded = true
		west.expectACLs(listing(orders), false, orders)
		west.expectACLs(filtered, true, refunds)
		filtered.Policies[1].Excluded = true
		west.expectACLs(filtered, false, refunds)
	})
	t.Run("deleted here", func(t *testing.T) {
		west, denies := site(t, "west"), access.Everything()
		denies.Permission = access.Deny
		west.expectACLs(listing(orders, deny), false, orders, deny)
		west.deleteACLs(denies)
		west.expectACLs(listing(orders, deny, later), true, orders)
		west.createACLs(deny)
		west.expectACLs(listing(orders, deny, later), false, orders, deny, later)
	})
	t.Run("at a source that may be restored", func(t *testing.T) {
		west, doubted := site(t, "west"), listing(orders, deny)
		doubted.Complete, doubted.Standby, doubted.OnlyNewer = false, true, true
		doubted.Policies[0].Version = PolicyVersion{"east": 1}
		west.expectACLs(doubted, true)
		doubted.Policies[1].Version = PolicyVersion{"east": 1}
		west.expectACLs(doubted, false, orders, deny)
	})
	t.Run("deleted at its origin", func(t *testing.T) {
		west, back := site(t, "west"), listing(deny, orders)
		back.Policies[0].Path = []core.ClusterID{"west"}
		west.createACLs(deny)
		west.deleteACLs(access.Everything())
		west.expectACLs(back, true)
	})
	t.Run("a resource without ACLs is open", func(t *testing.T) {
		west, open := site(t, "west"), listing(orders, later, denyOf(orders, "10/8"))
		open.OpenUnlessNamed = true
		west.expectACLs(listing(orders), false, orders)
		west.expectACLs(open, true, orders)
	})
}

func TestDenyReplacesACopiedAllowAtTheLimit(t *testing.T) {
	testenv.Long(t)
	west := site(t, "west")
	var all []access.Binding
	for i := range maxACLs {
		all = append(all, topicACL(fmt.Sprint("t", i), "User:a"))
	}
	west.do(listing(all...))
	deny := denyOf(all[0], "10.0.0.1")
	for range 2 {
		failed := find[PoliciesMirrored](t, west.do(listing(append(all, deny)...))).Failed
		if !west.s.acls.Has(deny) || west.s.acls.Len() != maxACLs || len(failed) != 1 {
			t.Fatalf("has the DENY: %t, %d ACLs, failed %v", west.s.acls.Has(deny), west.s.acls.Len(), failed)
		}
	}
}

func TestCredentialThatCannotFollowIsRemoved(t *testing.T) {
	east, west := site(t, "east"), site(t, "west")
	change := credential("app", access.ScramSHA256, 4096)
	east.alterCredentials(change)
	west.pull(east, PolicyCredential)
	replaced := Policy{Key: PolicyKey{Kind: PolicyCredential, User: change.Of}, Exists: true, Credential: change.Credential}
	replaced.Credential.Iterations = access.MaxIterations + 1
	answer := find[PoliciesMirrored](t, west.do(MirrorPolicies{Source: "east", Kind: PolicyCredential, Policies: []SourcePolicy{{Policy: replaced}}}))
	if !answer.Failed[replaced.Key] || west.s.policy(replaced.Key).Exists {
		t.Errorf("failed %v, credential %v", answer.Failed, west.s.policy(replaced.Key))
	}
}

func TestRestoredClusterTakesBackWhatItNeverDeleted(t *testing.T) {
	east, west := site(t, "east"), site(t, "west")
	acl, user := topicACL("orders", "User:a"), credential("app", access.ScramSHA256, 4096)
	key := PolicyKey{Kind: PolicyCredential, User: user.Of}
	east.createACLs(acl)
	east.alterCredentials(user)
	expect := func(w, source *world, want bool) {
		t.Helper()
		w.pull(source, PolicyACL)
		w.pull(source, PolicyCredential)
		if w.s.acls.Has(acl) != want || w.s.policy(key).Exists != want {
			t.Fatalf("%s has the ACL: %t, the user: %t; want %t", w.s.cluster, w.s.acls.Has(acl), w.s.policy(key).Exists, want)
		}
	}
	expect(west, east, true)

	east = site(t, "east")
	expect(east, west, true)
	expect(west, east, true)

	east.deleteACLs(access.Everything())
	east.alterCredentials(CredentialChange{Of: user.Of, Remove: true})
	expect(east, west, false)
	expect(west, east, false)

	west.createACLs(acl)
	west.alterCredentials(user)
	expect(east, west, true)
}

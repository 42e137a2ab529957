package controller

import (
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
)

func site(t *testing.T, id core.ClusterID) *world {
	w := newWorld(t)
	w.do(RestartCluster{Cluster: id, Brokers: brokersUpTo(1)})
	return w
}

// pull is one complete sync from a source, followed by a restart from a snapshot.
func (w *world) pull(source *world, kind PolicyKind, followed ...core.ClusterID) map[PolicyKey]string {
	w.t.Helper()
	skipped := find[PoliciesMirrored](w.t, w.do(w.listingOf(source, kind, followed...))).Skipped
	w.reopen()
	return skipped
}

func (w *world) listingOf(source *world, kind PolicyKind, followed ...core.ClusterID) MirrorPolicies {
	w.t.Helper()
	cmd := MirrorPolicies{Source: source.s.cluster, Kind: kind, Complete: true, Followed: followed}
	for _, p := range find[PoliciesExported](w.t, source.do(ExportPolicies{})).Policies {
		if p.Key.Kind == kind {
			cmd.Policies = append(cmd.Policies, SourcePolicy{Policy: p})
		}
	}
	return cmd
}

func (w *world) reopen() {
	w.t.Helper()
	var err error
	if w.s, err = restore("", w.s.snapshot()); err != nil {
		w.t.Fatal(err)
	}
}

func TestMirrorRevokesOnlyTheACLsItCopied(t *testing.T) {
	east, west := site(t, "east"), site(t, "west")
	copied, earlier, later := topicACL("copied", "User:a"), topicACL("earlier", "User:a"), topicACL("later", "User:a")
	east.createACLs(copied, earlier, later)
	west.createACLs(earlier)
	west.pull(east, PolicyACL)
	if !west.told().Has(copied) {
		t.Fatal("the ACL was not copied")
	}
	west.createACLs(later)
	revoked := MirrorPolicies{Source: "east", Kind: PolicyACL}
	for _, key := range aclKeys([]access.Binding{copied, earlier, later}) {
		revoked.Policies = append(revoked.Policies, SourcePolicy{Key: key})
	}
	west.do(revoked)
	if got := west.told(); !got.Equal(access.NewRules([]access.Binding{earlier, later})) {
		t.Errorf("left: %v", got.Selected(access.Everything()))
	}
	west.replay()
}

func TestRevokedACLDiesOutInAMeshOfMirrors(t *testing.T) {
	acl := topicACL("orders", "User:a")
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 1))
		sites := []*world{site(t, "a"), site(t, "b"), site(t, "c")}
		settle := func(want bool) {
			for range 100 {
				order := rng.Perm(3)
				sites[order[0]].pull(sites[order[1]], PolicyACL, "a", "b", "c")
			}
			for _, w := range sites {
				if w.s.acls.Has(acl) != want {
					t.Fatalf("seed %d: site %s has the ACL: %t", seed, w.s.cluster, !want)
				}
			}
		}
		sites[0].createACLs(acl)
		settle(true)
		sites[0].deleteACLs(access.Everything())
		settle(false)
	}
}

func TestCopyDeletedLocallyIsNotResurrected(t *testing.T) {
	east, west := site(t, "east"), site(t, "west")
	acl := topicACL("orders", "User:a")
	east.createACLs(acl)
	west.pull(east, PolicyACL)
	west.deleteACLs(access.Everything())
	if skipped := west.pull(east, PolicyACL); west.s.acls.Has(acl) || len(skipped) != 1 {
		t.Fatalf("after a local deletion: skipped %v", skipped)
	}
	east.deleteACLs(access.Everything())
	west.pull(east, PolicyACL)
	east.createACLs(acl)
	if west.pull(east, PolicyACL); !west.s.acls.Has(acl) {
		t.Error("a new grant was not copied")
	}
}

func TestThirdSiteFollowsRevocationsOfItsNewSource(t *testing.T) {
	east, west, north := site(t, "east"), site(t, "west"), site(t, "north")
	east.createACLs(topicACL("orders", "User:a"))
	west.pull(east, PolicyACL)
	north.pull(east, PolicyACL)
	north.pull(west, PolicyACL, "west")
	west.deleteACLs(access.Everything())
	if north.pull(west, PolicyACL, "west"); north.s.acls.Len() != 0 {
		t.Error("the ACL outlived its revocation")
	}
}

func TestLocalCredentialWinsOverTheSources(t *testing.T) {
	east, west := site(t, "east"), site(t, "west")
	theirs, ours := credential("app", access.ScramSHA256, 4096), credential("app", access.ScramSHA256, 8192)
	east.alterCredentials(theirs)
	west.pull(east, PolicyCredential)
	west.alterCredentials(ours)
	key := PolicyKey{Kind: PolicyCredential, User: ours.Of}
	if skipped := west.pull(east, PolicyCredential); !strings.Contains(skipped[key], "its own") || !west.s.policy(key).Credential.Equal(ours.Credential) {
		t.Errorf("skipped %v, credential %v", skipped, west.s.policy(key))
	}
}

func TestCheckpointsSurviveASnapshot(t *testing.T) {
	w := site(t, "west")
	w.do(SaveCheckpoints{Values: map[string]string{"a": "1", "b": "2"}})
	w.do(SaveCheckpoints{Values: map[string]string{"a": ""}})
	w.reopen()
	if got := find[CheckpointsLoaded](t, w.do(LoadCheckpoints{})).Values; !maps.Equal(got, map[string]string{"b": "2"}) {
		t.Errorf("loaded %v", got)
	}
}

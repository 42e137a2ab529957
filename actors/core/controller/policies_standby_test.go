package controller

import (
	"maps"
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
)

var appUser = PolicyKey{Kind: PolicyCredential, User: access.UserMechanism{User: "app", Mechanism: access.ScramSHA256}}

// setApp gives the user a credential that the number identifies. 0 deletes it.
func (w *world) setApp(role SiteRole, number int32) {
	change := credential("app", access.ScramSHA256, access.MinIterations+number)
	change.Remove = number == 0
	w.do(AlterCredentials{Role: role, Changes: []CredentialChange{change}})
}

func (w *world) follow(source *world, kind PolicyKind) PoliciesMirrored {
	w.t.Helper()
	cmd := w.listingOf(source, kind)
	cmd.Standby = true
	answer := find[PoliciesMirrored](w.t, w.do(cmd))
	if again := Machine().Decide(w.s, core.Now{}, cmd); len(again.Events) > 0 {
		w.t.Fatalf("the same listing changes %s again: %v", w.s.cluster, again.Events)
	}
	w.reopen()
	return answer
}

func (w *world) wantAppAfterFollowing(source *world, number int32, differs string) {
	w.t.Helper()
	answer, got := w.follow(source, PolicyCredential), int32(0)
	if p := w.s.policy(appUser); p.Exists {
		got = p.Credential.Iterations - access.MinIterations
	}
	if got != number || answer.Differs[appUser] != differs {
		w.t.Fatalf("%s has credential %d and reports %q; want %d and %q", w.s.cluster, got, answer.Differs[appUser], number, differs)
	}
}

// backup returns a function that restores the site.
func (w *world) backup() func() {
	saved, img := w.s.snapshot(), w.img
	return func() { w.s, _ = restore("", saved); w.img = img }
}

func sharingApp(t *testing.T) (east, west *world) {
	east, west = site(t, "east"), site(t, "west")
	east.setApp(SiteAlone, 1)
	west.wantAppAfterFollowing(east, 1, "")
	return east, west
}

func TestChangesAtTheWriterReachTheStandbyInBothDirections(t *testing.T) {
	writer, standby := sharingApp(t)
	for _, number := range []int32{2, 3, 0, 4, 0, 5, 6} {
		writer, standby = standby, writer
		writer.setApp(SiteWriter, number)
		standby.wantAppAfterFollowing(writer, number, "")
		writer.wantAppAfterFollowing(standby, number, "") // a switchover without a change
	}
}

func TestUserCreatedAfterAHandOverFollowsTheNewWriter(t *testing.T) { // D22
	east, west := site(t, "east"), site(t, "west")
	east.setApp(SiteFormerWriter, 1)
	east.wantAppAfterFollowing(west, 1, missedByWriter)
	west.setApp(SiteWriter, 2)
	east.wantAppAfterFollowing(west, 2, "")
}

func TestReplacedWriterDropsWhatItNeverAcknowledged(t *testing.T) { // D22
	for _, number := range []int32{2, 0} {
		east, west := sharingApp(t)
		east.setApp(SiteWaitingWriter, number)
		east.reopen()
		east.wantAppAfterFollowing(west, 1, "")
		west.wantAppAfterFollowing(east, 1, "")

		east.setApp(SiteWaitingWriter, number)
		east.do(AcknowledgePolicies{})
		east.wantAppAfterFollowing(west, number, missedByWriter)
	}
	east, west := site(t, "east"), site(t, "west")
	east.setApp(SiteWaitingWriter, 1)
	east.wantAppAfterFollowing(west, 0, "")
}

func TestWipedStandbyGetsBackWhatItHadPassedOn(t *testing.T) {
	_, west := sharingApp(t)
	north := site(t, "north")
	north.wantAppAfterFollowing(west, 1, "")
	wiped := site(t, "west")
	wiped.wantAppAfterFollowing(north, 1, "")
	north.setApp(SiteWriter, 0)
	wiped.wantAppAfterFollowing(north, 0, "")
}

func TestWriterWithPatternsKeepsItsDeletion(t *testing.T) {
	east, west := sharingApp(t)
	east.setApp(SiteWriter, 2)
	west.setApp(SiteWriter, 3)
	west.setApp(SiteWriter, 0)
	cmd := west.listingOf(east, PolicyCredential)
	cmd.Writer = true
	if west.do(cmd); west.s.policy(appUser).Exists {
		t.Fatal("the former writer's password came back")
	}
	east.wantAppAfterFollowing(west, 0, "")
}

func TestRestoredSiteBringsNoDeletedEntryBackWhileBothMirror(t *testing.T) {
	east, west := sharingApp(t)
	restoreEast := east.backup()
	west.setApp(SiteWriter, 0)
	east.wantAppAfterFollowing(west, 0, "")
	west.wantAppAfterFollowing(east, 0, "")
	restoreEast()
	if west.do(west.listingOf(east, PolicyCredential)); west.s.policy(appUser).Exists {
		t.Fatal("the password from the backup came back")
	}
	east.wantAppAfterFollowing(west, 0, "")
}

func TestWriterWithPatternsKeepsTheACLsThatAWipedSiteLacks(t *testing.T) {
	east, west := site(t, "east"), site(t, "west")
	allow := access.Binding{Pattern: access.Pattern{Type: access.Topic, Name: "orders", Kind: access.Literal}, Principal: "User:shop", Host: "*", Operation: access.Write, Permission: access.Allow}
	east.do(CreateACLs{Role: SiteWriter, Bindings: []access.Binding{allow}})
	west.follow(east, PolicyACL)
	cmd := west.listingOf(site(t, "east"), PolicyACL)
	cmd.Writer = true
	if west.do(cmd); !west.s.acls.Has(allow) {
		t.Fatal("the writer has lost its ACL")
	}
}

func TestEntryFromAnOlderReleaseFollowsTheNewWriter(t *testing.T) {
	east, west := sharingApp(t)
	clear(east.s.stamps)
	clear(west.s.stamps)
	west.setApp(SiteWriter, 0)
	east.wantAppAfterFollowing(west, 0, "")
}

func TestWriterOfAnOlderReleaseIsFollowedAsBefore(t *testing.T) {
	east, west := sharingApp(t)
	east.setApp(SiteWriter, 2)
	clear(east.s.stamps)
	west.wantAppAfterFollowing(east, 2, "")
	west.setApp(SiteWriter, 3)
	west.wantAppAfterFollowing(east, 3, orderUnknown)
}

func TestRestoreRevivesNoOlderPolicy(t *testing.T) {
	for _, number := range []int32{2, 0} {
		east, west := sharingApp(t)
		restoreEast := east.backup()
		east.setApp(SiteWriter, number)
		west.wantAppAfterFollowing(east, number, "")
		restoreEast()
		west.wantAppAfterFollowing(east, number, missedByWriter)
		east.wantAppAfterFollowing(west, number, "")
		east.setApp(SiteWriter, 3)
		west.wantAppAfterFollowing(east, 3, "")
	}
}

func TestDoubtedSourceChangesOnlyWhatItHasNewer(t *testing.T) { // V45
	east, west := sharingApp(t)
	wantAfterListing := func(number int32) {
		t.Helper()
		cmd := west.listingOf(east, PolicyCredential)
		cmd.Standby, cmd.OnlyNewer = true, true
		if west.do(cmd); west.s.policy(appUser).Credential.Iterations != access.MinIterations+number {
			t.Errorf("got %+v, want credential %d", west.s.policy(appUser), number)
		}
	}
	east.setApp(SiteWriter, 2)
	wantAfterListing(2)
	west.setApp(SiteWriter, 3)
	east.setApp(SiteWriter, 4) // without the other site's change, as after a restore
	wantAfterListing(3)
}

func TestUserCreatedSinceTheBackupOutlivesARestore(t *testing.T) {
	for _, deletedBefore := range []bool{false, true} {
		east, west := site(t, "east"), site(t, "west")
		if deletedBefore {
			east.setApp(SiteWriter, 1)
			east.setApp(SiteWriter, 0)
		}
		restoreEast := east.backup()
		east.setApp(SiteWriter, 2)
		west.wantAppAfterFollowing(east, 2, "")
		restoreEast()
		west.wantAppAfterFollowing(east, 2, missedByWriter)
		east.wantAppAfterFollowing(west, 2, "")
		east.setApp(SiteWriter, 0)
		west.wantAppAfterFollowing(east, 0, "")
	}
}

func TestThirdSiteDoesNotBringADeletedUserBack(t *testing.T) {
	east, west := sharingApp(t)
	north := site(t, "north")
	north.follow(east, PolicyCredential)
	west.setApp(SiteWriter, 2)
	west.setApp(SiteWriter, 0)
	if west.pull(north, PolicyCredential); west.s.policy(appUser).Exists {
		t.Error("the user is back")
	}
}

func TestRestoreOfTheWriterDeletesNoUser(t *testing.T) {
	for _, number := range []int32{1, 2} {
		for _, standby := range []bool{false, true} {
			east, west := sharingApp(t)
			restoreWest := west.backup()
			west.setApp(SiteWriter, number)
			east.wantAppAfterFollowing(west, number, "")
			restoreWest()
			for _, pair := range [][2]*world{{east, west}, {west, east}, {east, west}} {
				cmd := pair[0].listingOf(pair[1], PolicyCredential)
				cmd.Standby = standby
				pair[0].do(cmd)
				if got := pair[0].s.policy(appUser); !got.Exists || got.Credential.Iterations != access.MinIterations+number {
					t.Fatalf("credential %d, standby %v: %s has %+v", number, standby, pair[0].s.cluster, got)
				}
			}
		}
	}
}

func TestChangeAfterARestoreOutranksTheForgottenOnes(t *testing.T) {
	east, west := sharingApp(t)
	restoreEast := east.backup()
	east.setApp(SiteWriter, 2)
	east.setApp(SiteWriter, 3)
	west.follow(east, PolicyCredential)
	restoreEast()
	if next := east.s.nextStamp(appUser, SiteWriter, core.Now{Wall: 1000}, true); !next.version.hasChangeBeyond(west.s.policy(appUser).Version) {
		t.Errorf("version %v is not beyond the standby's", next.version)
	}
}

func TestStandbyKeepsWhatItMadeForItself(t *testing.T) {
	for _, role := range []SiteRole{SiteAlone, SiteStandby} {
		east, west := site(t, "east"), site(t, "west")
		west.setApp(role, 1)
		east.setApp(SiteWriter, 2)
		west.wantAppAfterFollowing(east, 1, "")
		east.setApp(SiteWriter, 0)
		west.wantAppAfterFollowing(east, 1, madeAtBothSites)
	}
}

func TestRotationOfAUserThatEachSiteMadeIsReportedUntilItIsRepeated(t *testing.T) {
	east, west := site(t, "east"), site(t, "west")
	west.setApp(SiteAlone, 1)
	east.setApp(SiteAlone, 2)
	west.wantAppAfterFollowing(east, 1, "")
	east.setApp(SiteWriter, 3)
	west.wantAppAfterFollowing(east, 1, madeAtBothSites)
	west.setApp(SiteStandby, 4)
	west.wantAppAfterFollowing(east, 4, "")
	east.wantAppAfterFollowing(west, 3, "")
	west.setApp(SiteWriter, 5)
	east.wantAppAfterFollowing(west, 3, madeAtBothSites)
}

func TestChangeOfASharedUserOutsideTheFilterIsReported(t *testing.T) {
	for _, number := range []int32{2, 0} {
		east, west := sharingApp(t)
		west.setApp(SiteWriter, number)
		cmd, before := east.listingOf(west, PolicyCredential), east.s.policy(appUser)
		cmd.Standby, cmd.Policies[0].Excluded = true, true
		if got := find[PoliciesMirrored](t, east.do(cmd)).Differs[appUser]; got != outsideFilter || !before.sameValue(east.s.policy(appUser)) {
			t.Errorf("east has %v and reports %q", east.s.policy(appUser), got)
		}
	}
}

func TestChangeAtTheStandbyStaysUntilTheOtherSiteHasIt(t *testing.T) {
	east, west := sharingApp(t)
	west.setApp(SiteStandby, 2)
	east.setApp(SiteWriter, 3)
	west.wantAppAfterFollowing(east, 2, changedAtStandby)
	east.wantAppAfterFollowing(west, 2, "")
	east.setApp(SiteWriter, 4)
	west.wantAppAfterFollowing(east, 4, "")
}

func TestChangeThatAFailoverMissedIsReported(t *testing.T) {
	for _, number := range []int32{2, 0} {
		east, west := sharingApp(t)
		east.setApp(SiteWriter, number)
		east.wantAppAfterFollowing(west, number, missedByWriter)
		west.setApp(SiteWriter, 3)
		east.wantAppAfterFollowing(west, 3, "")
	}
}

func TestEntryThatAFailoverMissedIsReportedUntilTheWriterDeletesIt(t *testing.T) {
	east, west := site(t, "east"), site(t, "west")
	acl, entity := topicACL("orders", "User:a"), image.QuotaEntity{User: image.QuotaName{Kind: image.QuotaNamed, Name: "a"}}
	quota := func(remove bool) AlterQuotas {
		return AlterQuotas{Role: SiteWriter, Entries: []QuotaAlteration{{Entity: entity, Limits: []QuotaLimit{{Key: ProducerByteRate, Value: 1, Remove: remove}}}}}
	}
	expect := func(kept bool, want ...string) {
		t.Helper()
		for _, key := range []PolicyKey{{Kind: PolicyACL, ACL: acl}, {Kind: PolicyQuota, Quota: entity}} {
			if got := slices.Collect(maps.Values(east.follow(west, key.Kind).Differs)); !slices.Equal(got, want) || east.s.policy(key).Exists != kept {
				t.Fatalf("east has %v and reports %q", east.s.policy(key), got)
			}
		}
	}
	east.do(CreateACLs{Role: SiteWriter, Bindings: []access.Binding{acl}})
	east.do(quota(false))
	expect(true, missedByWriter)
	west.do(DeleteACLs{Role: SiteWriter, Filters: []access.Filter{{Type: acl.Pattern.Type, Name: &acl.Pattern.Name, Kind: acl.Pattern.Kind,
		Principal: &acl.Principal, Operation: acl.Operation, Permission: acl.Permission}}})
	west.do(quota(true))
	expect(false)
}

func TestSitesThatBothWriteKeepTheirOwnPolicies(t *testing.T) {
	east, west := sharingApp(t)
	west.setApp(SiteStandby, 2)
	if east.pull(west, PolicyCredential); east.s.policy(appUser).sameValue(west.s.policy(appUser)) {
		t.Error("east took the credential of west")
	}
}

func TestNoVersionIsStoredWhileANodeRunsAnOlderRelease(t *testing.T) {
	east, west := site(t, "east"), site(t, "west")
	east.setApp(SiteWriter, 1)
	west.s.term, west.s.raisedLevel = 1, image.FeatureLevel2
	cmd := west.listingOf(east, PolicyCredential)
	cmd.Standby = true
	for _, c := range []Command{cmd, AlterCredentials{Role: SiteWriter, Changes: []CredentialChange{credential("app", access.ScramSHA256, 8192)}}} {
		for _, ev := range Machine().Decide(west.s, core.Now{}, c).Events {
			apply(west.s, ev)
		}
		if !west.s.policy(appUser).Exists || len(west.s.stamps) > 0 {
			t.Fatalf("after %T: %v", c, west.s.policy(appUser))
		}
	}
}

func TestOnlyTheOldestDeletionsAreForgotten(t *testing.T) {
	s := newState()
	key := func(i int) PolicyKey {
		return PolicyKey{Kind: PolicyCredential, User: access.UserMechanism{User: string(rune(i + 1))}}
	}
	for i := range maxDeletionsRecorded + 1 {
		s.stamps[key(i)] = stamp{version: PolicyVersion{"east": int64(maxDeletionsRecorded - i)}}
	}
	if got := s.forgetOldDeletions(map[PolicyKey]bool{appUser: true}); len(got) != 1 || got[0].key() != key(maxDeletionsRecorded) || got[0].Version != nil {
		t.Errorf("forgets %v", got)
	}
}

func TestStandbyKeepsTheDeletionOfAnEntryThatItHadSet(t *testing.T) { // D22
	east, west := sharingApp(t)
	west.setApp(SiteStandby, 2)
	west.setApp(SiteStandby, 0)
	west.wantAppAfterFollowing(east, 0, changedAtStandby)
	east.wantAppAfterFollowing(west, 0, "")
}

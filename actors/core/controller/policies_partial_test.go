package controller

import (
	"testing"

	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
)

func TestChangesAfterAPartialTakeoverReachTheOldWriter(t *testing.T) { // D22
	entity := image.QuotaEntity{User: image.QuotaName{Kind: image.QuotaNamed, Name: "a"}}
	key := PolicyKey{Kind: PolicyQuota, Quota: entity}
	alter := func(role SiteRole, limit QuotaLimit) AlterQuotas {
		limit.Key = ProducerByteRate
		return AlterQuotas{Role: role, Entries: []QuotaAlteration{{Entity: entity, Limits: []QuotaLimit{limit}}}}
	}
	for _, limit := range []QuotaLimit{{Remove: true}, {Value: 2}} {
		east, west := site(t, "east"), site(t, "west")
		east.do(alter(SiteWriter, QuotaLimit{Value: 1})) // west never gets it
		west.do(alter(SitePartialWriter, limit))
		if east.follow(west, PolicyQuota); east.s.policy(key).Limits[ProducerByteRate] != limit.Value {
			t.Errorf("after %+v at west, east has %v", limit, east.s.policy(key))
		}
	}
	east, west := site(t, "east"), site(t, "west")
	west.do(alter(SitePartialWriter, QuotaLimit{Remove: true}))
	east.do(alter(SiteWriter, QuotaLimit{Value: 1}))
	if west.follow(east, PolicyQuota); !west.s.policy(key).Exists {
		t.Error("the removal of a quota that did not exist keeps a later one out")
	}
}

func TestChangeAtAPartialWriterOutlastsOnlyEarlierOnes(t *testing.T) { // D22
	for _, number := range []int32{3, 0} {
		east, west := sharingApp(t)
		east.setApp(SiteWriter, 2) // west has yet to get it
		west.setApp(SitePartialWriter, number)
		west.reopen()
		west.wantAppAfterFollowing(east, number, changedAtStandby)
		west.wantAppAfterFollowing(east, number, missedByWriter)
		east.setApp(SiteWriter, 4)
		west.wantAppAfterFollowing(east, 4, "")
	}
}

func TestPartialWriterThatKeepsReadingTakesALaterChange(t *testing.T) { // D22
	east, west := sharingApp(t)
	west.setApp(SitePartialWriter, 2)
	east.setApp(SiteWriter, 3)
	changes := west.listingOf(east, PolicyCredential)
	changes.Standby, changes.Complete = true, false
	if west.do(changes); !west.s.policy(appUser).sameValue(east.s.policy(appUser)) {
		t.Error("west keeps its earlier password")
	}
}

func TestPartialWriterKeepsAnACLThatARestoredSourceLacks(t *testing.T) { // D22
	allow := access.Binding{Pattern: access.Pattern{Type: access.Topic, Name: "orders", Kind: access.Literal}, Principal: "User:shop", Host: "*", Operation: access.Write, Permission: access.Allow}
	for _, test := range []struct{ standby, tookOver bool }{{true, false}, {true, true}, {false, true}} {
		east, west := site(t, "east"), site(t, "west")
		restore := east.backup()
		east.do(CreateACLs{Role: SiteWriter, Bindings: []access.Binding{allow}})
		west.follow(east, PolicyACL)
		restore()
		cmd := west.listingOf(east, PolicyACL)
		cmd.Standby, cmd.TookOver = test.standby, test.tookOver
		if west.do(cmd); west.s.acls.Has(allow) != test.tookOver {
			t.Errorf("%+v: west has the ACL: %t", test, !test.tookOver)
		}
	}
}

func TestUserOfAThirdSiteOutlivesAWipeOfTheSiteThatPassedItOn(t *testing.T) {
	north, east, west := site(t, "north"), site(t, "east"), site(t, "west")
	north.setApp(SiteWriter, 1)
	east.follow(north, PolicyCredential)
	west.wantAppAfterFollowing(east, 1, "")
	west.wantAppAfterFollowing(site(t, "east"), 1, missedByWriter)
	north.setApp(SiteWriter, 0)
	east.follow(north, PolicyCredential)
	west.wantAppAfterFollowing(east, 0, "")
}

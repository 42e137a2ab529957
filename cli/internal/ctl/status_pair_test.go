package ctl

import (
	"testing"

	"lockstep/protocol/admin"
)

func TestPairVerdictIsNeverBetterThanTheEvidence(t *testing.T) {
	site := func(name string, role admin.Role, verdict admin.Protection, source, destination string) *admin.Status {
		return &admin.Status{Site: name, Role: role, Verdict: verdict, Links: []admin.Link{{Source: source, Destination: destination}}}
	}
	serving := func(name string) *admin.Status {
		s := site(name, admin.RoleWriter, admin.ProtectionBlocked, "east", "west")
		s.ServicePorts = []admin.ServicePort{{Open: true}}
		return s
	}
	east := site("east", admin.RoleWriter, admin.ProtectionFull, "east", "west")
	for _, c := range []struct {
		a, b *admin.Status
		want string
	}{
		{east, site("west", admin.RoleStandby, admin.ProtectionFull, "east", "west"), "PROTECTED "},
		{east, site("west", admin.RoleStandby, admin.ProtectionDegraded, "east", "west"), "DEGRADED "},
		{east, nil, "UNKNOWN no-answer"},
		{serving("east"), nil, "BLOCKED "},
		{east, site("north", admin.RoleStandby, admin.ProtectionFull, "south", "north"), "UNPROTECTED unpaired"},
		{serving("east"), serving("west"), "UNPROTECTED two-writers"},
	} {
		for _, sites := range [][2]siteStatus{{{Status: c.a}, {Status: c.b}}, {{Status: c.b}, {Status: c.a}}} {
			if got := judgePair(sites); string(got.Verdict)+" "+got.Cause != c.want {
				t.Errorf("got %s %q (%s), want %s", got.Verdict, got.Cause, got.Headline, c.want)
			}
		}
	}
}

package doctor

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
)

func TestMergeNamesTheNodeWithAProblem(t *testing.T) {
	everywhere := checkTLS.problem(Warn, "unencrypted", "")
	var got []string
	for _, f := range Merge([]NodeFindings{
		{Node: 1, Findings: []Finding{everywhere, checkRoundTrip.ok("2 ms"), checkLogin.problem(Fail, "no password file", "")}},
		{Node: 2, Findings: []Finding{everywhere, checkRoundTrip.ok("1 ms")}},
		{Node: 3, Err: errors.New("timed out")},
	}, 2) {
		got = append(got, f.Status+" "+f.Detail)
	}
	want := []string{"WARN unencrypted", "OK 1 ms", "FAIL node 1: no password file", "WARN node 3 did not run the checks: timed out"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestNodesWarnsOfADeadNodeOrAStaleView(t *testing.T) {
	results := []NodeFindings{{Node: 1}, {Node: 2}}
	for want, f := range map[string]Finding{
		"OK checked on 2":       Nodes(results, 1, []core.ReplicaID{1, 2}, ""),
		"WARN node(s) [3] down": Nodes(results, 1, []core.ReplicaID{1, 2, 3}, ""),
		"WARN no lease":         Nodes(results, 1, []core.ReplicaID{1, 2}, "no lease"),
	} {
		if !strings.HasPrefix(f.Status+" "+f.Detail, want) {
			t.Errorf("got %+v, want %q", f, want)
		}
	}
}

func TestOnlyUnconfirmedTopicsFail(t *testing.T) {
	topics := []mirror.TopicDescription{{Name: "logs"}, {Name: "orders", Phase: mirror.Sync, Desired: mirror.TypeSync, Unconfirmed: true}}
	if got := Unconfirmed(topics[:1]); got != nil {
		t.Errorf("confirmed: %+v", got)
	}
	if got := Unconfirmed(topics); len(got) != 1 || got[0].Status != Fail || !strings.HasSuffix(got[0].Detail, ": orders") {
		t.Errorf("unconfirmed: %+v", got)
	}
}

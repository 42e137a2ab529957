package doctor

import (
	"errors"
	"slices"
	"testing"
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
	want := []string{"WARN unencrypted", "OK 1 ms", "FAIL node 1: no password file", "WARN node 3 did not run the checks: timed out",
		"OK checked on 2 node(s); findings without a node are from node 2"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

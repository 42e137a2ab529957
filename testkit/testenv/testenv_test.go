package testenv

import (
	"flag"
	"testing"
)

// outcome records how a helper ended a test.
type outcome struct {
	testing.TB
	ended string
}

func (o *outcome) Skip(...any)           { o.ended = "skipped" }
func (o *outcome) Skipf(string, ...any)  { o.ended = "skipped" }
func (o *outcome) Fatalf(string, ...any) { o.ended = "failed" }

func TestMissingToolFailsOnlyWhereToolsAreRequired(t *testing.T) {
	for _, row := range []struct{ tool, required, want string }{
		{"sh", "1", ""},
		{"no-such-tool", "", "skipped"},
		{"no-such-tool", "1", "failed"},
	} {
		t.Setenv("TESTKIT_REQUIRE_TOOLS", row.required)
		got := &outcome{TB: t}
		Tool(got, row.tool)
		if got.ended != row.want {
			t.Errorf("%+v: the test ended as %q", row, got.ended)
		}
	}
}

// request sets TESTKIT_LONG and -run until the end of the test.
func request(t *testing.T, long, run string) {
	t.Setenv("TESTKIT_LONG", long)
	before := flag.Lookup("test.run").Value.String()
	Must(t, flag.Set("test.run", run))
	t.Cleanup(func() { Must(t, flag.Set("test.run", before)) })
}

func TestLongTestRunsOnlyOnRequest(t *testing.T) {
	for _, row := range []struct {
		long, run string
		full      bool
	}{{"", "", false}, {"1", "", true}, {"", "Long", true}} {
		request(t, row.long, row.run)
		got := &outcome{TB: t}
		Long(got)
		if (got.ended == "") != (row.full && !testing.Short()) || QuickOr(false, true) != row.full {
			t.Errorf("%+v: the test ended as %q, and QuickOr chose full: %t", row, got.ended, QuickOr(false, true))
		}
	}
}

func TestSampleMakesOtherProcessTestsLong(t *testing.T) {
	defer func() { sample = nil }()
	type tests = []func(*testing.T)
	for i, row := range []struct {
		sample tests
		long   string
		runs   bool
	}{
		{nil, "", false},
		{tests{TestSampleMakesOtherProcessTestsLong}, "", true},
		{tests{TestLongTestRunsOnlyOnRequest}, "", false},
		{tests{TestLongTestRunsOnlyOnRequest}, "1", true},
	} {
		t.Run("subtest", func(t *testing.T) {
			request(t, row.long, "")
			Sample(row.sample...)
			got := &outcome{TB: t}
			Processes(got)
			if (got.ended == "") != (row.runs && !testing.Short()) {
				t.Errorf("row %d: the test ended as %q", i, got.ended)
			}
		})
	}
}

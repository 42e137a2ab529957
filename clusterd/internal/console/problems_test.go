package console

import (
	"slices"
	"testing"
)

func TestFindingsWithOneCodeKeepTheirOrder(t *testing.T) {
	want := []findingKey{
		{condition: notMirrored, source: "east", destination: "north"},
		{condition: notMirrored, source: "east", destination: "west"},
		{condition: notMirrored, source: "south", destination: "north"},
		{condition: noLongerMirrored, source: "east", destination: "north"},
	}
	a := &assessment{findings: map[findingKey]*finding{}}
	for _, key := range slices.Backward(want) {
		a.report(key, nil, "")
	}
	for i, got := range a.sortedFindings(func(*finding) bool { return true }) {
		if got.findingKey != want[i] {
			t.Errorf("finding %d is %q for %+v", i, got.title, got.route)
		}
	}
}

package group

import (
	"testing"

	"lockstep/protocol/perr"
)

func TestOnlyAMemberOfThisClusterIsFenced(t *testing.T) {
	const owner = "app-0f8fad5b-d9cb-469f-a165-70867728aaaa"
	l := &live{statics: map[string]string{"app": owner}}
	for id, want := range map[string]perr.Code{
		"app-7c9e6679-7425-40de-944b-e07fc1f9aaaa": perr.FencedInstanceId,
		"app-7c9e6679-7425-40de-944b-e07fc1f9bbbb": perr.UnknownMemberId,
		"made up": perr.FencedInstanceId,
	} {
		if got := l.fence(id, new("app")); got != want {
			t.Errorf("member %q gets %s, want %s", id, got, want)
		}
	}
}

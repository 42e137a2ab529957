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

func TestAMemberThatIsNewerThanTheRestoredOwnerJoinsAgain(t *testing.T) {
	l := &live{statics: map[string]string{"app": "app-019b0000-0005-769f-a165-70867728aaaa"}}
	for id, want := range map[string]perr.Code{
		"app-019b0000-0004-70de-944b-e07fc1f9aaaa": perr.FencedInstanceId,
		"app-019b0000-0005-7fde-944b-e07fc1f9aaaa": perr.FencedInstanceId,
		"app-019b0000-0006-70de-944b-e07fc1f9aaaa": perr.UnknownMemberId,
		"app-7c9e6679-7425-40de-944b-e07fc1f9aaaa": perr.FencedInstanceId, // has no time
	} {
		if got := l.fence(id, new("app")); got != want {
			t.Errorf("member %q gets %s, want %s", id, got, want)
		}
	}
}

func TestAStaticConsumerAheadOfItsGroupJoinsAgain(t *testing.T) {
	owner := &consumer{}
	owner.said.Member = "restored"
	g := &consumers{epoch: 3, members: map[string]*consumer{"restored": owner}, statics: map[string]string{"app": "restored"}}
	for epoch, want := range map[int32]perr.Code{3: perr.FencedInstanceId, 4: perr.UnknownMemberId} {
		b := &beat{g: g}
		b.req.MemberID, b.req.InstanceID, b.req.Epoch = "running", new("app"), epoch
		if _, _, got, _ := b.static(); got != want {
			t.Errorf("epoch %d gets %s, want %s", epoch, got, want)
		}
	}
}

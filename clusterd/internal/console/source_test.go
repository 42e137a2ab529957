package console

import (
	"testing"

	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
)

func TestPatternsOfAForgottenMirrorAreNoProblem(t *testing.T) {
	f := newSite()
	everything := pattern.Selection{Rules: []pattern.Rule{{Pattern: ".*", Action: pattern.Sync}}}.Compile()
	f.image.Patterns = []image.MirrorPatterns{{Key: dr, Selector: everything, Released: true}}
	wantVerdict(t, f, "UNPROTECTED no-sync-mirror")
	f.ledger.Owners = []registration.Owner{{Key: dr}}
	wantVerdict(t, f, "UNPROTECTED released")
}

func TestEndedMirrorIsNamedForNewTopics(t *testing.T) {
	f := newSite()
	f.mirrors = []mirrorFacts{{Description: mirror.Description{Mirror: "dr", SourceCluster: "east", Topics: []mirror.TopicDescription{{Name: "gone", Phase: mirror.Stopped}}}}}
	f.mirrors[0].Patterns.Retired = []pattern.Rule{{Pattern: "payments.*", Action: pattern.Sync}}
	wantVerdict(t, f, "UNPROTECTED no-sync-mirror")
	f.mirrors[0].Patterns.Retired[0].Pattern = "orders.*"
	wantVerdict(t, f, "UNPROTECTED mirror-ended")
}

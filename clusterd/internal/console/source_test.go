package console

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
	"lockstep/clusterd/internal/routing"
	"lockstep/clusterd/internal/witness"
	"lockstep/protocol/admin"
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
	f.mirrors = []mirrorFacts{{Mirror: "dr", SourceCluster: "east", Topics: []mirror.TopicDescription{{Name: "gone", Phase: mirror.Stopped}}}}
	f.mirrors[0].Patterns.Retired = []pattern.Rule{{Pattern: "payments.*", Action: pattern.Sync}}
	wantVerdict(t, f, "UNPROTECTED no-sync-mirror")
	f.mirrors[0].Patterns.Retired[0].Pattern = "orders.*"
	wantVerdict(t, f, "UNPROTECTED mirror-ended")
}

func TestSiteWhoseWitnessIsTurnedOffPromisesNothingAutomatic(t *testing.T) {
	f := newSite()
	f.ledger.Successions = []registration.Succession{{Topic: orders, Standing: registration.Superseded, By: dr}}
	for _, turnedOff := range []bool{false, true} {
		f.failover = &witness.Status{Mirror: dr.Mirror, TurnedOff: turnedOff, Reason: "the other site has taken over"}
		status := view{assessment: assess(f)}.status()
		rejoins := strings.Contains(fmt.Sprint(status.Problems), "rejoins as the standby by itself")
		if rejoins == turnedOff || (status.AutomaticFailover == nil) != turnedOff || !strings.Contains(fmt.Sprint(status.Problems), f.failover.Reason) {
			t.Errorf("turned off: %v; got %+v", turnedOff, status)
		}
	}
}

func TestAdviceNamesATopicThatTheFormerSourceExcludes(t *testing.T) {
	f := newSite()
	taken := mirror.TopicDescription{Topic: orders, Name: "orders", Phase: mirror.Stopped, Verb: mirror.VerbFailover, State: "the old source takes no more writes"}
	f.mirrors = []mirrorFacts{{Mirror: dr.Mirror, SourceCluster: dr.Cluster, Topics: []mirror.TopicDescription{taken}}}
	f.image.Mirrors = map[core.TopicID]image.MirrorTopic{orders: {Mirror: dr.Mirror, State: image.MirrorStopped}}
	f.image.Patterns = []image.MirrorPatterns{{Key: dr, Selector: pattern.Selection{Rules: []pattern.Rule{{Pattern: ".*", Action: pattern.Sync}}, Exclude: []string{"orders"}}.Compile()}}
	wantVerdict(t, f, "UNPROTECTED failed-over")
	if p := (view{assessment: assess(f)}).status().Problems[0]; !strings.Contains(p.Remedies[0].Command, "--topics orders") || strings.Contains(p.Reason, taken.State) {
		t.Errorf("got %+v", p)
	}
}

func TestPairIsAdvisedIfTheSourceMayHaveFewerPartitions(t *testing.T) {
	for lastError, advised := range map[string]bool{"": false, "no leader": true} {
		f := newSite()
		copied := mirror.TopicDescription{Topic: orders, Name: "orders", Phase: mirror.Sync, Desired: mirror.TypeSync, Partial: true,
			Partitions: []mirror.PartitionDescription{{Armed: true}, {Armed: true, ErrorMessage: lastError}}}
		f.mirrors = []mirrorFacts{{Mirror: dr.Mirror, SourceCluster: dr.Cluster, Topics: []mirror.TopicDescription{copied}}}
		if p := (view{assessment: assess(f)}).status().Problems[0]; p.Code != unconfirmed.code || strings.Contains(fmt.Sprint(p.Remedies), "--pair") != advised {
			t.Errorf("with the error %q: %+v", lastError, p)
		}
	}
}

func TestAsyncCopyWithMorePartitionsThanItsSourceHasARemedy(t *testing.T) {
	for firstError, advised := range map[string]bool{"": true, "no leader": false} {
		f := newSite()
		copied := mirror.TopicDescription{Topic: orders, Name: "orders", Phase: mirror.Async,
			Partitions: []mirror.PartitionDescription{{ErrorMessage: firstError}, {ErrorMessage: "no leader", Failing: true, FailingSinceWall: 1}}}
		f.mirrors = []mirrorFacts{{Mirror: dr.Mirror, SourceCluster: dr.Cluster, Topics: []mirror.TopicDescription{copied}}}
		if p := (view{assessment: assess(f)}).status().Problems[0]; p.Code != asyncStalled.code || strings.Contains(fmt.Sprint(p.Remedies), "fewer partitions") != advised {
			t.Errorf("with the error %q: %+v", firstError, p)
		}
	}
}

func TestPairWhoseTopicsHaveLeftForAThirdSiteNeedsNoAttention(t *testing.T) {
	for excluded, want := range map[string]*condition{"orders": emptyPair, "logs": failoverNotReady} {
		f := newSite()
		f.failover = &witness.Status{Mirror: dr.Mirror, Peer: dr.Cluster, Reason: "this site copies the topics " + routing.FromThirdSite}
		f.image.Patterns = []image.MirrorPatterns{{Key: dr, Selector: pattern.Selection{Rules: []pattern.Rule{{Pattern: ".*", Action: pattern.Sync}}, Exclude: []string{excluded}}.Compile()}}
		if status := (view{assessment: assess(f)}).status(); !strings.Contains(fmt.Sprint(status.Problems), want.code) || status.AutomaticFailover.Ready {
			t.Errorf("with %s excluded: %+v", excluded, status)
		}
	}
}

func TestStandbyWarnsOfASelectedTopicThatOnlyAThirdSiteProtects(t *testing.T) {
	for _, excluded := range [][]string{nil, {"orders"}} {
		f := newSite()
		f.failover = &witness.Status{Mirror: dr.Mirror, Ready: true, Peer: dr.Cluster, Source: dr.Cluster}
		f.mirrors = []mirrorFacts{{Mirror: dr.Mirror, SourceCluster: dr.Cluster, Topics: []mirror.TopicDescription{{Name: "logs", Phase: mirror.Sync}}}}
		f.mirrors[0].Patterns.Selection = pattern.Selection{Rules: []pattern.Rule{{Pattern: ".*", Action: pattern.Sync}}, Exclude: excluded}
		a := assess(f)
		a.byName["orders"].decisive = newLeg(route{}, protected)
		a.assessFailover()
		if problems := fmt.Sprint(view{assessment: a}.status().Problems); strings.Contains(problems, "--alter --mirror dr --exclude orders") != (excluded == nil) {
			t.Errorf("with the exclusions %q: %s", excluded, problems)
		}
	}
}

func TestStandbyReportsNoReleaseOfATopicThatItExcludes(t *testing.T) {
	for _, row := range []struct {
		source   core.ClusterID
		excluded []string
		reported bool
	}{{dr.Cluster, nil, true}, {dr.Cluster, []string{"orders"}, false}, {"", []string{"orders"}, true}} {
		f := newSite()
		everything := pattern.Selection{Rules: []pattern.Rule{{Pattern: ".*", Action: pattern.Sync}}}
		f.image.Patterns, f.ledger.Owners = []image.MirrorPatterns{{Key: dr, Selector: everything.Compile(), Released: true}}, []registration.Owner{{Key: dr}}
		f.failover = &witness.Status{Mirror: dr.Mirror, Ready: true, Peer: dr.Cluster, Source: row.source}
		f.mirrors = []mirrorFacts{{Mirror: dr.Mirror, SourceCluster: dr.Cluster}}
		f.mirrors[0].Patterns.Selection = pattern.Selection{Rules: everything.Rules, Exclude: row.excluded}
		if reported := assess(f).byName["orders"].decisive.condition == released; reported != row.reported {
			t.Errorf("%+v: the release is reported: %t", row, reported)
		}
	}
}

func TestAdviceForAThirdSyncMirrorBeginsWithThatMirror(t *testing.T) {
	f := newSite()
	f.failover = &witness.Status{Mirror: dr.Mirror, Reason: "orders also waits for north, " + admin.OtherMirrorReason}
	advice := assess(f).advice(&finding{condition: failoverNotReady, mirror: string(dr.Mirror)})[0].text
	if !strings.Contains(advice, "--alter --async") {
		t.Errorf("the advice is %q", advice)
	}
}

func TestPairingIsNotAdvisedWhereItCannotHelp(t *testing.T) {
	for _, status := range []witness.Status{{WitnessFails: true}, {Reason: admin.ClientObstacleReason}} {
		f := newSite()
		status.Mirror, f.failover = dr.Mirror, &status
		advice := assess(f).advice(&finding{condition: failoverNotReady, mirror: string(dr.Mirror)})
		if len(advice) == 0 || slices.Contains(advice, pairAgain) {
			t.Errorf("for %+v the advice is %q", status, advice)
		}
	}
}

func TestWriterOfOtherTopicsIsNotToldThatItRejoins(t *testing.T) {
	f := newSite()
	f.ledger.Successions = []registration.Succession{{Topic: orders, Standing: registration.Superseded, By: dr}}
	f.failover = &witness.Status{Mirror: dr.Mirror, Source: "east", Peer: dr.Cluster, Ready: true}
	a := assess(f)
	a.site = "east"
	if got := fmt.Sprint(view{assessment: a}.status().Problems); strings.Contains(got, "rejoins") || !strings.Contains(got, "--pair") {
		t.Errorf("the problems are %s", got)
	}
}

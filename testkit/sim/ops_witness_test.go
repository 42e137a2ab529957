package sim

import (
	"testing"
)

// playOnPair plays steps on two sites with a witness, and demands that they are ready again without an operator.
func playOnPair(t *testing.T, steps ...Step) Result {
	t.Helper()
	result := playOn(t, func(o Options) bool {
		return o.Destinations == 1 && o.Operator.Witness != nil && !o.Operator.transacts()
	}, steps...)
	if result.Coverage[coverUnattended] == 0 {
		t.Error("the run did not demand that the pair is ready again")
	}
	return result
}

func TestPairSurvivesTheLossOfEachSiteInTurn(t *testing.T) {
	result := playOnPair(t,
		Step{Action: "lose-site", Site: 0, Variant: "kill", Drill: true}, Step{Action: "repair"},
		Step{Action: "lose-site", Site: 1, Variant: "silence", Drill: true}, Step{Action: "repair"},
		Step{Action: "lose-site", Site: 1, Variant: "kill", Drill: true})
	if c := result.Coverage; c[coverWitnessedFailover] != 2 || c[coverWitnessedRelease] == 0 || c[coverDrill] != 3 {
		t.Errorf("%d failovers, %d releases and %d checks of ready, want 2, some and 3", c[coverWitnessedFailover], c[coverWitnessedRelease], c[coverDrill])
	}
}

func TestPairRecoversFromAMoveThatNamesEveryTopic(t *testing.T) {
	playOnPair(t, Step{Action: "switchover", Site: 1, Mirror: pairMirror, Topic: topicNames[0]})
}

func TestRejoinReplacesTheExclusionsOfAnIdleMirror(t *testing.T) {
	playOnPair(t, Step{Action: "alter-patterns", Site: 0, Mirror: pairMirror, Variant: "--exclude " + topicNames[0], PauseMs: 6000},
		Step{Action: "lose-site", Site: 0, Variant: "kill", Drill: true})
}

func TestRestoredWriterAsksBeforeItCutsWhatItAcknowledgedAlone(t *testing.T) {
	playSeed(t, 3343717515410,
		Step{Action: "consume", Topic: "app-a", Variant: "and stay", PauseMs: 600},
		Step{Action: "create-topic", Topic: "app-c", Variant: "retention.ms=5000", PauseMs: 150},
		Step{Action: "pause-site", Variant: "6s", Drill: true, PauseMs: 20},
		Step{Action: "cut-link", Peer: 1, Drill: true, PauseMs: 600},
		Step{Action: "restore-site", Site: 1, Variant: "from an old backup", Drill: true, PauseMs: 4000},
		Step{Action: "grant", Site: 1, Topic: "app-b", PauseMs: 1500},
		Step{Action: "remedy", PauseMs: 1500},
		Step{Action: "failback", Site: 1, Mirror: "dr", PauseMs: 600})
}

package sim

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"lockstep/protocol/admin"
	"lockstep/testkit/testenv"
)

// throughFile returns what a replay file gives back.
func throughFile(t *testing.T, r Replay) (read Replay) {
	t.Helper()
	file, err := json.Marshal(r)
	testenv.Must(t, err)
	testenv.Must(t, json.Unmarshal(file, &read))
	return read
}

func TestOperatorRunReplaysFromItsSteps(t *testing.T) {
	for seed := uint64(1); seed <= 5; seed++ {
		drawn := Run(Replay{Seed: seed, Operator: true}, false)
		replay := throughFile(t, Replay{Seed: seed, Operator: true, Steps: drawnSteps(drawn.Played)})
		if again := Run(replay, true); again.Trace != drawn.Trace || len(replay.Steps) == 0 {
			t.Errorf("seed %d: trace %016x, but %016x from its %d steps", seed, drawn.Trace, again.Trace, len(replay.Steps))
		}
	}
}

func TestReplayWithoutStepsDrawsNone(t *testing.T) {
	replay := throughFile(t, Replay{Seed: 1, Operator: true, Steps: []Step{}})
	if steps := drawnSteps(Run(replay, false).Played); len(steps) > 0 {
		t.Errorf("played %v", steps)
	}
}

func TestShrinkingKeepsOnlyNeededSteps(t *testing.T) {
	needed := []Step{{Action: "back-up"}, {Action: "restore-site"}}
	best := Result{Replay: Replay{Steps: []Step{{Action: "write"}, needed[0], {Action: "wait"}, needed[1], {Action: "write"}}}}
	shrinkSteps(&best, func(r Replay) bool {
		fails := slices.Contains(r.Steps, needed[0]) && slices.Contains(r.Steps, needed[1])
		if fails {
			best.Replay = r
		}
		return fails
	})
	if !slices.Equal(best.Replay.Steps, needed) {
		t.Errorf("shrunk to %v", best.Replay.Steps)
	}
}

func TestPairTableCountsOnlyAcceptedActions(t *testing.T) {
	pairs := pairTable{}
	pairs.add([]playedStep{{Step: Step{Action: "write"}, accepted: true}, {Step: Step{Action: "stop"}}, {Step: Step{Action: "failover"}, accepted: true}})
	if len(pairs) != 1 || pairs[[2]string{"write", "failover"}] != 1 {
		t.Errorf("counted %v", pairs)
	}
	if table := pairs.String(); !strings.Contains(table, "never seen: write, then write") {
		t.Errorf("the table names no missing pair:\n%s", table)
	}
}

// playOnThreeSites plays steps on three single-process sites without faults.
func playOnThreeSites(t *testing.T, steps []Step) {
	t.Helper()
	seed := uint64(1)
	for o := drawOperatorRun(seed); o.Destinations != 2 || o.Operator.ThirdType != admin.Sync || o.MultiNode != nil || len(o.Rates) > 0 || o.Operator.Witness != nil; o = drawOperatorRun(seed) {
		seed++
	}
	if result := play(Replay{Seed: seed, Operator: true, Steps: steps}); result.Violation != nil {
		t.Errorf("seed %d:\n%s", seed, strings.Join(transcript(result), "\n"))
	}
}

func TestThirdSiteCopiesAgainWhatAFormerSourceRemoved(t *testing.T) {
	playOnThreeSites(t, []Step{
		{Action: "compaction", Topic: "app-a", Variant: "cleanup.policy=delete"},
		{Action: "retention", Topic: "app-a", Variant: shortRetention, PauseMs: 500},
		{Action: "failover", Site: 1, Mirror: "dr", Variant: "after a cut", PauseMs: 600},
		{Action: "retention", Site: 1, Topic: "app-a", Variant: keepForever},
		{Action: "wait"},
	})
}

func TestMirrorNoticesThatItsSourceTookAnotherHistory(t *testing.T) {
	result := play(Replay{Seed: 2585, Operator: true, Steps: []Step{
		{Action: "recreate-topic", Topic: "app-a", PauseMs: 20},
		{Action: "failover", Site: 2, Mirror: "third", Variant: "after a kill", PauseMs: 600},
		{Action: "failover", Site: 1, Mirror: "dr", Variant: "after a kill", PauseMs: 1500},
		{Action: "write", Site: 2, Topic: "app-a", PauseMs: 150},
	}})
	if result.Violation != nil {
		t.Error(strings.Join(transcript(result), "\n"))
	}
}

func TestFocusReachesARarePair(t *testing.T) {
	pairs := pairTable{}
	for seed := uint64(1); seed <= 5; seed++ {
		pairs.add(Run(Replay{Seed: seed, Operator: true, Focus: "resume,resume"}, false).Played)
	}
	if slices.Contains(pairs.missing(), "resume,resume") {
		t.Error("five runs with that focus never resumed a mirror twice")
	}
}

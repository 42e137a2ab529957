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
	for seed := uint64(1); seed <= 2; seed++ {
		drawn := Run(Replay{Seed: seed, Operator: true}, false)
		replay := throughFile(t, Replay{Seed: seed, Operator: true, Steps: drawnSteps(drawn.Played, operatorDeadline)})
		if again := Run(replay, true); again.Trace != drawn.Trace || len(replay.Steps) == 0 {
			t.Errorf("seed %d: trace %016x, but %016x from its %d steps", seed, drawn.Trace, again.Trace, len(replay.Steps))
		}
	}
}

func TestReplayWithoutStepsDrawsNone(t *testing.T) {
	replay := throughFile(t, Replay{Seed: 1, Operator: true, Steps: []Step{}})
	if steps := drawnSteps(Run(replay, false).Played, operatorDeadline); len(steps) > 0 {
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

// playOn plays steps on sites of one broker without faults. It takes the first seed that fits.
func playOn(t *testing.T, fits func(Options) bool, steps ...Step) Result {
	t.Helper()
	r := Replay{Seed: 1, Operator: true, Steps: steps, Dropped: slices.Concat(Kinds, []string{"brokers", "unreliable-bus", "second-topic", "local-topic"})}
	for !fits(r.options()) {
		r.Seed++
	}
	result := play(r)
	if result.Violation != nil {
		t.Errorf("seed %d:\n%s", r.Seed, strings.Join(transcript(result), "\n"))
	}
	return result
}

// playOnThreeSites plays steps on a pair without a witness that has a third, SYNC site.
func playOnThreeSites(t *testing.T, steps []Step) {
	t.Helper()
	fits := func(o Options) bool {
		return o.Destinations == 2 && o.Operator.ThirdType == admin.Sync && o.Operator.Witness == nil
	}
	playOn(t, fits, steps...)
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
	playOnThreeSites(t, []Step{
		{Action: "recreate-topic", Topic: "app-a", PauseMs: 20},
		{Action: "failover", Site: 2, Mirror: "third", Variant: "after a kill", PauseMs: 600},
		{Action: "failover", Site: 1, Mirror: "dr", Variant: "after a kill", PauseMs: 1500},
		{Action: "write", Site: 2, Topic: "app-a", PauseMs: 150},
	})
}

// playSeed demands a clean run of steps that need the faults and the applications of their seed.
func playSeed(t *testing.T, seed uint64, steps ...Step) {
	t.Helper()
	testenv.Long(t)
	result := play(Replay{Seed: seed, Operator: true, Steps: steps})
	if result.Violation != nil {
		t.Error(strings.Join(transcript(result), "\n"))
	}
}

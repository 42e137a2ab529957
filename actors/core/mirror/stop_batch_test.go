package mirror

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"lockstep/actors/core"
)

// answerStep answers each ask twice at random, so that failures and duplicates occur.
func answerStep(r *rand.Rand, step RunStep) (batch StepAnswered, singly []Command) {
	batch.Topic = step.Topic
	for range 2 {
		for _, e := range step.Fences {
			a := FenceAnswered{ID: e.ID, OK: r.IntN(2) == 0, LME: core.LeaderEpoch(r.IntN(3000)), LEO: 10, Epoch: 15}
			batch.Fences, singly = append(batch.Fences, a), append(singly, a)
		}
		for _, e := range step.Raises {
			a := EpochAnswered{ID: e.ID, Epoch: e.Min - core.LeaderEpoch(r.IntN(2))}
			batch.Raises, singly = append(batch.Raises, a), append(singly, a)
		}
		for _, e := range step.Resets {
			a := ResetAnswered{ID: e.ID, OK: r.IntN(2) == 0}
			batch.Resets, singly = append(batch.Resets, a), append(singly, a)
		}
	}
	return batch, singly
}

func TestBatchedStopEqualsStopByPartition(t *testing.T) {
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 1))
		single, batched := synced(t), synced(t)
		failover := StopTopics{Topics: []core.TopicID{topicA}, Verb: VerbFailover}
		single.do(failover)
		got := batched.do(failover)
		for single.topic().phase() != Stopped {
			batch, singly := answerStep(r, last[RunStep](t, groupSteps(got)))
			got = batched.do(batch)
			var want []Effect
			for _, answer := range singly {
				want = append(want, single.do(answer)...)
			}
			if len(want)+len(got) == 0 || r.IntN(4) == 0 {
				want, got = single.restart(), batched.restart()
			}
			if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(batched.describe(), single.describe()) {
				t.Fatalf("seed %d, after %+v:\ngot  %+v\nwant %+v", seed, batch, got, want)
			}
		}
	}
}

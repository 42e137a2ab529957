// Package parity sends random sequences of requests to Apache Kafka and to a pair of sites that moves between them, and
// compares the responses.
package parity

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"lockstep/testkit/datacenter"
)

// Command is `testkit parity`.
type Command struct {
	Sequences int `default:"200" help:"Number of sequences."`
	Together  int `default:"50" help:"How many sequences run side by side and share their moves."`
	Steps     int `default:"60" help:"Steps of each sequence."`
	Moves     int `default:"6" help:"Moves at random steps of each sequence. About half are switchovers, and the others kill the writer."`
	// The pair differs from Kafka here, as docs/exactly-once.md says.
	RunningProducers bool   `help:"Let transactional producers go on after a move. By default they restart once they have no open transaction."`
	Seed             uint64 `default:"1" help:"Seed of the first sequence. The others count on from it."`
}

// difference is a step to which the two clusters responded differently.
type difference struct {
	kind, kafka, pair string
	seed              uint64
	history           []string
}

// Run fails if any response differs.
func (c *Command) Run() error {
	found := map[string][]difference{}
	var steps, moves int
	var failed error
	for first := 0; first < c.Sequences && failed == nil; first += c.Together {
		failed = datacenter.Do("parity", func(job *datacenter.Job) {
			clusters, seed := startClusters(job), c.Seed+uint64(first)
			var sequences []*sequence
			for i := range min(c.Together, c.Sequences-first) {
				sequences = append(sequences, newSequence(job.Context(), seed+uint64(i), clusters))
			}
			defer func() {
				for _, s := range sequences {
					s.kafka.hangUp()
					s.pair.hangUp()
					steps += s.steps
					for _, d := range s.differences {
						found[d.kind] = append(found[d.kind], d)
					}
				}
				moves += clusters.moves
			}()
			c.interleave(clusters, sequences, rand.New(rand.NewPCG(seed, 0)))
			var differ []uint64
			for _, s := range sequences {
				if len(s.differences) > 0 {
					differ = append(differ, s.seed)
				}
			}
			job.Logf("ran sequences %d to %d; these differ: %v", seed, sequences[len(sequences)-1].seed, differ)
		})
	}
	for _, kind := range slices.Sorted(maps.Keys(found)) {
		report(found[kind])
	}
	fmt.Printf("%d steps, %d moves, %d kinds of steps differ\n", steps, moves, len(found))
	if failed == nil && len(found) > 0 {
		failed = fmt.Errorf("the pair differs from Kafka in: %s", strings.Join(slices.Sorted(maps.Keys(found)), ", "))
	}
	return failed
}

func (c *Command) interleave(clusters *clusters, sequences []*sequence, rng *rand.Rand) {
	for _, lot := range rng.Perm(c.Steps) {
		var round sync.WaitGroup
		for _, s := range sequences {
			round.Go(func() { s.compare(s.next()) })
		}
		round.Wait()
		clusters.awaitKafka()
		if lot < c.Moves {
			move := clusters.move(rng.IntN(2) == 0)
			for _, s := range sequences {
				s.history = append(s.history, "-- "+move)
				s.pair.hangUp()
				if !c.RunningProducers {
					round.Go(func() { s.compare(step{"restart of producers", "", true, (*session).restartProducers}) })
				}
			}
			round.Wait()
		}
	}
}

// report prints the shortest histories of one kind of difference.
func report(all []difference) {
	const examples = 3
	slices.SortFunc(all, func(a, b difference) int { return len(a.history) - len(b.history) })
	fmt.Printf("\n== %s differs %d times\n", all[0].kind, len(all))
	for _, d := range all[:min(examples, len(all))] {
		fmt.Printf("seed %d:\n    %s\n  kafka: %s\n  pair:  %s\n", d.seed, strings.Join(d.history, "\n    "), d.kafka, d.pair)
	}
}

// sequence uses names of its own, so that it does not affect the others.
type sequence struct {
	generator
	seed        uint64
	kafka, pair *session
	steps       int
	history     []string // of the steps that may have changed something, and the moves
	differences []difference
	diverged    bool // a write differed, so the later responses would too
}

func (s *sequence) compare(step step) {
	if s.diverged {
		return
	}
	s.steps++
	got, want := step.run(s.pair), step.run(s.kafka)
	// Kafka applies some changes after its response. The pair gets no second chance.
	if got != want && !step.writes {
		datacenter.Sleep(s.kafka.ctx, 300*time.Millisecond)
		want = step.run(s.kafka)
	}
	line := step.kind + " " + step.args
	if got != want {
		s.differences = append(s.differences, difference{step.kind, want, got, s.seed, append(slices.Clone(s.history), line)})
		s.diverged = step.writes
	}
	if step.writes {
		s.history = append(s.history, line+" "+strings.Join(errorName.FindAllString(want, -1), " "))
	}
}

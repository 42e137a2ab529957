// Package disasters puts two real sites through random disasters, and checks audits against what clients recorded.
package disasters

import (
	"errors"
	"fmt"

	"lockstep/testkit/binaries"
	dc "lockstep/testkit/datacenter"
)

// Command is `testkit disasters`.
type Command struct {
	Runs uint64 `default:"50" help:"Number of disasters."`
	Seed uint64 `default:"1" help:"Seed of the first disaster; each further one takes the next."`
}

// Run stops at the first disagreement and keeps its data.
func (c *Command) Run() error {
	if c.Runs == 0 {
		return errors.New("--runs 0 would check nothing: use 1 or more")
	}
	defer binaries.Remove()
	acks, lost := 0, 0
	for seed := c.Seed; seed < c.Seed+c.Runs; seed++ {
		if err := dc.Do("disaster", func(j *dc.Job) {
			d := run(j, seed)
			acks, lost = acks+len(d.acks), lost+d.lost
			j.Logf("seed %d: %v: %d acks, %d lost", seed, d.steps, len(d.acks), d.lost)
		}); err != nil {
			return fmt.Errorf("%w\nrepeat with --seed %d --runs 1", err, seed)
		}
	}
	fmt.Printf("%d disasters: the audits agree with the clients on %d acks, of which %d were unprotected and lost\n", c.Runs, acks, lost)
	return nil
}

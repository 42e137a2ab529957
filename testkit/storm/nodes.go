package storm

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/clusterd/acked"
	dc "lockstep/testkit/datacenter"
	"lockstep/testkit/internal/chaos"
)

// This load leaves a small machine enough CPU for twelve servers to keep their leases.
const (
	nodeRate   = 1000
	nodeLinger = 25 * time.Millisecond
)

// playNodes is play for two multi-node sites. It adds the claims that it checked to total.
func (r *run) playNodes(schedule *chaos.Schedule, total *chaos.Claims) (verdict acked.Verdict, err error) {
	err = dc.Do("storm", func(j *dc.Job) {
		must := func(err error) {
			if err != nil {
				j.Fatalf("%s: %v", r.story, err)
			}
		}
		s := chaos.Start(j, chaos.Options{Dir: r.dir, Nodes: r.Nodes, Mirrored: true, Topics: []string{topic}, Partitions: int32(r.Nodes),
			Args: []string{"--set", "lockstep.superseded.rebootstrap=true"}})
		load := s.Source.ProduceAt(j, nodeRate, topic, kgo.ProducerLinger(nodeLinger), kgo.WithHooks(s.Acks),
			kgo.OnRebootstrapRequired(func() ([]string, error) { return s.Destination.Bootstrap(), nil }))
		r.load, r.sites = load.Producer, &sites{source: &site{admin: s.Source.Admin}, destination: &site{admin: s.Destination.Admin}}
		s.AwaitHealthy()
		for n := 0; n < r.Faults && (n == 0 || !r.expired()); n++ {
			r.pause(2 * time.Second)
			f := schedule.Next()
			r.story += f.Name + " "
			s.Inject(f, rand.New(rand.NewPCG(r.rng.Uint64(), 0)))
		}
		claims := s.Finish()
		total.Checked, total.False = total.Checked+claims.Checked, total.False+claims.False
		if failed, err := load.Failed(); err != nil {
			must(fmt.Errorf("%d produces failed: %w", failed, err))
		}
		must(r.moveWrites(j, s))
		next := load.NextNew()
		must(load.MoveTo(s.Destination.Bootstrap()))
		must(r.opened(j.Context(), next))
		load.Finish(j)
		ctx, cancel := context.WithTimeout(j.Context(), r.Stall)
		defer cancel()
		verdict, err = load.Compare(ctx, s.Destination.Bootstrap())
		must(err)
	})
	return verdict, err
}

// moveWrites ends a run with a failover or a switchover, during which a random node is killed and restarted.
func (r *run) moveWrites(t dc.T, s *chaos.Sites) error {
	victims := s.Destination.Nodes
	disturb := func() error {
		victim := victims[r.rng.IntN(len(victims))]
		r.story += fmt.Sprintf(" while %s node %d is killed", victim.Cluster, victim.ID)
		r.pause(60 * time.Millisecond)
		victim.Kill()
		victim.Restart(t)
		return nil
	}
	if r.Switchover || r.rng.IntN(2) == 0 {
		if r.story += "| switchover"; r.rng.IntN(2) == 0 {
			victims = s.Source.Nodes
		}
		return r.switched(t.Context(), disturb)
	}
	r.story += "| failover"
	s.Source.Kill()
	if err := r.sites.stop(t.Context()); err != nil {
		return err
	}
	return disturb()
}

package checker

import (
	"context"
	"math/rand/v2"

	"lockstep/testkit/internal/chaos"
)

func (r *run) startNodes(args []string) {
	var err error
	if r.schedule, err = chaos.NewSchedule(r.Seed, r.Mirror, r.Faults); err != nil {
		r.t.Fatal(err)
	}
	r.sites = chaos.Start(r.t, chaos.Options{Dir: r.t.TempDir(), Nodes: r.Nodes, Mirrored: r.Mirror, Topics: r.topics, Partitions: registers, Args: args})
	if r.d, r.seeds = r.sites.Source.Datacenter, r.sites.Source.Bootstrap(); r.Mirror {
		r.mirror = r.sites.Destination.Datacenter
	}
}

// disturbNodes is disturb for multi-node sites.
func (r *run) disturbNodes(ctx context.Context, rng *rand.Rand) {
	r.sites.AwaitHealthy()
	for r.wait(rng, 2*r.Every); ctx.Err() == nil; r.wait(rng, 2*r.Every) {
		f := r.schedule.Next()
		r.rec.add(func(h *History) { h.Faults = append(h.Faults, Fault{r.rec.now(), f.Name}) })
		r.sites.Inject(f, rng)
		r.progress()
	}
	claims := r.sites.Finish()
	r.rec.add(func(h *History) { h.Claims = claims })
}

package system

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/clusterd/acked"
	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	"lockstep/protocol/batch"
	"lockstep/testkit/binaries"
	dc "lockstep/testkit/datacenter"
)

type failback struct {
	Rounds int           `default:"10" help:"Round trips: a failover and a failback each."`
	Load   time.Duration `default:"2s" help:"Longest time under load before each failover and each failback."`
	Rate   int           `default:"5000" help:"Records per second."`
	Seed   uint64        `help:"Seed of the kills; 0 draws one."`
}

const (
	failbackPartitions = 3
	maxCopyRatio       = 1.1
	fetchedBytes       = "lockstep_fetcher_bytes_total"
)

// roundTrips is two sites and the clients that move between them.
type roundTrips struct {
	*failback
	job        *dc.Job
	rng        *rand.Rand
	east, west *dc.Datacenter
	route      acked.Route
	load       *dc.Load
	group      *acked.Group
}

// Run moves one producer and one consumer group back and forth. Each failback is interrupted by killing a site at a
// random step, and then resumed.
func (c *failback) Run() error {
	if c.Rounds < 1 || c.Load <= 0 {
		return errors.New("--rounds and --load must be positive")
	}
	if c.Seed == 0 {
		c.Seed = rand.Uint64()
	}
	return dc.Do("failback", func(j *dc.Job) {
		j.Cleanup(binaries.Remove)
		j.Logf("seed %d", c.Seed)
		r := &roundTrips{failback: c, job: j, rng: rand.New(rand.NewPCG(c.Seed, 0))}
		r.east, r.west = dc.Start(j, process.Spec{Cluster: "east"}), dc.Start(j, process.Spec{Cluster: "west"})
		r.west.CreateMirror(j, "dr", r.east)
		sites := pair{source: r.east, destination: r.west}
		sites.sync(j, "orders", failbackPartitions)
		r.route.SwitchTo(r.east.Bootstrap())
		r.load = r.east.ProduceAt(j, c.Rate, "orders", kgo.Dialer(r.route.Dial))
		r.group = r.load.NewGroup("billing")
		j.Cleanup(r.group.Leave)
		for round := 1; round <= c.Rounds; round++ {
			r.roundTrip(round)
		}
		r.serveFrom(r.east)
		sites.settle(j, r.load, "orders", failbackPartitions)
		ctx, cancel := context.WithTimeout(j.Context(), dc.Patience)
		defer cancel()
		read := r.group.Finish(ctx)
		j.Logf("group: %d read, %d skipped, %d read again", read.Found, read.Lost, read.Duplicated)
		if read.Lost > 0 {
			j.Errorf("the group skipped records, for example %v", read.LostSample)
		}
	})
}

// serveFrom moves the clients to a site and lets them work there.
func (r *roundTrips) serveFrom(site *dc.Datacenter) {
	r.route.SwitchTo(site.Bootstrap())
	if err := r.group.Join(site.Bootstrap()); err != nil {
		r.job.Fatal(err)
	}
	r.load.AwaitMore(r.job, 100)
	before := r.group.Verdict().Found
	dc.Eventually(r.job, "the group resumes", func() (string, bool) { return "no new records", r.group.Verdict().Found > before })
	sleep(r.job, r.Load/2+r.upTo(r.Load/2))
}

func (r *roundTrips) upTo(d time.Duration) time.Duration {
	return time.Duration(r.rng.Int64N(int64(d) + 1))
}

func (r *roundTrips) roundTrip(round int) {
	j := r.job
	r.serveFrom(r.east)
	if r.rng.IntN(2) == 0 { // with west frozen, east dies with a divergent tail
		r.west.Freeze(j)
		sleep(j, r.upTo(200*time.Millisecond))
	}
	r.east.Kill()
	r.west.Thaw(j)
	if _, err := r.west.Admin.FailTopics(j.Context(), "dr", []string{"orders"}); err != nil {
		j.Fatal(err)
	}
	takeover := r.west.AwaitStopped(j, "dr", "orders")
	r.serveFrom(r.west)
	r.east.Restart(j)

	step, victim := admin.FailbackRejoin+admin.FailbackStep(r.rng.IntN(4)), []*dc.Datacenter{r.east, r.west}[r.rng.IntN(2)]
	r.failBack(step, r.upTo(150*time.Millisecond))
	copied := 0.0
	if victim == r.east {
		// The counter dies with east. While west is frozen, it can miss only the responses already in flight.
		r.west.Freeze(j)
		copied = r.east.Metric(j, fetchedBytes)
	}
	victim.Kill()
	victim.Restart(j)
	r.west.Thaw(j)
	result := r.failBack(0, 0)

	copied += r.east.Metric(j, fetchedBytes)
	written, quarantined := 0.0, int64(0)
	for _, p := range result.Partitions {
		written += r.logBytes(p.Partition, takeover.Partitions[p.Partition].DestinationOffset, p.CopiedTo)
		quarantined += p.QuarantinedTo - p.QuarantinedFrom
	}
	j.Logf("round %d: killed %s at step %d; copied %.0f bytes for %.0f written (%.3f x), quarantined %d records, group re-read %d so far",
		round, victim.Cluster, step, copied, written, copied/written, quarantined, r.group.Verdict().Duplicated)
	if copied == 0 || copied > maxCopyRatio*written {
		j.Errorf("round %d: want more than 0 and at most %.1f x", round, maxCopyRatio)
	}
}

// failBack runs a failback. Unless interruptAt is 0, it abandons it a delay after that step begins.
func (r *roundTrips) failBack(interruptAt admin.FailbackStep, delay time.Duration) admin.FailbackResult {
	ctx, cancel := context.WithTimeout(r.job.Context(), dc.Patience)
	defer cancel()
	result, err := admin.Failback{
		Source: r.east.Admin, Destination: r.west.Admin, Mirror: "dr",
		ReverseConfig: map[string]string{"bootstrap.servers": strings.Join(r.west.Bootstrap(), ",")},
		Progress: func(step admin.FailbackStep, _ string) {
			if step >= admin.FailbackSwitch {
				r.group.Leave() // commits made at west after the switchover would stay there
			}
			if step >= admin.FailbackProtect {
				r.route.SwitchTo(r.east.Bootstrap())
			}
			if step == interruptAt {
				time.AfterFunc(delay, cancel)
			}
		},
	}.Run(ctx)
	if err != nil && !errors.Is(err, context.Canceled) {
		r.job.Fatal(err)
	}
	return result
}

// logBytes is the size of a partition's batches in [from, to).
func (r *roundTrips) logBytes(partition int32, from, to int64) (size float64) {
	for rest := r.east.Consume(r.job, "orders", partition).Bytes; len(rest) > 0; {
		b, next, err := batch.Parse(rest)
		if err != nil {
			r.job.Fatal(err)
		}
		if b.BaseOffset >= from && b.BaseOffset < to {
			size += float64(len(b.Bytes))
		}
		rest = next
	}
	return size
}

package frameworks

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/clusterd/process"
	"lockstep/testkit/binaries"
	dc "lockstep/testkit/datacenter"
	"lockstep/testkit/outcome"
)

// MoveCommand is `testkit move`.
type MoveCommand struct {
	Framework []string `default:"streams,connect" enum:"streams,connect" help:"Applications to move."`
	By        []string `default:"switchover,failover" enum:"switchover,failover" help:"Ways to move them."`
	Lines     int      `default:"500" help:"Input lines to process before mirroring starts, again before the move, and again after it."`
	Rate      int      `default:"100" help:"Input lines per second."`
	JSON      string   `name:"json" type:"path" help:"Write the results to this file as JSON; - is standard output."`
}

// movable is a framework that can continue on another cluster.
type movable interface {
	framework
	// flush waits until all input is acknowledged.
	flush(r *run)
	// shutDown stops the application and kills it after the grace period.
	shutDown(grace time.Duration)
	// relocate starts the application on r.cluster, without any local state.
	relocate(r *run)
	// account waits for the output of all input and compares the two.
	account(r *run) accounting
}

// accounting counts words for Streams and lines for Connect.
type accounting struct {
	Input       int `json:"input"`
	Missing     int `json:"missing"`
	Reprocessed int `json:"reprocessed"`
}

type moveResult struct {
	Framework string `json:"framework"`
	By        string `json:"by"`
	accounting
	Error string `json:"error,omitempty"`
}

// Run moves each application in each way, between two new clusters every time.
func (c *MoveCommand) Run() error {
	if c.Rate < 1 || c.Lines < 1 {
		return fmt.Errorf("--rate %d, --lines %d: both must be above 0", c.Rate, c.Lines)
	}
	defer binaries.Remove()
	options := &Command{Rate: c.Rate, Seed: rand.Uint64()}
	home, err := options.install()
	if err != nil {
		return err
	}
	var results []moveResult
	var failed error
	for _, name := range c.Framework {
		for _, by := range c.By {
			result := moveResult{Framework: name, By: by}
			err := dc.Do("move-"+name, func(job *dc.Job) {
				result.accounting = c.move(&run{Command: options, name: name, home: home, job: job}, by)
			})
			if err != nil {
				result.Error = err.Error()
				failed = errors.Join(failed, fmt.Errorf("%s by %s: %w", name, by, err))
			}
			results = append(results, result)
		}
	}
	const row = "%-10v %-11v %7v %8v %12v  %v\n"
	fmt.Printf("\n"+row, "FRAMEWORK", "BY", "INPUT", "MISSING", "REPROCESSED", "PASSED")
	for _, r := range results {
		fmt.Printf(row, r.Framework, r.By, r.Input, r.Missing, r.Reprocessed, r.Error == "")
	}
	return errors.Join(failed, outcome.Write(c.JSON, results))
}

func (c *MoveCommand) move(r *run, by string) accounting {
	args := []string{"--set", "group.initial.rebalance.delay.ms=0"}
	east, west := dc.Start(r.job, process.Spec{Cluster: "east", Args: args}), dc.Start(r.job, process.Spec{Cluster: "west", Args: args})
	var app movable = &copyThrough{}
	if r.name == "streams" {
		app = &wordCount{numberLines: true}
	}
	r.cluster, r.under = east, app
	r.job.Logf("starting %s on east", r.name)
	app.start(r)
	r.feedUntilProcessed(c.Lines)

	west.CreateMirror(r.job, "dr", east)
	r.mirrorAll(west, "--start", "--sync")
	r.feedUntilProcessed(c.Lines)
	app.flush(r)
	if by == "failover" {
		east.Kill()
		app.shutDown(0)
	} else {
		app.shutDown(time.Minute)
	}
	r.mirrorAll(west, "--"+by)
	east.Kill()

	r.cluster = west
	r.job.Logf("starting %s on west after %d lines", r.name, r.fed)
	app.relocate(r)
	r.feedUntilProcessed(c.Lines)
	app.flush(r)
	counted := app.account(r)
	r.job.Logf("%+v", counted)
	if counted.Missing > 0 || by == "switchover" && counted.Reprocessed > 0 {
		r.job.Errorf("%d missing and %d reprocessed after a %s", counted.Missing, counted.Reprocessed, by)
	}
	return counted
}

// feedUntilProcessed feeds until the output has passed the current input by so many lines. Work is still in flight
// when it returns.
func (r *run) feedUntilProcessed(lines int) {
	target := r.fed + lines
	ctx, stop := context.WithCancel(r.job.Context())
	defer stop()
	done := make(chan error, 1)
	go func() { done <- r.eat(ctx) }()
	r.await("the application processes its input", func() (string, bool) {
		out := r.under.out()
		return fmt.Sprintf("%d of %d lines", out, target), out >= target
	})
	stop()
	if err := <-done; err != nil {
		r.job.Fatal(err)
	}
}

func (r *run) mirrorAll(at *dc.Datacenter, action ...string) {
	args := append([]string{"mirrors", "--bootstrap-server", at.Bootstrap()[0], "--mirror", "dr", "--topics", ".*", "--wait"}, action...)
	output, code := dc.Clusterctl(r.job, args...)
	r.job.Logf("clusterctl mirrors %s\n%s", action[0], output)
	if code != 0 {
		r.job.Fatalf("clusterctl mirrors %s exited with %d", action[0], code)
	}
}

// awaitConsumed waits until a group has committed the last record of every partition of a topic. The end offset would
// not do, because a partition may end with transaction markers.
func (r *run) awaitConsumed(group, topic string) {
	ends := map[int32]int64{}
	reader := follow(r, topic, func(record *kgo.Record) { ends[record.Partition] = record.Offset + 1 })
	admin := kadm.NewClient(r.cluster.Admin.Kafka)
	reader.toTheEnd(r)
	r.await(group+" consumes "+topic, func() (string, bool) {
		offsets, err := admin.FetchOffsets(r.job.Context(), group)
		reader.mu.Lock()
		defer reader.mu.Unlock()
		for partition, end := range ends {
			if committed, _ := offsets.Lookup(topic, partition); committed.At < end {
				return fmt.Sprintf("partition %d at %d of %d (%v)", partition, committed.At, end, err), false
			}
		}
		return "", true
	})
}

// Package bench measures real clusterd processes and renders the results for docs/performance.md.
package bench

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"lockstep/testkit/binaries"
	dc "lockstep/testkit/datacenter"
)

// Command is `testkit bench`.
type Command struct {
	Cases      []string      `arg:"" optional:"" enum:"wan,throughput,catchup,local,ack,idle,failover" help:"Cases to run (default all): ${enum}."`
	Quick      bool          `help:"Use 1.5 s samples and stop at 5,000 partitions."`
	Partitions []int         `help:"SYNC partitions for ack, idle and failover, in multiples of 100 (default 500,5000,20000)."`
	Rates      []int         `default:"5,100,1000" help:"Records per second for wan."`
	RTT        time.Duration `default:"50ms" help:"Round-trip time for wan, throughput and catchup."`
	Sample     time.Duration `help:"Length of one sample (default 10s)."`
	Rounds     int           `default:"3" help:"Samples per row."`
	MaxMemory  float64       `default:"14" placeholder:"GIB" help:"Abandon a case when its two clusters use more memory than this (default 14)."`
	Out        string        `type:"path" placeholder:"DIR" help:"Directory for results.json, results.md and the SVG plots (default: a new temporary one)."`
	Page       string        `type:"existingfile" placeholder:"FILE" help:"Replace this Markdown page's results section instead of writing results.md."`
	Profile    bool          `help:"Also save CPU and heap profiles of both clusters. This slows them down."`
}

// Validate fills in the defaults that depend on --quick and rejects unusable values before any cluster starts.
func (c *Command) Validate() error {
	sample, partitions := 10*time.Second, []int{500, 5000, 20000}
	if c.Quick {
		sample, partitions = 1500*time.Millisecond, partitions[:2]
	}
	if c.Sample == 0 {
		c.Sample = sample
	}
	if len(c.Partitions) == 0 {
		c.Partitions = partitions
	}
	for _, n := range c.Partitions {
		if n <= 0 || n%partitionsPerTopic != 0 {
			return fmt.Errorf("--partitions %d: use a positive multiple of %d", n, partitionsPerTopic)
		}
	}
	if c.Sample < 0 || c.Rounds <= 0 || c.RTT <= 0 || c.MaxMemory <= 0 || len(c.Rates) == 0 || slices.Min(c.Rates) <= 0 {
		return errors.New("--sample, --rounds, --rtt, --max-memory and --rates must be positive")
	}
	if c.Page == "" {
		return nil
	}
	if c.Out == "" {
		return errors.New("--page links to the plots: name their directory with --out")
	}
	_, _, err := splitPage(c.Page)
	return err
}

func (c *Command) selected(names ...string) bool {
	return len(c.Cases) == 0 || slices.ContainsFunc(names, func(name string) bool { return slices.Contains(c.Cases, name) })
}

// run is one case on fresh clusters.
type run struct {
	*Command
	job    *dc.Job
	report *report
}

// Run saves the results after each case, so an interrupted or failed run keeps what it has measured.
func (c *Command) Run() (err error) {
	if c.Out == "" {
		c.Out, err = os.MkdirTemp("", "lockstep-bench-results-")
	} else {
		err = os.MkdirAll(c.Out, 0o755)
	}
	if err != nil {
		return err
	}
	results := &report{Command: "go run ./testkit " + strings.Join(os.Args[1:], " "), Machine: describeMachine()}
	defer binaries.Remove()
	measure := func(body func(run), names ...string) {
		if c.selected(names...) {
			failure := dc.Do("bench", func(j *dc.Job) { body(run{c, j, results}) })
			err = errors.Join(err, failure, results.save(c.Out, c.Page))
		}
	}
	measure(run.wan, "wan")
	measure(run.throughput, "throughput")
	measure(run.catchUp, "catchup")
	measure(run.local, "local")
	for _, n := range c.Partitions {
		measure(func(r run) { r.scale(n) }, "ack", "idle", "failover")
	}
	fmt.Println("Results are in", c.Out)
	return err
}

func (r run) add(result row) {
	r.report.Rows = append(r.report.Rows, result)
	r.job.Logf("%-44s %s  %s", result.Name, result.measured(), result.relative())
}

func (r run) check(what string, err error) {
	if err != nil {
		r.job.Fatalf("%s: %v", what, err)
	}
}

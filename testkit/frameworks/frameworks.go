// Package frameworks runs what people build on Kafka, Kafka Streams and Kafka Connect, against a clusterd that is killed
// and whose brokers are stopped, and holds what comes out of them against what went in.
package frameworks

import (
	"context"
	"embed"
	"fmt"
	"time"

	dc "lockstep/testkit/datacenter"
	"lockstep/testkit/internal/chaos"
	"lockstep/testkit/jvm"
)

//go:embed programs
var programs embed.FS

// Command is `testkit frameworks`.
type Command struct {
	chaos.Flags
	What    string        `arg:"" optional:"" default:"all" enum:"all,streams,connect" help:"all, streams or connect."`
	Minutes float64       `default:"1" help:"Minutes to run each framework under faults."`
	Rate    int           `default:"100" help:"Input lines per second."`
	Pause   time.Duration `default:"4s" help:"Average pause between recovery from one fault and the next fault."`
	Calm    bool          `help:"No faults."`
	JSON    string        `name:"json" type:"path" help:"Write the table to this file as JSON; - is standard output."`
}

// framework is what is under the faults. Its methods are called from one goroutine; they end the job on failure.
type framework interface {
	// start makes what it needs and runs it until it has taken its place.
	start(r *run)
	// feed puts one more line in; it returns early when the job ends.
	feed(ctx context.Context, n int) error
	// out is how many lines have come out so far, as far as that is known.
	out() int
	// kill is kill -9 of the framework's own process, and starts it again.
	kill(r *run)
	// settle waits until everything that was fed has come out, and judges it.
	settle(r *run) result
}

// run is one framework over one cluster.
type run struct {
	*Command
	name    string
	job     *dc.Job
	cluster *dc.Datacenter
	home    jvm.Home
	under   framework
	faults  map[string]int
	fed     int
	longest time.Duration // the longest that nothing came out

	jvmOptions []string
}

// result is what came out, and a row of the table.
type result struct {
	Framework string         `json:"framework"`
	Seed      uint64         `json:"seed"`
	Minutes   float64        `json:"minutes"`
	Fed       int            `json:"fed"`     // lines
	Records   int            `json:"records"` // read from the topic that was checked
	Missing   int            `json:"missing"`
	Wrong     int            `json:"wrong"` // out of order, more than were fed, never fed
	Twice     int            `json:"twice"` // allowed where the sink is at-least-once
	Retaken   int            `json:"retaken"`
	Longest   float64        `json:"longestStallSeconds"`
	Faults    map[string]int `json:"faults"`
	Notes     []string       `json:"notes"`
	Failures  []string       `json:"failures"`
}

// Run is each framework in turn.
func (c *Command) Run() error {
	if c.Rate < 1 || c.Minutes <= 0 {
		return fmt.Errorf("--rate %d, --minutes %g: both must be above 0", c.Rate, c.Minutes)
	}
	home, err := c.install()
	if err != nil {
		return err
	}
	var results []result
	var failed error
	for _, name := range []string{"streams", "connect"} {
		if c.What != "all" && c.What != name {
			continue
		}
		r := &run{Command: c, name: name, home: home}
		made, err := r.do()
		if err != nil {
			failed = fmt.Errorf("%s: %w", name, err)
		}
		results = append(results, made)
	}
	return tell(c.JSON, results, failed)
}

func (c *Command) install() (jvm.Home, error) {
	return installJava("frameworks", "programs/WordCount.java")
}

// installJava compiles an embedded program, and says how long that took.
func installJava(name, program string) (jvm.Home, error) {
	began := time.Now()
	home, err := jvm.Prepare(context.Background(), name, programs, program)
	if err == nil {
		fmt.Printf("installed %s in %.1f s\n", name, time.Since(began).Seconds())
	}
	return home, err
}

// do is one framework from its start to its verdict.
func (r *run) do() (made result, err error) {
	err = r.Do("frameworks-"+r.name, chaos.Topology{Direct: true, Args: chaos.NoRebalanceDelay}, func(j *dc.Job, s *chaos.Sites) {
		r.job, r.cluster = j, s.Source.Datacenter
		switch r.name {
		case "streams":
			r.under = &wordCount{}
		default:
			r.under = &copyThrough{}
		}
		r.under.start(r)
		r.feedDuring(r.under.feed, func() { r.disturb(s) })
		made = r.under.settle(r)
		if made.Missing+made.Wrong > 0 {
			j.Errorf("%s: %d missing, %d wrong: %v", r.name, made.Missing, made.Wrong, made.Notes)
		}
		made.Failures = j.Failures()
	})
	made.Framework, made.Seed, made.Minutes, made.Fed, made.Faults, made.Longest = r.name, r.Seed, r.Minutes, r.fed, r.faults, r.longest.Seconds()
	if err != nil && len(made.Failures) == 0 {
		made.Failures = []string{err.Error()}
	}
	return made, err
}

// feedDuring feeds lines until work returns.
func (r *run) feedDuring(feed func(context.Context, int) error, work func()) {
	ctx, stop := context.WithCancel(r.job.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- r.eat(ctx, feed) }()
	work()
	stop()
	dc.Must(r.job, <-ended)
}

// eat feeds lines at an even rate until ctx ends.
func (r *run) eat(ctx context.Context, feed func(context.Context, int) error) error {
	beat := time.NewTicker(time.Second / time.Duration(r.Rate))
	defer beat.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-beat.C:
		}
		if err := feed(ctx, r.fed); err != nil {
			return err
		}
		r.fed++
	}
}

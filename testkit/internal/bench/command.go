// Package bench measures real clusterd processes and renders the results for docs/performance.md.
package bench

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/testkit/binaries"
	dc "lockstep/testkit/datacenter"
)

// Command is `testkit bench`.
type Command struct {
	Cases      []string      `arg:"" optional:"" enum:"local,wan,throughput,mirrormaker,network,java,transactions,commits,nodes,catchup,audit,retention,topics,ack,idle,failover" help:"Cases to run (default all): ${enum}."`
	Quick      bool          `help:"Use 1 s samples, barely warm Kafka up, stop at 5,000 partitions and 500 topics, and run retention only if it is named."`
	Partitions []int         `help:"SYNC partitions for ack, idle and failover, in multiples of 100 (default 500,5000,100000)."`
	Topics     []int         `help:"SYNC topics for topics, smallest first (default 500,2000,5000)."`
	Rates      []int         `default:"100,1000" help:"Records per second for wan."`
	RTT        time.Duration `default:"50ms" help:"Round-trip time for wan, throughput, mirrormaker, network, java, transactions and catchup."`
	Sample     time.Duration `help:"Length of one sample (default 5s)."`
	Rounds     int           `default:"3" help:"Samples per row."`
	MaxMemory  float64       `default:"14" placeholder:"GIB" help:"Abandon a case when its two clusters use more memory than this (default 14)."`
	Out        string        `type:"path" placeholder:"DIR" help:"Directory for results.json, results.md and the SVG plots (default: a new temporary one)."`
	Page       string        `type:"existingfile" placeholder:"FILE" help:"Also put a summary into this Markdown page's results section."`
	Update     bool          `help:"Keep the results in --out and replace only the rows that are measured again."`
	Peers      bool          `default:"true" negatable:"" help:"Use Apache Kafka, its Java producer and MirrorMaker 2, which need Java 25 and Maven 3.10."`
	WarmUp     time.Duration `help:"Longest warm-up of the three Kafka brokers (default 3m). Each other peer gets half as long. The shortest is two thirds of the longest."`
	Against    string        `type:"existingfile" placeholder:"CLUSTERD" help:"Compare with another clusterd binary instead of the peers."`
	Profile    bool          `help:"Also save CPU and heap profiles of both clusters. This slows them down."`
}

// Validate fills in the defaults that depend on --quick and rejects unusable values before any cluster starts.
func (c *Command) Validate() error {
	sample, warmUp, partitions, topics := 5*time.Second, 3*time.Minute, []int{500, 5000, 100_000}, []int{500, 2000, 5000}
	if c.Quick {
		sample, warmUp, partitions, topics = time.Second, 4*time.Second, partitions[:2], topics[:1]
	}
	c.Sample, c.WarmUp = cmp.Or(c.Sample, sample), cmp.Or(c.WarmUp, warmUp)
	if len(c.Partitions) == 0 {
		c.Partitions = partitions
	}
	if len(c.Topics) == 0 {
		c.Topics = topics
	}
	if c.Topics[0] <= 0 || !slices.IsSorted(c.Topics) {
		return fmt.Errorf("--topics %v: use positive numbers, smallest first", c.Topics)
	}
	for _, n := range c.Partitions {
		if n <= 0 || n%partitionsPerTopic != 0 {
			return fmt.Errorf("--partitions %d: use a positive multiple of %d", n, partitionsPerTopic)
		}
	}
	if c.Sample < 0 || c.WarmUp < 0 || c.Rounds <= 0 || c.RTT <= 0 || c.MaxMemory <= 0 || len(c.Rates) == 0 || slices.Min(c.Rates) <= 0 {
		return errors.New("--sample, --warm-up, --rounds, --rtt, --max-memory and --rates must be positive")
	}
	if !c.Peers && slices.Contains(c.Cases, "java") {
		return errors.New("the case java runs Kafka's Java producer: leave out --no-peers")
	}
	if c.Update && c.Out == "" {
		return errors.New("--update changes earlier results: name their directory with --out")
	}
	if c.Against != "" && c.Profile {
		return errors.New("--profile and --against cannot be combined: profile one build at a time")
	}
	if c.Page == "" {
		return nil
	}
	if c.Out == "" {
		return errors.New("--page links to the full results: name their directory with --out")
	}
	_, _, err := splitPage(c.Page)
	return err
}

func (c *Command) selected(names ...string) bool {
	return len(c.Cases) == 0 || slices.ContainsFunc(names, func(name string) bool { return slices.Contains(c.Cases, name) })
}

// run is one case on fresh clusterd processes.
type run struct {
	*Command
	job       *dc.Job
	report    *report
	peers     *peers    // nil if clusterd is measured alone
	binary    string    // of clusterd; empty for this checkout's
	multiNode bool      // false if --against names a binary without that mode
	login     []kgo.Opt // of every client
}

// Run saves the results after each case, so an interrupted or failed run keeps what it has measured.
func (c *Command) Run() (err error) {
	r := run{Command: c, report: &report{}, multiNode: true}
	if c.Against != "" {
		if r.multiNode, err = hasMultiNode(c.Against); err != nil {
			return err
		}
		if !r.multiNode {
			fmt.Println(c.Against, "has no multi-node mode, so those rows are left out.")
		}
	}
	switch {
	case c.Update:
		err = r.report.load(c.Out)
	case c.Out == "":
		c.Out, err = os.MkdirTemp("", "lockstep-bench-results-")
	default:
		err = os.MkdirAll(c.Out, 0o755)
	}
	if err != nil {
		return err
	}
	r.report.Runs = append(r.report.Runs, invocation{"go run ./testkit " + strings.Join(os.Args[1:], " "), describeMachine()})
	defer binaries.Remove()
	// With a tiny heap the client would spend its time collecting garbage, and limit every system to the same speed.
	defer runtime.KeepAlive(make([]byte, 128<<20))
	measure := func(step string, body func(run), cases ...string) {
		if c.selected(cases...) {
			err = errors.Join(err, r.measure(step, body))
		}
	}
	peersErr := r.withPeers(func(p *peers) {
		r.peers = p
		measure("local, RF 3", func(r run) { r.local(1, 2, 3) }, "local")
		measure("local, RF 1", func(r run) { r.local(1) }, "local")
		if p != nil {
			measure("warm-up of stretched Kafka", func(r run) { r.warmStretched("stretched Kafka") }, "wan", "throughput")
		}
		measure("wan", run.wan, "wan")
		measure("throughput", run.throughput, "throughput")
		measure("mirrormaker", run.mirrorMaker, "mirrormaker") // last, because it kills a peer
		r.peers = nil
	})
	measure("network", run.network, "network")
	if c.Peers {
		measure("java", run.java, "java")
	}
	measure("transactions", run.transactions, "transactions")
	measure("commits", run.commits, "commits")
	if r.multiNode {
		measure("3 nodes", func(r run) { r.perNode(3) }, "nodes")
		measure("6 nodes", func(r run) { r.perNode(6) }, "nodes")
	}
	measure("catchup", run.catchUp, "catchup")
	measure("audit", run.audit, "audit")
	if !c.Quick || len(c.Cases) > 0 {
		measure("retention", run.retention, "retention")
	}
	for _, n := range c.Topics {
		measure(fmt.Sprint(n, " topics"), func(r run) { r.manyTopics(n) }, "topics")
	}
	for _, n := range c.Partitions {
		measure(fmt.Sprint(n, " partitions"), func(r run) { r.scale(n) }, "ack", "idle", "failover")
	}
	fmt.Println("Results are in", c.Out)
	return errors.Join(peersErr, err)
}

// withPeers calls cases once: with Kafka running, or with nil if Kafka is not needed or does not start.
func (r run) withPeers(cases func(*peers)) (err error) {
	var started *peers
	if r.Peers && r.Against == "" && r.selected("local", "wan", "throughput", "mirrormaker") {
		err = r.measure("Kafka", func(r run) {
			started = r.startPeers()
			cases(started)
		})
	}
	if started == nil {
		cases(nil)
	}
	return err
}

// measure runs one step and saves the report, which lists the step if it failed.
func (r run) measure(step string, body func(run)) (err error) {
	fmt.Printf("%s  %s\n", time.Now().Format(time.TimeOnly), step)
	if r.Against != "" {
		err = r.pairwise(body)
	} else {
		err = r.inJob(body)
	}
	r.report.Failed = slices.DeleteFunc(r.report.Failed, func(failed string) bool { return failed == step })
	if err != nil {
		r.report.Failed = append(r.report.Failed, step)
		err = fmt.Errorf("%s: %w", step, err)
	}
	return errors.Join(err, r.report.save(r.Out, r.Page))
}

func (r run) inJob(body func(run)) error {
	return dc.Do("bench", func(j *dc.Job) { r.job = j; body(r) })
}

func (r run) add(result row) {
	r.report.put(result)
	r.job.Log(result)
}

func (r run) check(what string, err error) {
	if err != nil {
		r.job.Fatalf("%s: %v", what, err)
	}
}

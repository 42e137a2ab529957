package frameworks

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	dc "lockstep/testkit/datacenter"
	"lockstep/testkit/outcome"
)

// MoveCommand is `testkit move`.
type MoveCommand struct {
	Framework []string `default:"streams,connect,flink-incrementing,flink-pooling,librdkafka" enum:"streams,connect,flink-incrementing,flink-pooling,librdkafka" help:"Applications to move."`
	By        []string `default:"failover,failback,switchover" enum:"failover,failback,switchover" help:"Ways to move them."`
	Failovers int      `default:"5" help:"Failovers for each application."`
	Nodes     int      `default:"1" help:"Processes per site: 1, or 3 or more."`
	Lines     int      `default:"50" help:"Input lines to process at each site before the next move."`
	Rate      int      `default:"50" help:"Input lines per second."`
	JSON      string   `name:"json" type:"path" help:"Write the results to this file as JSON; - is standard output."`
}

// accounting counts words for Streams and lines for the others.
type accounting struct {
	Input       int `json:"input"`
	Missing     int `json:"missing"`
	Reprocessed int `json:"reprocessed"`
}

type moveResult struct {
	Framework string `json:"framework"`
	By        string `json:"by"`
	Moves     int    `json:"moves"`
	accounting
	Transactions int     `json:"transactions"`
	Torn         int     `json:"torn"`
	Seconds      float64 `json:"seconds"`
	Error        string  `json:"error,omitempty"`
}

// quickStart suits JVMs that live for seconds.
var quickStart = []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xms128m"}

// Run takes each application through all moves, between two new sites.
func (c *MoveCommand) Run() error {
	moves, err := c.plan()
	if err != nil {
		return err
	}
	options := &Command{Rate: c.Rate, Seed: rand.Uint64()}
	var results []moveResult
	var failed error
	for _, name := range c.Framework {
		began := time.Now()
		j := &journey{lines: c.Lines, nodes: c.Nodes, result: moveResult{Framework: name, By: strings.Join(c.By, ",")}}
		err := dc.Do("move-"+name, func(job *dc.Job) {
			j.run = &run{Command: options, name: name, job: job, jvmOptions: quickStart}
			j.travel(moves)
		})
		if err != nil {
			j.result.Error = err.Error()
			failed = errors.Join(failed, fmt.Errorf("%s: %w", name, err))
		}
		j.result.Seconds = time.Since(began).Seconds()
		results = append(results, j.result)
	}
	printMoves(results)
	return errors.Join(failed, outcome.Write(c.JSON, results))
}

// plan puts the failback directly after the first move, which it reverses.
func (c *MoveCommand) plan() (moves []string, err error) {
	if c.Rate < 1 || c.Lines < 1 || c.Failovers < 1 {
		return nil, fmt.Errorf("--rate %d, --lines %d, --failovers %d: all must be above 0", c.Rate, c.Lines, c.Failovers)
	}
	if c.Nodes != 1 && c.Nodes < 3 {
		return nil, fmt.Errorf("--nodes %d: use 1, or 3 or more", c.Nodes)
	}
	if slices.Contains(c.By, failover) {
		moves = slices.Repeat([]string{failover}, c.Failovers)
	}
	if slices.Contains(c.By, switchover) {
		moves = append(moves, switchover)
	}
	if len(moves) == 0 {
		return nil, errors.New("--by needs failover or switchover: a failback reverses one of them")
	}
	if slices.Contains(c.By, failback) {
		moves = slices.Insert(moves, 1, failback)
	}
	return moves, nil
}

func printMoves(results []moveResult) {
	const row = "%-18v %5v %6v %7v %8v %7v %4v %7v  %v\n"
	fmt.Printf("\n"+row, "APPLICATION", "MOVES", "INPUT", "MISSING", "REPEATED", "COMMITS", "TORN", "SECONDS", "PASSED")
	for _, r := range results {
		if r.Input == 0 { // the run ended before the output was compared
			fmt.Printf(row, r.Framework, r.Moves, "-", "-", "-", "-", "-", int(r.Seconds), false)
			continue
		}
		fmt.Printf(row, r.Framework, r.Moves, r.Input, r.Missing, r.Reprocessed, r.Transactions, r.Torn, int(r.Seconds), r.Error == "")
	}
}

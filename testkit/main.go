// Command testkit is everything long or real: one program, one subcommand per kind of proof.
package main

import (
	"github.com/alecthomas/kong"

	"lockstep/testkit/authorizer"
	"lockstep/testkit/binaries"
	"lockstep/testkit/checker"
	"lockstep/testkit/clients"
	"lockstep/testkit/connections"
	"lockstep/testkit/crash"
	"lockstep/testkit/faults"
	"lockstep/testkit/frameworks"
	"lockstep/testkit/fuzz"
	"lockstep/testkit/internal/bench"
	"lockstep/testkit/internal/chaos"
	"lockstep/testkit/internal/compat"
	"lockstep/testkit/internal/disasters"
	"lockstep/testkit/internal/migration"
	"lockstep/testkit/internal/parity"
	"lockstep/testkit/model"
	"lockstep/testkit/mutants"
	"lockstep/testkit/rules"
	"lockstep/testkit/sim"
	"lockstep/testkit/storm"
	"lockstep/testkit/suites"
	"lockstep/testkit/system"
	"lockstep/testkit/transactions"
)

type program struct {
	Authorizer  authorizer.Command     `cmd:"" help:"Compare decisions on random ACLs with Kafka's StandardAuthorizer."`
	Available   chaos.Availability     `cmd:"" name:"availability" help:"Measure ack gaps while each node of two multi-node sites is restarted and killed."`
	Bench       bench.Command          `cmd:"" help:"Measure ack latency, throughput, idle cost and failover time on real processes."`
	Checker     checker.Command        `cmd:"" help:"Record client histories under kill -9 and broker stops, and check them against Kafka's guarantees."`
	Clients     clients.Command        `cmd:"" help:"Stock clients in several languages write and read the same topic; digests must agree."`
	Compat      compat.Command         `cmd:"" help:"Check stored data, mirroring, flags and the Go API against the releases built from git history."`
	Connections connections.Command    `cmd:"" help:"Measure the latency and memory cost of thousands of idle connections."`
	Crash       crash.Command          `cmd:"" help:"Repeatedly kill -9 a clusterd under load and check that no acknowledged record is lost."`
	Disasters   disasters.Command      `cmd:"" help:"Put two sites through random disasters, and check audits and previews against what clients recorded."`
	Faults      faults.Command         `cmd:"" help:"Run two or three clusters under random faults and check for lost records and incorrect errors."`
	Frames      frameworks.Command     `cmd:"" name:"frameworks" help:"Run Kafka Streams and Kafka Connect under kill -9 and broker stops, and check their output."`
	Fuzz        fuzz.Command           `cmd:"" help:"Run every fuzz target, checking decoders for panics and excessive allocation."`
	Migration   migration.Command      `cmd:"" help:"Migrate a live application from real Apache Kafka; consumers must continue at exactly their offsets."`
	Move        frameworks.MoveCommand `cmd:"" help:"Move Kafka Streams, Connect, Flink and a librdkafka copier between sites, and count missing, repeated and torn results."`
	Model       model.Command          `cmd:"" help:"Model-check a small mirrored partition and its registration, using the production state machines."`
	Mutants     mutants.Command        `cmd:"" help:"For each known protocol flaw, disable the rule that prevents it and show which test fails."`
	Parity      parity.Command         `cmd:"" help:"Send random requests to Apache Kafka and to a pair that moves between them, and compare the responses."`
	Rules       rules.Command          `cmd:"" help:"Disable each protocol rule in turn and check that a test fails."`
	Sim         sim.Command            `cmd:"" help:"Simulate whole clusters deterministically with disk, network, clock and operator faults."`
	Storm       storm.Command          `cmd:"" help:"Randomly kill, pause and partition both sides of a mirror, then fail over and check for lost or duplicate records."`
	Suites      suites.Command         `cmd:"" help:"Public test suites of clients, unchanged, against clusterd or Apache Kafka."`
	Txn         transactions.Command   `cmd:"" name:"transactions" help:"Check transaction atomicity and exactly-once delivery under kill -9 and broker stops."`
	System      system.Command         `cmd:"" help:"Run the system tests from the draft KIP's test plan."`
}

func main() {
	ctx := kong.Parse(&program{}, kong.Name("testkit"), kong.Description("Long-running and end-to-end tests for lockstep."), kong.UsageOnError())
	err := ctx.Run()
	binaries.Remove()
	ctx.FatalIfErrorf(err)
}

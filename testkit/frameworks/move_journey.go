package frameworks

import (
	"fmt"

	"lockstep/clusterd/process"
	dc "lockstep/testkit/datacenter"
	"lockstep/testkit/internal/chaos"
	"lockstep/testkit/wire"
)

// The ways to move, named as the flags of clusterctl mirrors are.
const (
	failover   = "failover"
	switchover = "switchover"
	failback   = "failback"
)

// journey takes one application back and forth between two sites.
type journey struct {
	*run
	lines, nodes    int
	app             movable
	tap             *tap
	writer, standby *site
	protected       bool // the standby mirrors the writer
	failovers       int
	result          moveResult
}

type site struct {
	*dc.Datacenter
	wires  []*wire.Wire // by broker; the application and the mirror connect through them
	mirror string       // of the other site
	dead   bool
}

func (j *journey) travel(moves []string) {
	j.job.Logf("starting %s on east", j.name)
	j.app, j.tap = newMovable(j.run), newTap()
	j.startSites()
	j.app.start(j.run)
	j.work()
	for _, by := range moves {
		j.move(by)
		j.result.Moves++
	}
	j.app.flush(j.run)
	j.result.accounting = j.app.account(j.run)
	j.tap.readLogs(j.run)
	j.result.Transactions, j.result.Torn = j.tap.count()
	r, report := j.result, j.job.Logf
	if r.Missing+r.Reprocessed+r.Torn > 0 || r.Transactions == 0 {
		report = j.job.Errorf
	}
	report("%d of %d missing, %d repeated, %d of %d transactions torn", r.Missing, r.Input, r.Reprocessed, r.Torn, r.Transactions)
}

func (j *journey) startSites() {
	var etcd []string
	if j.nodes > 1 {
		etcd = dc.StartEtcd(j.job, 1).Endpoints()
	}
	start := func(cluster, mirror string) *site {
		spec := process.Spec{Cluster: cluster, Args: chaos.NoRebalanceDelay}
		filters := dc.Filters{Kafka: j.tap.filter}
		if j.nodes == 1 {
			d, road := dc.StartBehind(j.job, spec, filters)
			return &site{Datacenter: d, wires: road.Kafka, mirror: mirror}
		}
		spec.Brokers = j.nodes
		d := dc.StartNodes(j.job, spec, dc.NodeOptions{Etcd: etcd, ProxiedClients: true, Filters: filters})
		return &site{Datacenter: d, wires: d.Lanes[0].Kafka, mirror: mirror}
	}
	// East's mirror has the name that a failback of dr looks for.
	j.writer, j.standby = start("east", "dr-failback"), start("west", "dr")
	j.standby.CreateMirror(j.job, j.standby.mirror, j.writer.Datacenter)
	j.writer.CreateMirror(j.job, j.writer.mirror, j.standby.Datacenter)
	j.cluster = j.writer.Datacenter
}

// move kills the application in the middle of a transaction, moves the topics, and starts it at the other site.
func (j *journey) move(by string) {
	if j.standby.dead {
		j.standby.Restart(j.job)
		j.standby.AwaitReady(j.job)
		j.standby.dead = false
	}
	if !j.protected && by != failback {
		j.mirrors(j.standby, "--start", "--topics", ".*", "--sync", "--wait")
		j.work() // only transactions that began after this start are covered
	}
	moment := beforeCommit
	if by == failover {
		moment = aims[j.failovers%len(aims)]
		j.failovers++
	}
	moment.reach(j)
	if by == failover {
		j.writer.Kill()
		j.writer.dead = true
	}
	j.app.shutDown()
	j.dropHeld()
	j.job.Logf("%s to %s after %d lines, %s", by, j.standby.Cluster, j.fed, moment.name)
	switch by {
	case failback:
		j.mirrors(j.writer, "--failback", "--timeout", "2m")
	case failover:
		j.mirrors(j.standby, "--failover", "--wait")
		j.mirrors(j.standby, "--confirm-settings")
	default:
		j.mirrors(j.standby, "--switchover", "--wait")
	}
	j.writer, j.standby, j.protected = j.standby, j.writer, by == failback
	j.cluster = j.writer.Datacenter
	j.app.relocate(j.run)
	j.work()
	j.tap.readLogs(j.run) // before the application or the cleaner removes records
	committed, torn := j.tap.count()
	j.job.Logf("%s works at %s: %d transactions so far, %d torn", j.name, j.cluster.Cluster, committed, torn)
}

func (j *journey) mirrors(at *site, action ...string) {
	j.job.Logf("clusterctl mirrors %s at %s\n%s", action[0], at.Cluster, at.Mirrors(j.job, at.mirror, action...))
}

// work feeds until the output has passed the current input by j.lines. Work is still in flight when it returns.
func (j *journey) work() {
	target := j.fed + j.lines
	j.feedUntil("the application processes its input", func() (string, bool) {
		out := j.app.out()
		return fmt.Sprintf("%d of %d lines", out, target), out >= target
	})
}

func (j *journey) feedUntil(what string, look func() (string, bool)) {
	program, log := j.app.running()
	j.feedDuring(j.app.feed, func() { j.awaitFrom(program, log, what, look) })
}

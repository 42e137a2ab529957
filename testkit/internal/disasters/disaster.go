package disasters

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	"lockstep/protocol/perr"
	dc "lockstep/testkit/datacenter"
)

const (
	topic      = "orders"
	mirror     = "dr"
	partitions = 2

	// What a client's write was given under, by the names of coverage's causes.
	sync     = "SYNC"
	weak     = "WEAK_ACKS"
	released = "RELEASED"
	demoted  = "DEMOTED"
	failover = "FAILOVER"
)

// ack is what a client recorded about one acknowledged record.
type ack struct {
	site            *dc.Datacenter
	partition       int32
	offset          int64
	value, cause    string
	sentMs, ackedMs int64
	beforeCrash     bool // so its ledger entry may not have reached the disk
	lost            bool
}

type disaster struct {
	dc.T
	random     *rand.Rand
	east, west *dc.Datacenter
	steps      []string
	acks       []ack
	sent, lost int
	requests   map[string]int // the operator's, by their action in the history
}

type step struct {
	name string
	do   func()
}

func run(t dc.T, seed uint64) *disaster {
	d := &disaster{T: t, random: rand.New(rand.NewPCG(seed, 0)), requests: map[string]int{}}
	args := []string{"--segment-bytes", "1048576"}
	if d.random.IntN(2) == 0 {
		d.steps, args = []string{"folding"}, append(args, "--set", "lockstep.ledger.retention.ms=0", "--set", "log.retention.check.interval.ms=100")
	}
	d.east = dc.Start(t, process.Spec{Cluster: "east", Brokers: 2, Args: args})
	d.west = dc.Start(t, process.Spec{Cluster: "west", Brokers: 1, Args: args})
	d.east.CreateTopic(t, topic, partitions)
	d.west.CreateMirror(t, mirror, d.east)
	d.west.StartSync(t, mirror, topic)
	d.resume()
	for range 1 + d.random.IntN(3) {
		d.oneOf(
			step{"acks=1", func() { d.write(d.east, weak) }},
			step{"release", func() { d.west.Kill(); d.release(); d.west.Restart(t) }},
			step{"demotion", func() { d.demote(); d.write(d.east, demoted); d.retype(admin.Sync) }},
			step{"kill-east", func() { d.killEastUnderLoad(); d.east.Restart(t) }},
			step{"kill-west", func() { d.west.Kill(); d.west.Restart(t) }},
			step{"restart-east", func() { d.check(d.east.Stop(dc.Patience)); d.east.Restart(t) }},
		)
		d.resume()
	}
	report := d.writeReport()
	d.oneOf(
		step{"lose-east", d.killEastUnderLoad},
		step{"lose-east-after-acks=1", func() { d.loseEastAfter(func() { d.write(d.east, weak) }) }},
		step{"lose-east-after-release", func() { d.loseEastAfter(d.release) }},
		step{"lose-east-after-demotion", func() { d.demote(); d.loseEastAfter(func() { d.write(d.east, demoted) }) }},
	)
	d.failOver()
	d.checkAcks(false)
	if d.random.IntN(2) == 0 {
		d.steps = append(d.steps, "failback")
		d.east.Restart(t)
		d.mirrors("--failback --accept-source")
		d.resume()
		d.checkAcks(true)
		d.checkRejoined()
	}
	d.checkHistory()
	d.east.Kill()
	d.west.Kill()
	d.checkCoverage()
	d.checkEachSiteAlone()
	d.verifyReport(report)
	return d
}

func (d *disaster) check(err error) {
	d.Helper()
	if err != nil {
		d.Fatalf("after %v: %v", d.steps, err)
	}
}

func (d *disaster) oneOf(steps ...step) {
	s := steps[d.random.IntN(len(steps))]
	d.steps = append(d.steps, s.name)
	s.do()
}

func (d *disaster) mirrors(args string) string {
	out, code := dc.Clusterctl(d, append([]string{"mirrors", "--bootstrap-server", d.west.Bootstrap()[0], "--mirror", mirror}, strings.Fields(args)...)...)
	if code != 0 {
		d.Fatalf("after %v, mirrors %s: exit code %d\n%s", d.steps, args, code, out)
	}
	return out
}

// resume waits for a claim that is newer than the last step, and then writes under it.
func (d *disaster) resume() {
	now := time.Now().UnixMilli()
	d.west.AwaitTopic(d, mirror, topic, "SYNC again", func(t dc.Described) bool { return dc.InSync(t) && t.ClaimTimeMs >= now })
	d.write(d.east, sync)
}

func (d *disaster) release() {
	d.requests["ReleaseSync"]++
	d.east.Release(d, mirror)
	d.write(d.east, released)
}

func (d *disaster) retype(kind int8) {
	d.requests["AlterMirrorTopicType"]++
	d.west.Alter(d, mirror, topic, kind)
}

func (d *disaster) demote() {
	d.retype(admin.Async)
	d.west.AwaitTopic(d, mirror, topic, "ASYNC", func(t dc.Described) bool { return t.Phase == "ASYNC" })
}

// loseEastAfter lets east take writes that west never sees.
func (d *disaster) loseEastAfter(writes func()) {
	d.west.Kill()
	writes()
	d.east.Kill()
	d.west.Restart(d)
}

// send starts a write. The function it returns waits for the response and records an ack.
func (d *disaster) send(site *dc.Datacenter, nth int, cause string, beforeCrash bool) func() (string, bool) {
	d.sent++
	a := ack{site: site, partition: int32(nth % partitions), value: fmt.Sprint("record-", d.sent), cause: cause, sentMs: time.Now().UnixMilli(), beforeCrash: beforeCrash}
	request := dc.AcksAll(dc.Patience, a.value)
	if cause == weak {
		request.Acks = 1
	}
	response := site.Producing(d, topic, a.partition, request)
	return func() (string, bool) {
		r := dc.Await(d, "the response to "+a.value, response)
		a.offset, a.ackedMs = r.Base, time.Now().UnixMilli()
		ok := r.Err == nil && r.Code == perr.None
		if ok {
			d.acks = append(d.acks, a)
		}
		return r.String(), ok
	}
}

// write produces to every partition, and waits until consumers see them, which they do once the ledger is on disk.
func (d *disaster) write(site *dc.Datacenter, cause string) {
	first := len(d.acks)
	for i := range partitions + d.random.IntN(5) {
		dc.Eventually(d, "an ack", func() (string, bool) { return d.send(site, i, cause, false)() })
	}
	for _, a := range d.acks[first:] {
		dc.Eventually(d, a.value+" on record", func() (string, bool) {
			if cause == weak {
				return "no weak ack in the ledger", len(d.auditAck(a).Weak) > 0
			}
			return "not visible", site.Consume(d, topic, a.partition).HW > a.offset
		})
	}
}

func (d *disaster) killEastUnderLoad() {
	var inFlight []func() (string, bool)
	for i := range 4 + d.random.IntN(12) {
		inFlight = append(inFlight, d.send(d.east, i, sync, true))
	}
	d.east.Kill()
	for _, wait := range inFlight {
		wait()
	}
}

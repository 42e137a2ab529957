// Package connections measures what clients that say nothing cost those that do.
package connections

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"lockstep/clusterd/process"
	dc "lockstep/testkit/datacenter"
	"lockstep/testkit/outcome"
)

// Command is `testkit connections`.
type Command struct {
	Idle   int           `default:"1000" help:"Idle connections; a full run uses 10000."`
	Active int           `default:"100" help:"Connections that repeatedly produce a record with acks=all and fetch it; a full run uses 1000."`
	Pace   time.Duration `default:"1s" help:"Interval between records on each active connection. Latency is measured from the scheduled time."`
	Length time.Duration `default:"5s" help:"How long each load lasts."`
	Rounds int           `default:"3" help:"Rounds, each running the same load with and without idle connections."`
	Factor float64       `default:"2" help:"Maximum median ratio of p99 latency with idle connections to p99 without them."`
	Memory int64         `default:"512" help:"Maximum resident memory of clusterd, in MiB."`
	JSON   bool          `help:"The report as JSON; progress goes to stderr."`
}

const (
	topic      = "connections"
	partitions = 12
)

// Run measures and reports; an error says which bound was missed.
func (c *Command) Run() error {
	if c.Idle < 1 || c.Active < 1 || c.Rounds < 1 || c.Pace <= 0 || c.Length < c.Pace {
		return fmt.Errorf("--idle %d --active %d --rounds %d --pace %s --length %s: use at least 1 of each, and a length of at least one pace", c.Idle, c.Active, c.Rounds, c.Pace, c.Length)
	}
	if err := raiseFiles(c.Idle + c.Active + spareFiles); err != nil {
		return err
	}
	var missed error
	err := dc.Do("connections", func(j *dc.Job) {
		site := dc.Start(j, process.Spec{Cluster: "connections", Args: []string{"--segment-bytes", "67108864"}}) // the product's default
		site.CreateTopic(j, topic, partitions)
		m := &measurement{Command: c, proc: site.Process}
		for index := range int32(partitions) {
			m.leaders = append(m.leaders, site.Partition(j, topic, index).Address)
		}
		rep, err := m.measure()
		dc.Must(j, err)
		dc.Must(j, rep.show(c.JSON))
		missed = rep.judge(c)
	})
	return errors.Join(err, missed)
}

// measurement is one run.
type measurement struct {
	*Command
	proc    *process.Process
	leaders []string // address of each partition's leader
	actives []*active
}

func progress(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }

func (m *measurement) measure() (*report, error) {
	rep := &report{Idle: m.Idle, Active: m.Active, PaceMs: m.Pace.Milliseconds(), LengthMs: m.Length.Milliseconds()}
	rep.Before = residentOf(m.proc.PID)
	for i := range m.Active {
		a, err := dialActive(m.leaders[i%partitions], int32(i%partitions))
		if err != nil {
			return nil, err
		}
		defer a.close()
		m.actives = append(m.actives, a)
	}
	progress("%d active connections; warming up", m.Active)
	if _, err := m.load(min(m.Length, 2*time.Second)); err != nil {
		return nil, err
	}
	for i := range m.Rounds {
		r := round{}
		kinds := []bool{false, true}
		if i%2 == 1 {
			slices.Reverse(kinds) // what drifts over a run must not always hit the same side
		}
		for _, idle := range kinds {
			l, err := m.once(idle)
			if err != nil {
				return nil, err
			}
			if idle {
				r.With = l
			} else {
				r.Without = l
			}
			progress("round %d of %d, %s: ack p50 %.1f p99 %.1f ms, read p50 %.1f p99 %.1f ms, %.0f MiB resident", i+1, m.Rounds, naming(idle, m.Idle),
				l.Ack.P50, l.Ack.P99, l.Read.P50, l.Read.P99, mib(l.Resident))
		}
		rep.Rounds = append(rep.Rounds, r)
	}
	rep.Peak = peakOf(m.proc.PID)
	rep.conclude()
	return rep, nil
}

func naming(idle bool, n int) string {
	if idle {
		return fmt.Sprintf("with %d idle ones", n)
	}
	return "without idle ones"
}

// once is one load, with or without the idle connections.
func (m *measurement) once(withIdle bool) (load, error) {
	if !withIdle {
		return m.load(m.Length)
	}
	before := residentOf(m.proc.PID)
	idle, err := dialIdle(m.proc.Bootstrap(), m.Idle)
	defer idle.close()
	grew := residentOf(m.proc.PID) - before
	if err != nil {
		return load{}, err
	}
	l, err := m.load(m.Length)
	if err != nil {
		return load{}, err
	}
	l.Grew = max(0, grew)
	return l, idle.stillThere()
}

// load lets every active connection beat for a time.
func (m *measurement) load(length time.Duration) (load, error) {
	beats := make([][]beat, len(m.actives))
	var running errgroup.Group
	began := time.Now()
	for i, a := range m.actives {
		// Spread over the pace, as clients that know nothing of each other are.
		first := began.Add(m.Pace * time.Duration(i) / time.Duration(len(m.actives)))
		running.Go(func() (err error) {
			beats[i], err = a.run(first, began.Add(length), m.Pace)
			return err
		})
	}
	if err := running.Wait(); err != nil {
		return load{}, err
	}
	var acks, reads []float64
	for _, b := range slices.Concat(beats...) {
		acks, reads = append(acks, ms(b.ack)), append(reads, ms(b.read))
	}
	return load{Beats: len(acks), Ack: distributionOf(acks), Read: distributionOf(reads), Resident: residentOf(m.proc.PID)}, nil
}

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

func (r *report) show(asJSON bool) error {
	if asJSON {
		return outcome.Write("-", r)
	}
	fmt.Print(r.table())
	return nil
}

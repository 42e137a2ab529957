// Package checker is a preset of the fault runner: clients of every kind write and read under faults, and the history of
// what each of them did and saw is held against what Kafka promises.
package checker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	dc "lockstep/testkit/datacenter"
	"lockstep/testkit/internal/chaos"
)

// Command is `testkit checker`.
type Command struct {
	chaos.Flags
	Minutes float64       `default:"1" help:"Duration in minutes."`
	Rate    int           `default:"30" help:"Records per second of each writer."`
	Every   time.Duration `default:"4s" help:"Average interval between faults."`
	Faults  string        `help:"Only faults whose name contains one of these comma-separated words."`
	Mirror  bool          `help:"Mirror both topics synchronously, kill the source at the end, and check the destination."`
	History string        `type:"path" help:"Write the history to this file. A failing history is always written."`
	Judge   string        `type:"path" help:"Check the history in this file instead of running a test."`
	JSON    string        `name:"json" type:"path" help:"Write the verdict to this file; - is standard output."`
}

// Run fails if a promise was broken.
func (c *Command) Run() error {
	if c.Judge != "" {
		h, err := Load(c.Judge)
		if err != nil {
			return err
		}
		return c.tell(h, Judge(h), nil)
	}
	if c.Rate < 1 || c.Minutes <= 0 || c.Every <= 0 {
		return fmt.Errorf("--rate %d, --minutes %v, --every %s: all must be above 0", c.Rate, c.Minutes, c.Every)
	}
	var h *History
	var verdict Verdict
	rec := newRecorder()
	err := c.Do("checker", c.topology(), func(j *dc.Job, s *chaos.Sites) {
		h = c.play(j, s, rec)
		j.Logf("judging %d sends, %d polls, %d transactions, %d operations of the register", len(h.Sends), len(h.Polls), len(h.Txns), len(h.Register))
		if verdict = Judge(h); len(verdict.Violations) > 0 {
			j.Errorf("%d promises are broken, see below", len(verdict.Violations))
		}
	})
	if h == nil {
		return errors.Join(err, c.keep(rec))
	}
	return c.tell(h, verdict, err)
}

func (c *Command) topology() chaos.Topology {
	top := chaos.Topology{Topics: []string{"orders", "payments"}, Partitions: registers, Args: chaos.NoRebalanceDelay, Checked: true}
	if c.Mirror {
		top.Destinations = 1
	}
	return top
}

type spot struct {
	topic string
	index int32
}

// run is one cluster with its clients.
type run struct {
	*Command
	t          dc.T
	sites      *chaos.Sites
	rec        *recorder
	topics     []string
	partitions []spot
	number     map[spot]int
	settled    chan struct{} // closed once the logs at the end are known
	died       chan struct{} // closed when the cluster is about to be killed for good
	patience   time.Duration // for whatever ends a run
	gaveUp     atomic.Int64  // records
	written    atomic.Int64  // about the length of a partition
}

// play runs clients and faults, and gives the history once everything is at rest.
func (c *Command) play(t dc.T, s *chaos.Sites, rec *recorder) *History {
	r := &run{Command: c, t: t, sites: s, rec: rec, topics: s.Topics, number: map[spot]int{}, settled: make(chan struct{}), died: make(chan struct{}), patience: 2 * time.Minute}
	plan := chaos.Plan{Faults: s.Schedule(c.Faults), Interval: c.Every, Recover: func(string) { s.AwaitHealthy(); r.progress() },
		Before: func(fault string) { rec.add(func(h *History) { h.Faults = append(h.Faults, Fault{rec.now(), fault}) }) }}
	if c.Nodes == 0 {
		plan.Longest = 2 * c.Every // a single process has no lease to outlast
	}
	rec.h.Seed, rec.began = c.Seed, time.Now()
	for _, topic := range r.topics {
		for index := range s.Partitions {
			r.number[spot{topic, index}] = len(r.partitions)
			r.partitions = append(r.partitions, spot{topic, index})
			rec.h.Partitions = append(rec.h.Partitions, fmt.Sprintf("%s/%d", topic, index))
		}
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	writing, endWriting := context.WithCancel(ctx)
	reading, endReading := context.WithCancel(ctx)
	grouped, endGroup := context.WithCancel(ctx)
	defer endWriting()
	defer endReading()
	defer endGroup()
	var writers, readers sync.WaitGroup
	for i, kind := range []WriterKind{Idempotent, Idempotent, Idempotent, Plain, Plain, Transactional, Transactional, Transactional} {
		r.rec.h.Writers = append(r.rec.h.Writers, kind)
		writers.Go(func() {
			if kind == Transactional {
				r.transact(writing, i)
			} else {
				r.write(writing, i, kind)
			}
		})
	}
	r.read(reading, grouped, &readers)
	s.AwaitHealthy()
	plan.While = chaos.For(c.Minutes)
	s.Run(plan)
	claims := s.Finish()
	rec.add(func(h *History) { h.Claims = claims })
	t.Logf("%v minutes have passed; everybody comes to rest", c.Minutes)
	if c.Mirror {
		close(r.died)
		s.Source.Kill()
	}
	endWriting()
	writers.Wait()
	endReading()
	r.end()
	endGroup()
	readers.Wait()
	return &r.rec.h
}

// read starts every consumer, and whoever asks for offsets.
func (r *run) read(reading, grouped context.Context, all *sync.WaitGroup) {
	names := []Reader{{Name: "a reader of everything", ToEnd: true}, {Name: "a reader of what is committed", Committed: true, ToEnd: true},
		{Name: "a reader that jumps"}, {Name: "member 1", Committed: true, Group: true}, {Name: "member 2", Committed: true, Group: true}, {Name: "member 3", Committed: true, Group: true}}
	r.rec.add(func(h *History) { h.Readers = names })
	for i, reader := range names {
		all.Go(func() {
			switch {
			case reader.Group:
				r.member(grouped, i)
			case reader.ToEnd:
				r.follow(reading, i, reader.Committed)
			default:
				r.jump(reading, i)
			}
		})
	}
	for i := range 3 {
		all.Go(func() { r.set(grouped, i) })
	}
	for i := range 2 {
		all.Go(func() { r.measure(grouped, i) })
	}
	all.Go(func() { r.look(grouped) })
}

// end waits until all is written and read. If the cluster is dead, its mirror is opened.
func (r *run) end() {
	site := r.sites.Source
	if r.Mirror {
		site = r.sites.Destination
		site.StopTogether(r.t, chaos.Mirror, r.topics...)
		r.rec.add(func(h *History) { h.Mirrored = true })
	}
	r.settle(site)
}

// rest is how long whoever ends may wait for the cluster.
func (r *run) rest() (context.Context, context.CancelFunc) {
	long := r.patience
	select {
	case <-r.died:
		long = time.Second
	default:
	}
	return context.WithTimeout(context.Background(), long)
}

// progress prints a line now and then.
func (r *run) progress() {
	r.rec.add(func(h *History) {
		sum := summary(h, Verdict{})
		r.written.Store(int64(sum.Acked / len(r.partitions)))
		r.t.Logf("%d faults, %d of %d records acknowledged, %d given up, %d transactions, %d records read, %d operations of the register",
			len(h.Faults), sum.Acked, sum.Sent, r.gaveUp.Load(), len(h.Txns), sum.Polled, sum.Register)
	})
}

// keep saves the history of a run that did not come to its end: it cannot be judged, but read.
func (c *Command) keep(rec *recorder) error {
	path, err := c.file()
	if err == nil {
		rec.add(func(h *History) { err = h.Save(path) })
	}
	fmt.Printf("what was seen until then is in %s\n", path)
	return err
}

// file is where a history is written: where it was asked for, or a new place if it must be kept.
func (c *Command) file() (string, error) {
	if c.History != "" {
		return c.History, nil
	}
	dir, err := os.MkdirTemp("", "lockstep-history-")
	return filepath.Join(dir, fmt.Sprintf("%d.json.gz", c.Seed)), err
}

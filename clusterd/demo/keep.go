package demo

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// keptRate is the most that --keep produces per second, so that the pair can run for days on a laptop.
const keptRate = 200

var keptTopics = []string{topic, "payments", "shipments"}

// keep runs a loaded pair until the user interrupts it.
func (c *Command) keep(w io.Writer, binary, parent string) error {
	if err := os.MkdirAll(parent, 0o750); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(parent, "pair-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	r := &run{Command: c, number: 1, out: w, binary: binary, dir: dir, began: time.Now()}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer r.close()
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	if err := r.startKept(ctx); err != nil {
		return err
	}
	// Each site has a client. Only the one at the writable site gets through, so the load follows a failover.
	for _, site := range []*site{r.source, r.destination} {
		clients.Go(func() {
			for ctx.Err() == nil {
				_ = r.loadWhileWritable(ctx, site) // errors are expected: the user breaks the sites on purpose
				_ = pause(ctx, 2*time.Second)
			}
		})
	}
	if _, err := io.WriteString(r.out, r.instructions()); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

func (r *run) startKept(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if err := r.startBoth(ctx); err != nil {
		return err
	}
	retention := map[string]*string{"retention.ms": new("600000"), "segment.ms": new("60000")}
	created, err := kadm.NewClient(r.sourceAdmin.Kafka).CreateTopics(ctx, r.Partitions, 3, retention, keptTopics...)
	if err = cmp.Or(err, created.Error()); err != nil {
		return fmt.Errorf("create topics on dc1: %w", err)
	}
	if err := r.startMirror(ctx, keptTopics...); err != nil {
		return err
	}
	return r.waitForSync(ctx)
}

// loadWhileWritable produces, and consumes as a group, until a write fails.
func (r *run) loadWhileWritable(ctx context.Context, site *site) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	options := []kgo.Opt{kgo.SeedBrokers(site.Bootstrap()...), kgo.WithContext(ctx)}
	producer, err := kgo.NewClient(append(options, kgo.DisableIdempotentWrite(), kgo.RecordRetries(1))...)
	if err != nil {
		return err
	}
	defer producer.Close()
	context.AfterFunc(ctx, producer.Close) // a write in flight to a frozen site ignores its context
	rate := min(cmp.Or(r.Rate, keptRate), keptRate)
	burst := max(1, rate/10)
	write := func() error {
		records := make([]*kgo.Record, burst)
		for i := range records {
			records[i] = &kgo.Record{Topic: keptTopics[i%len(keptTopics)], Key: fmt.Append(nil, rand.IntN(1000)), Value: bytes.Repeat([]byte("x"), r.Size)}
		}
		return producer.ProduceSync(ctx, records...).FirstErr()
	}
	// The group must not join at the read-only site, where members would keep its offsets from being mirrored.
	if err := write(); err != nil {
		return err
	}
	consumer, err := kgo.NewClient(append(options, kgo.ConsumerGroup(group), kgo.ConsumeTopics(keptTopics...),
		kgo.AutoCommitInterval(time.Second), kgo.SessionTimeout(10*time.Second))...)
	if err != nil {
		return err
	}
	defer consumer.Close()
	for err == nil {
		wait, done := context.WithTimeout(ctx, time.Second*time.Duration(burst)/time.Duration(rate))
		err = write()
		for wait.Err() == nil {
			consumer.PollFetches(wait)
		}
		done()
	}
	return err
}

func (r *run) instructions() string {
	var text strings.Builder
	for _, site := range []*site{r.source, r.destination} {
		fmt.Fprintf(&text, "\n%s  console http://%s/  Kafka %s  pid %s", site.Cluster, site.HTTP, site.Kafka[0].Address, site.pids())
	}
	fmt.Fprintf(&text, `

dc2 mirrors %s from dc1. A producer and group %s run at the writable site.
Open both consoles, and try these in another terminal:

  clusterctl status --http %s
  kill -STOP %[4]s   # the destination hangs; undo with kill -CONT %[4]s
  kill -STOP %[5]s   # the source hangs; undo with kill -CONT %[5]s

Press Ctrl-C to stop both sites and delete their data in %[6]s.
`, strings.Join(keptTopics, ", "), group, r.source.HTTP, r.destination.pids(), r.source.pids(), r.dir)
	return text.String()
}

package bench

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	dc "lockstep/testkit/datacenter"
)

const (
	recordBytes = 1024
	// maxFloodRecords bounds the disk space of a throughput sample.
	maxFloodRecords = 256 << 10
)

var payload = make([]byte, recordBytes)

// sender produces one record and calls done when it is acknowledged or has failed. It may block.
type sender func(done func(error))

func (r run) client(site *dc.Datacenter, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(site.Bootstrap()...), kgo.Dialer(site.Dial))...)
	r.check("create a client", err)
	r.job.Cleanup(client.Close)
	return client
}

// producer writes to a topic's partitions in turn, idempotently and with acks=all. It has already written to each of them.
func (r run) producer(site *dc.Datacenter, topic string, partitions int, options ...kgo.Opt) sender {
	client := r.client(site, append(options, kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		kgo.MetadataMinAge(100*time.Millisecond))...)
	send := func(done func(error)) {
		client.Produce(r.job.Context(), &kgo.Record{Value: payload}, func(_ *kgo.Record, err error) { done(err) })
	}
	_, err := atRate(send, 1000, func(sent int) bool { return sent < partitions })
	r.check("warm up "+topic, err)
	return send
}

// inFlight tracks unacknowledged records and the first failure.
type inFlight struct {
	sync.WaitGroup
	once sync.Once
	err  error
}

func (f *inFlight) finish(err error) {
	if err != nil {
		f.once.Do(func() { f.err = err })
	}
	f.Done()
}

// drain has its own deadline because an idempotent producer retries a sent batch forever.
func (f *inFlight) drain() error {
	drained := make(chan struct{})
	go func() { f.Wait(); close(drained) }()
	select {
	case <-drained:
		return f.err
	case <-time.After(dc.Patience):
		return context.DeadlineExceeded
	}
}

// atRate sends on a fixed schedule while more returns true. Latencies are in ms from the scheduled time,
// so a stall also counts against the records that queue behind it.
func atRate(send sender, perSecond int, more func(sent int) bool) (samples, error) {
	var (
		mu        sync.Mutex
		latencies samples
		pending   inFlight
	)
	start := time.Now()
	for i := 0; more(i); i++ {
		scheduled := start.Add(time.Duration(i) * time.Second / time.Duration(perSecond))
		time.Sleep(time.Until(scheduled))
		pending.Add(1)
		send(func(err error) {
			mu.Lock()
			latencies = append(latencies, milliseconds(time.Since(scheduled)))
			mu.Unlock()
			pending.finish(err)
		})
	}
	if err := pending.drain(); err != nil {
		return nil, err
	}
	return latencies, nil
}

func (r run) latencies(send sender, perSecond int) samples {
	latencies, err := atRate(send, perSecond, func(sent int) bool { return float64(sent) < r.Sample.Seconds()*float64(perSecond) })
	r.check("produce", err)
	return latencies
}

// flood produces at full speed until the time or the records run out, and returns how many were acknowledged.
func (r run) flood(length time.Duration, records int, senders ...sender) (sent int) {
	var pending inFlight
	for start := time.Now(); sent < records && time.Since(start) < length; sent++ {
		pending.Add(1)
		senders[sent%len(senders)](pending.finish)
	}
	r.check("produce", pending.drain())
	return sent
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

func megabytesPerSecond(records int, start time.Time) float64 {
	return float64(records) * recordBytes / 1e6 / time.Since(start).Seconds()
}

type samples []float64

// quantile uses the nearest-rank method.
func (s samples) quantile(q float64) float64 {
	return slices.Sorted(slices.Values(s))[max(0, int(math.Ceil(q*float64(len(s))))-1)]
}

func (s samples) median() float64 {
	sorted := slices.Sorted(slices.Values(s))
	return (sorted[(len(s)-1)/2] + sorted[len(s)/2]) / 2
}

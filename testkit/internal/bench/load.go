package bench

import (
	"context"
	"crypto/rand"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	dc "lockstep/testkit/datacenter"
)

const (
	recordBytes = 1024
	// maxFloodRecords bounds the disk space of a throughput sample.
	maxFloodRecords = 256 << 10
)

// payload is random, because a virtual disk may skip blocks of zeros.
var payload = func() []byte {
	b := make([]byte, recordBytes)
	_, _ = rand.Read(b) // never fails
	return b
}()

// sender produces one record and calls done when it is acknowledged or has failed. It may block.
type sender func(done func(error))

func (r run) client(site cluster, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(slices.Concat(options, r.login, []kgo.Opt{kgo.SeedBrokers(site.Bootstrap()...), kgo.Dialer(site.Dial),
		kgo.MetadataMinAge(50 * time.Millisecond), kgo.DisableClientMetrics()})...)
	r.check("create a client", err)
	r.job.Cleanup(client.Close)
	return client
}

// producer writes to a topic's partitions in turn, idempotently and with acks=all. It has already written to each of them.
func (r run) producer(site cluster, topic string, partitions int, options ...kgo.Opt) sender {
	return r.sender(r.producerClient(site, topic, options...), partitions)
}

func (r run) producerClient(site cluster, topic string, options ...kgo.Opt) *kgo.Client {
	return r.client(site, append([]kgo.Opt{kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0), kgo.UnknownTopicRetries(-1),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.RoundRobinPartitioner())}, options...)...)
}

func (r run) sender(client *kgo.Client, partitions int) sender {
	// Produce blocks while the client's buffer is full, so a dead cluster would otherwise hang the whole run.
	ctx, cancel := context.WithCancel(r.job.Context())
	var entered, returned atomic.Int64
	go func() {
		defer cancel()
		for calls := int64(0); returned.Load() >= calls && ctx.Err() == nil; time.Sleep(dc.Patience / 4) {
			calls = entered.Load()
		}
	}()
	send := func(done func(error)) {
		entered.Add(1)
		defer returned.Add(1)
		client.Produce(ctx, &kgo.Record{Value: payload}, func(_ *kgo.Record, err error) { done(err) })
	}
	_, err := atRate(send, 1000, func(sent int) bool { return sent < partitions })
	r.check("produce a first record", err)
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

// during ends an atRate schedule after length.
func during(length time.Duration, perSecond int) func(sent int) bool {
	return func(sent int) bool { return float64(sent) < length.Seconds()*float64(perSecond) }
}

func (r run) latencies(send sender, perSecond int) samples {
	return r.latenciesFor(r.Sample, send, perSecond)
}

func (r run) latenciesFor(length time.Duration, send sender, perSecond int) samples {
	latencies, err := atRate(send, perSecond, during(length, perSecond))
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

// floodRate is flood in MB/s.
func (r run) floodRate(length time.Duration, senders ...sender) float64 {
	start := time.Now()
	return megabytesPerSecond(r.flood(length, maxFloodRecords, senders...), start)
}

func megabytes(records int) float64 { return float64(records) * recordBytes / 1e6 }

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

func megabytesPerSecond(records int, start time.Time) float64 {
	return megabytes(records) / time.Since(start).Seconds()
}

// ackSamples has the quantiles of each sample of ack latencies.
type ackSamples struct{ p50, p99 samples }

func (a *ackSamples) add(latencies samples) {
	a.p50, a.p99 = append(a.p50, latencies.median()), append(a.p99, latencies.quantile(0.99))
}

func (a *ackSamples) rows(group, prefix string, rtt time.Duration) (p50, p99 row) {
	return newRow(group, prefix+"client p50", "ms", a.p50).over("RTT", milliseconds(rtt)),
		newRow(group, prefix+"client p99", "ms", a.p99).over("RTT", milliseconds(rtt))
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

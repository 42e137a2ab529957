package demo

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/clusterd/acked"
	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
	"lockstep/protocol/standing"
)

const (
	topic  = "orders"
	output = "invoices"
	mirror = "dr"
	group  = "billing"
)

// run is one pair of datacenters from birth to verdict.
type run struct {
	*Command
	plan
	out         io.Writer
	binary, dir string
	began       time.Time

	source, destination *site
	etcd                *etcd // nil for single-process sites
	witness             *etcd // nil without --witness
	sourceAdmin         *admin.Client
	destinationAdmin    *admin.Client
	producer            *acked.Producer
	route               acked.Route
	app                 *acked.Copier
}

type result struct {
	acked.Verdict
	run        int
	died       string
	p50, p99   time.Duration
	firstWrite time.Duration
}

func (r *run) say(format string, args ...any) {
	fmt.Fprintf(r.out, "[%2d] %6.2fs  %s\n", r.number, time.Since(r.began).Seconds(), fmt.Sprintf(format, args...))
}

func (r *run) do(ctx context.Context) (res result, err error) {
	defer r.close()
	if err := r.startBoth(ctx); err != nil {
		return res, err
	}
	if err := r.mirrorTopic(ctx); err != nil {
		return res, err
	}
	load, stopLoad := context.WithCancel(ctx)
	defer stopLoad()
	ended := make(chan struct{})
	go func() { r.producer.Run(load); close(ended) }()
	if err := r.waitForSync(ctx); err != nil {
		return res, err
	}
	if err := r.startApp(ctx, r.source); err != nil {
		return res, err
	}
	if r.Nodes > 1 {
		if err := r.loseNode(ctx); err != nil {
			return res, err
		}
	}
	if err := pause(ctx, r.load); err != nil {
		return res, err
	}
	res.run, res.died = r.number, "source"
	if r.destinationDies {
		res.died = "destination"
	}
	switch {
	case r.Witness:
		res.firstWrite, err = r.loseSiteUnattended(ctx)
	case r.destinationDies:
		res.firstWrite, err = r.loseDestination(ctx)
	default:
		res.firstWrite, err = r.loseSource(ctx)
		if err == nil {
			err = r.startApp(ctx, r.destination)
		}
		if err == nil {
			err = r.failBack(ctx)
		}
	}
	if err != nil {
		return res, err
	}
	if err := pause(ctx, time.Second); err != nil {
		return res, err
	}
	stopLoad()
	<-ended
	if err := r.producer.Drain(ctx); err != nil {
		return res, err
	}
	res.p50, res.p99 = r.producer.Latency(0.50), r.producer.Latency(0.99)
	r.say("reading everything back from %s", r.source.Cluster)
	if res.Verdict, err = r.producer.Compare(ctx, r.source.Bootstrap()); err != nil {
		return res, err
	}
	r.say("%d orders acknowledged: %d lost, %d duplicated", res.Acked, res.Lost, res.Duplicated)
	billed, err := r.app.Finish(ctx, r.source.Bootstrap())
	if err != nil {
		return res, err
	}
	r.say("%d invoices committed: %d missing, %d repeated", billed.Found, billed.Lost, billed.Duplicated)
	if billed.Lost > 0 || billed.Duplicated > 0 {
		return res, fmt.Errorf("%s missed %d acknowledged orders (for example %v) and repeated %d", group, billed.Lost, billed.LostSample, billed.Duplicated)
	}
	return res, nil
}

func (r *run) startBoth(ctx context.Context) (err error) {
	brokers := "three brokers"
	if r.Nodes > 1 {
		if r.etcd, err = r.startEtcd(ctx, "etcd"); err != nil {
			return err
		}
		r.say("etcd at %s", r.etcd.url)
		brokers = fmt.Sprint(r.Nodes, " nodes")
	}
	if r.Witness {
		if r.witness, err = r.startEtcd(ctx, "witness"); err != nil {
			return err
		}
		r.say("witness at %s", r.witness.url)
	}
	if r.source, err = r.startSite(ctx, "dc1"); err != nil {
		return err
	}
	if r.destination, err = r.startSite(ctx, "dc2"); err != nil {
		return err
	}
	r.say("dc1 (source) at %s, dc2 (destination) at %s; %s each, fsync before every ack", r.source.Kafka[0].Address, r.destination.Kafka[0].Address, brokers)
	if r.sourceAdmin, err = admin.New(r.source.Bootstrap()); err != nil {
		return err
	}
	r.destinationAdmin, err = admin.New(r.destination.Bootstrap())
	return err
}

// mirrorTopic creates the topic and the mirror, with a first load that the mirror has to catch up with.
func (r *run) mirrorTopic(ctx context.Context) (err error) {
	created, err := kadm.NewClient(r.sourceAdmin.Kafka).CreateTopics(ctx, r.Partitions, 3, nil, topic, output)
	if err == nil {
		err = created.Error()
	}
	if err != nil {
		return fmt.Errorf("create topics %s and %s on dc1: %w", topic, output, err)
	}
	// Two seconds is the broker's time-out for acks=all: a dead destination shows soon.
	seeds, options := r.source.Bootstrap(), []kgo.Opt{kgo.ProduceRequestTimeout(2 * time.Second)}
	if r.Witness {
		seeds, options = r.serviceSeeds(), append(options, followQuickly...)
	} else {
		r.route.SwitchTo(seeds)
		options = append(options, kgo.Dialer(r.route.Dial))
	}
	r.producer, err = acked.NewProducer(seeds, topic, uint64(r.number), r.Size, options...)
	if err != nil {
		return err
	}
	r.producer.Rate = r.Rate
	r.app = r.producer.NewCopier(group, output)
	if err := r.startMirror(ctx, topic, output); err != nil {
		return err
	}
	r.say("topics %s and %s with %d partitions each; mirror %s started with --sync; a producer runs at dc1", topic, output, r.Partitions, mirror)
	return nil
}

func (r *run) startMirror(ctx context.Context, topics ...string) error {
	if r.Witness {
		return r.pair(ctx, topics)
	}
	if _, err := r.destinationAdmin.CreateMirror(ctx, mirror, map[string]string{"bootstrap.servers": strings.Join(r.source.Bootstrap(), ",")}); err != nil {
		return fmt.Errorf("create mirror %s on dc2: %w", mirror, err)
	}
	results, err := r.destinationAdmin.StartTopics(ctx, mirror, topics, nil, admin.Sync)
	if err != nil {
		return fmt.Errorf("start topic %s in mirror %s: %w", strings.Join(topics, ", "), mirror, err)
	}
	for _, t := range results {
		if t.Err != nil {
			return fmt.Errorf("start topic %s in mirror %s: %w", t.Topic, mirror, t.Err)
		}
	}
	return nil
}

// until polls the destination until every topic has reached a state, and prints each new state of the orders.
func (r *run) until(ctx context.Context, reached func(messages.DescribeClusterMirrorsResponseTopic) bool) error {
	last, shown := "", false
	for {
		mirrors, err := r.destinationAdmin.Describe(ctx, mirror)
		if err != nil {
			return fmt.Errorf("describe mirror %s: %w", mirror, err)
		}
		all := true
		for _, m := range mirrors {
			for _, t := range m.Topics {
				// A SYNC state names a time, which changes while another topic is awaited.
				if t.TopicName == topic && t.State != last && !shown {
					last, shown = t.State, reached(t)
					r.say("dc2 says: %s", last)
				}
				all = all && reached(t)
			}
		}
		if all && last != "" {
			return nil
		}
		if err := pause(ctx, 20*time.Millisecond); err != nil {
			return fmt.Errorf("dc2 stays at %q: %w", last, err)
		}
	}
}

func (r *run) waitForSync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 40*time.Second)
	defer cancel()
	return r.until(ctx, func(t messages.DescribeClusterMirrorsResponseTopic) bool {
		return standing.Of(standing.Described(&t)).Confirmed()
	})
}

// loseSource kills the source, fails over, and moves the same client.
func (r *run) loseSource(ctx context.Context) (time.Duration, error) {
	killed := time.Now()
	r.source.Kill()
	r.say("kill -9 dc1 after %d acknowledgements", r.producer.Acked())
	results, err := r.destinationAdmin.FailTopics(ctx, mirror, []string{topic, output})
	if err != nil {
		return 0, fmt.Errorf("fail over mirror %s: %w", mirror, err)
	}
	for _, t := range results {
		if t.Err != nil {
			return 0, fmt.Errorf("fail over topic %s: %w", t.Topic, t.Err)
		}
	}
	next := r.producer.NextNew()
	r.moveProducer(r.destination)
	if err := r.until(ctx, isStopped); err != nil {
		return 0, err
	}
	select {
	case <-next:
		took := time.Since(killed)
		r.say("the same producer continues at dc2: first new write %s after the kill", ms(took))
		return took, nil
	case <-ctx.Done():
		n, failure := r.producer.Failed()
		return 0, fmt.Errorf("no new write was accepted by dc2 (%d given up: %v): %w", n, failure, ctx.Err())
	}
}

func isStopped(t messages.DescribeClusterMirrorsResponseTopic) bool {
	for _, p := range t.Partitions {
		if p.StateValue != "STOPPED" {
			return false
		}
	}
	return len(t.Partitions) > 0
}

func (r *run) close() {
	if r.producer != nil {
		r.app.Kill()
		r.producer.Client.Close()
	}
	for _, a := range []*admin.Client{r.sourceAdmin, r.destinationAdmin} {
		if a != nil {
			a.Close()
		}
	}
	for _, p := range []*site{r.source, r.destination} {
		if p != nil {
			p.Kill()
		}
	}
	for _, e := range []*etcd{r.etcd, r.witness} {
		if e != nil {
			e.stop()
		}
	}
}

func pause(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

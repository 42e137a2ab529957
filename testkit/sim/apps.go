package sim

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/protocol/batch"
)

const produceTimeout = 700 * ms

// round is what an application does over and over.
type round func(context.Context) error

// applications run throughout an operator run.
var applications = map[string]func(*app) round{
	"producer":   func(a *app) round { return a.produce },
	"stray":      func(a *app) round { return a.stray },
	"idempotent": func(a *app) round { return (&pipeliner{app: a}).round },
	"reader":     func(a *app) round { return (&reader{app: a, positions: map[core.PartitionID]int64{}}).round },
	"group":      func(a *app) round { return newMember(a).round },
	copierID:     func(a *app) round { return newTransactor(a, copierID).copy },
	sinkID:       func(a *app) round { return newTransactor(a, sinkID).sink },
	quitterID:    func(a *app) round { return newTransactor(a, quitterID).quit },
	updaterID:    func(a *app) round { return newTransactor(a, updaterID).update },
}

var errNoSite = errors.New("no site takes the writes")

// app is an application. It uses the service listeners if the pair has them, and otherwise goes where it is pointed.
type app struct {
	*host
	run     *operatorRun
	model   *model
	clients []*client // by site
	at      *client   // the service listener that worked last
}

func (o *operatorRun) newApp(name string) *app {
	a := &app{host: o.world.newHost(name), run: o, model: o.model}
	for _, s := range o.world.sites {
		if a.clients = append(a.clients, newClient(a.host, s)); s.paired() {
			a.clients[s.index].ports = servicePorts
		}
	}
	return a
}

func (o *operatorRun) startApp(name string) {
	a := o.newApp(name)
	next := applications[name](a)
	o.running++
	a.Go(func() {
		for ; !o.quiet; a.sleep(within(a.random, 0, 2*o.Load)) {
			if o.paused {
				continue
			}
			ctx, cancel := a.env.WithTimeout(context.Background(), commandTimeout)
			if next(ctx) != nil {
				a.at = nil
			}
			cancel()
		}
		o.running--
	})
}

// dawdle waits, but not beyond the end of the applications.
func (a *app) dawdle(d int64) {
	for end := a.world.now + d; a.world.now < end && !a.run.quiet; {
		a.sleep(min(500*ms, end-a.world.now))
	}
}

// connect returns the client for a topic, or nil.
func (a *app) connect(name string) *client {
	if a.world.witness == nil {
		return a.pointedAt(name, roleWriter)
	}
	for _, i := range a.random.Perm(2) {
		if (a.at == nil || !a.at.target.serviceOpen()) && a.clients[i].target.serviceOpen() {
			a.at = a.clients[i]
		}
	}
	if a.at == nil || a.model.topicAt(a.at.target, name) == nil {
		return nil
	}
	return a.at
}

func (a *app) pointedAt(name string, wanted role) *client {
	for _, c := range a.clients {
		if a.model.roleOf(c.target, name) == wanted {
			return c
		}
	}
	return nil
}

func (a *app) anyTopic() string {
	return pick(a.random, topicNames[:max(a.run.Topics, 1+a.random.IntN(len(topicNames)))])
}

func (a *app) produce(ctx context.Context) error {
	name := a.anyTopic()
	if c := a.connect(name); c != nil {
		return a.run.writeOne(ctx, c, name)
	}
	return errNoSite
}

// stray is a producer that nobody has redirected, and that uses the listener that is always open. The runbook stops it before a failback.
func (a *app) stray(ctx context.Context) error {
	name := a.anyTopic()
	if c := a.pointedAt(name, roleFormer); c != nil && !a.run.recovering {
		c.ports = 0
		return a.run.writeOne(ctx, c, name)
	}
	return nil
}

// compose makes a new record for a partition.
func (o *operatorRun) compose(c *client, t *modelTopic, index int32, header batch.Batch) (*record, batch.Batch) {
	// The keys in use change over time, so that some stay deleted.
	r := o.model.newRecord(t, index, itoa(int64(len(t.records)/4)+c.random.Int64N(3)), c.target)
	sent := batch.Record{Timestamp: r.timestamp, Value: r.value()}
	if t.copies[c.target.index].compacts() && chance(c.random, 0.4) {
		r.key, r.tombstone = pick(c.random, t.records).key, true
		sent.Value, sent.Headers = nil, []batch.Header{{Key: "number", Value: r.value()}}
	}
	sent.Key = []byte(r.key)
	return r, batch.Build(header, []batch.Record{sent})
}

// writeOne sends a new record once, mostly with acks=all. An election may lose one with acks=1, so only a site with one
// broker and a witness promises to keep it. One with acks=0 counts once a consumer has seen it.
func (o *operatorRun) writeOne(ctx context.Context, c *client, name string) error {
	t := o.model.topicAt(c.target, name)
	if t == nil {
		return errNoTopic
	}
	id := pick(c.random, partitionsOf(*c.target.proc.newest.Topics[t.id]))
	leader := brokerClient{c, c.target.proc.newest.Leader(id)}
	if leader.id < 1 {
		return kerr.LeaderNotAvailable
	}
	r, b := o.compose(c, t, id.Index, noProducer)
	acks := int16(-1)
	switch background := c.host != o.host; {
	case background && c.target.paired() && len(o.world.sites) == 2 && len(c.target.volumes) == 1 && chance(c.random, 0.3) && c.target.knowsWitness():
		acks, r.weak, r.acks1 = 1, true, true
	case background && o.NoAcks && chance(c.random, 0.2):
		_, err := c.pipeline(ctx, leader.id, requestTimeout, produceRequest(id, 0, produceTimeout, b))
		return err
	}
	got, err := produceRequest(id, acks, produceTimeout, b).RequestWith(ctx, leader)
	if err != nil {
		return err
	}
	p := got.Topics[0].Partitions[0]
	if p.ErrorCode == 0 {
		o.model.acknowledged(r, p.BaseOffset)
	}
	return refusal(p.ErrorCode, p.ErrorMessage)
}

// pipeliner is an idempotent producer of one partition. It keeps several batches in flight, and repeats them at
// whichever site it reaches until they are acknowledged.
type pipeliner struct {
	*app
	topic   *modelTopic
	header  batch.Batch
	id      core.PartitionID
	began   int64
	last    *record // the newest that was acknowledged
	pending []*record
	batches []batch.Batch
	epoch   core.LeaderEpoch // of the leader that it last wrote to
}

func (p *pipeliner) round(ctx context.Context) error {
	c := p.connect(topicNames[0])
	if c == nil {
		return errNoSite
	}
	if t := p.model.topicAt(c.target, topicNames[0]); t != p.topic {
		got, err := (&kmsg.InitProducerIDRequest{ProducerID: -1, ProducerEpoch: -1}).RequestWith(ctx, c)
		if err != nil || got.ErrorCode != 0 || p.model.topicAt(c.target, t.name) != t {
			return errors.Join(err, errNoSite)
		}
		*p = pipeliner{app: p.app, topic: t, began: p.world.now, id: pick(p.random, partitionsOf(*c.target.proc.newest.Topics[t.id])),
			header: batch.Batch{ProducerID: got.ProducerID, ProducerEpoch: got.ProducerEpoch, LeaderEpoch: -1}}
	}
	// A Kafka client does not go back to a leader that it knows to be replaced, which would miss its newest sequence numbers.
	if led, exists := c.target.proc.newest.Partition(p.id); exists {
		if led.LeaderEpoch < p.epoch && p.model.roleOf(c.target, topicNames[0]) == roleFormer {
			return errNoSite
		}
		p.epoch = led.LeaderEpoch
	}
	for n := 1 + p.random.IntN(3); len(p.pending) < n; p.header.BaseSequence++ {
		r, b := p.run.compose(c, p.topic, p.id.Index, p.header)
		p.pending, p.batches = append(p.pending, r), append(p.batches, b)
	}
	var requests []kmsg.Request
	for i, r := range p.pending {
		r.site, r.sentAt = c.target, p.world.now
		requests = append(requests, produceRequest(p.id, -1, produceTimeout, p.batches[i]))
	}
	responses, err := c.pipeline(ctx, max(c.target.proc.newest.Leader(p.id), 1), requestTimeout, requests...)
	if chance(p.random, 0.3) {
		return nil // as if the connection had failed before the responses
	}
	for _, response := range responses {
		if err := p.answered(response.(*kmsg.ProduceResponse).Topics[0].Partitions[0]); err != nil {
			return err
		}
	}
	return err
}

func (p *pipeliner) answered(got kmsg.ProduceResponseTopicPartition) error {
	r, t, err := p.pending[0], p.topic, kerr.ErrorForCode(got.ErrorCode)
	moved := err == nil && (r.offset >= 0 && r.offset != got.BaseOffset || p.last != nil && got.BaseOffset <= p.last.offset)
	broken := slices.Contains([]error{kerr.OutOfOrderSequenceNumber, kerr.UnknownProducerID, kerr.InvalidProducerEpoch}, err)
	if moved || broken {
		// Kafka too forgets a producer whose records have all been removed.
		if forgotten := p.last == nil && broken || p.last != nil && (p.last.expired || p.last.stale()); !forgotten && !r.expired && !p.model.mayRepeat(t, p.began) {
			p.world.fail(ruleRecords+" retry of an idempotent producer", "%s responds to a retry with offset %d and error %v, after %v", r.site.id, got.BaseOffset, err, p.last)
		}
		p.topic = nil
		return errors.New("the producer starts again")
	}
	if err == nil {
		p.world.cover(coverIdempotent)
		p.model.acknowledged(r, got.BaseOffset)
		p.last, p.pending, p.batches = r, p.pending[1:], p.batches[1:]
	}
	return err
}

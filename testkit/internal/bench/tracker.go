package bench

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	dc "lockstep/testkit/datacenter"
)

// tracker follows each record, by its key, from a producer at the source to a consumer at the destination.
type tracker struct {
	mirroredTopic
	producer, consumer *kgo.Client

	mu           sync.Mutex
	underWay     map[string]*trackedRecord
	acknowledged int
}

type trackedRecord struct {
	acknowledged bool
	arrived      func(error)
}

// track returns once a first record has reached the destination.
func (r run) track(m mirroredTopic) *tracker {
	t := &tracker{mirroredTopic: m, producer: r.producerClient(m.source, m.topic), underWay: map[string]*trackedRecord{}}
	lister := r.client(m.destination)
	defer lister.Close()
	var end kadm.ListedOffset
	dc.Eventually(r.job, "the destination has "+m.topic, func() (seen string, found bool) {
		offsets, err := kadm.NewClient(lister).ListEndOffsets(r.job.Context(), m.topic)
		end, found = offsets.Lookup(m.topic, 0)
		return fmt.Sprint(err, end.Err), found && end.Err == nil
	})
	t.consumer = r.client(m.destination, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{m.topic: {0: kgo.NewOffset().At(end.Offset)}}))
	go func() {
		for r.job.Context().Err() == nil {
			fetches := t.consumer.PollFetches(r.job.Context())
			if fetches.IsClientClosed() {
				return
			}
			fetches.EachRecord(func(record *kgo.Record) { t.finish(string(record.Key), nil) })
		}
	}()
	r.flood(dc.Patience, 1, t.send)
	return t
}

// send is a sender whose records are done when the destination's consumer has them.
func (t *tracker) send(arrived func(error)) { t.sendWith(t.producer, arrived) }

func (t *tracker) sendWith(producer *kgo.Client, arrived func(error)) {
	key, record := rand.Text(), &trackedRecord{arrived: arrived}
	t.mu.Lock()
	t.underWay[key] = record
	t.mu.Unlock()
	producer.Produce(context.Background(), &kgo.Record{Key: []byte(key), Value: payload}, func(_ *kgo.Record, err error) {
		if err != nil {
			t.finish(key, err)
			return
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		record.acknowledged = true
		t.acknowledged++
	})
}

func (t *tracker) finish(key string, err error) {
	t.mu.Lock()
	record := t.underWay[key]
	delete(t.underWay, key)
	t.mu.Unlock()
	if record != nil {
		record.arrived(err)
	}
}

// missing counts the acknowledged records that the destination lacks. A marker written there shows that the consumer has read everything.
func (r run) missing(t *tracker) (n int) {
	marker := r.producerClient(t.destination, t.topic)
	defer marker.Close()
	r.flood(dc.Patience, 1, func(done func(error)) { t.sendWith(marker, done) })
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.acknowledged <= 2 { // the first record and the marker
		r.job.Fatal("the source acknowledged nothing before the kill: raise --sample")
	}
	for _, record := range t.underWay {
		if record.acknowledged {
			n++
		}
	}
	return n
}

func (t *tracker) close() {
	t.producer.Close()
	t.consumer.Close()
}

package bench

import (
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// warmStretched removes the delay for the warm-up, because 20 requests a second would never get the code compiled.
func (r run) warmStretched(name string) {
	s := r.peers.stretched()
	r.peers.replicated.setRTT(0)
	defer r.peers.replicated.setRTT(r.RTT)
	r.warm(name, s.pids, r.WarmUp/2, func() float64 {
		var step localSamples
		r.fillAndRead(s, smallBatches, r.Sample, 0, &step)
		return step.produce[0]
	})
	r.settle(s)
}

// stretchedProducers write to a new topic of stretched Kafka. Without peers there are none.
func (r run) stretchedProducers(n, partitions int, options ...kgo.Opt) (senders []sender) {
	if r.peers == nil {
		return nil
	}
	kafka := r.peers.stretched()
	kafka.partitions = partitions
	r.peers.replicated.setRTT(0) // each producer's first record would wait for the delay
	defer r.peers.replicated.setRTT(r.RTT)
	topic := r.createTopic(kafka)
	for range n {
		senders = append(senders, r.producer(kafka, topic, partitions, options...))
	}
	return senders
}

// stretchedLoad spreads records over its producers in turn.
type stretchedLoad []sender

func (l stretchedLoad) sender() sender {
	sent := 0
	return func(done func(error)) { sent++; l[sent%len(l)](done) }
}

// stretchedLoads returns the single producer that clusterd gets, and last Kafka's best case. Kafka handles one request of a
// connection at a time, so the best case has enough producers that none sends before its last ack.
func (r run) stretchedLoads(rate, partitions int) []stretchedLoad {
	const roundTripsPerAck, maxProducers = 3, 1000
	producers := r.stretchedProducers(min(int(math.Ceil(float64(rate*roundTripsPerAck)*milliseconds(r.RTT)/1000)), maxProducers), partitions)
	switch len(producers) {
	case 0:
		return nil
	case 1:
		return []stretchedLoad{producers}
	}
	return []stretchedLoad{producers[:1], producers}
}

// sampleStretched adds a sample of each load to its element of acks.
func (r run) sampleStretched(loads []stretchedLoad, length time.Duration, rate int, acks []ackSamples) {
	for i, load := range loads {
		acks[i].add(r.latenciesFor(length, load.sender(), rate))
	}
}

func (r run) addStretched(group, prefix string, loads []stretchedLoad, acks []ackSamples) {
	for i, load := range loads {
		peer := "Kafka, 1 producer"
		if len(load) > 1 {
			peer = fmt.Sprintf("Kafka, %d producers", len(load))
		}
		p50, p99 := acks[i].rows(group, prefix, r.RTT)
		r.add(p50.of(peer))
		r.add(p99.of(peer))
	}
}

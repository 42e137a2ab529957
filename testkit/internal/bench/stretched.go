package bench

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kgo"
)

// warmStretched removes the delay for the warm-up, because 20 requests a second would never get the code compiled.
func (r run) warmStretched() {
	s, proxy := r.peers.stretched(), r.peers.replicated.proxy
	setRTT(proxy, 0)
	defer setRTT(proxy, r.RTT)
	r.warm(s.name, s.pids, r.WarmUp/2, func() float64 {
		var step localSamples
		r.fillAndRead(s, smallBatches, r.Sample, 0, &step)
		return step.produce[0]
	})
	r.settle(s)
}

// stretchedProducers write to one new partition of stretched Kafka. Without peers there are none.
func (r run) stretchedProducers(n int, options ...kgo.Opt) (senders []sender) {
	if r.peers == nil {
		return nil
	}
	kafka, proxy := r.peers.stretched(), r.peers.replicated.proxy
	setRTT(proxy, 0) // each producer's first record would wait for the delay
	defer setRTT(proxy, r.RTT)
	topic := r.createTopic(kafka)
	for range n {
		senders = append(senders, r.producer(kafka, topic, 1, options...))
	}
	return senders
}

// stretchedLoad spreads records over its producers in turn, and collects their ack latencies.
type stretchedLoad struct {
	producers []sender
	p50, p99  samples
}

// stretchedLoads returns the single producer that clusterd gets, and Kafka's best case. Kafka handles one request of a
// connection at a time, so the best case has enough producers that none sends before its last ack.
func (r run) stretchedLoads(rate int) []*stretchedLoad {
	const roundTripsPerAck, maxProducers = 3, 1000
	producers := r.stretchedProducers(min(int(math.Ceil(float64(rate*roundTripsPerAck)*milliseconds(r.RTT)/1000)), maxProducers))
	switch len(producers) {
	case 0:
		return nil
	case 1:
		return []*stretchedLoad{{producers: producers}}
	}
	return []*stretchedLoad{{producers: producers[:1]}, {producers: producers}}
}

func (r run) sampleStretched(loads []*stretchedLoad, rate int) {
	for _, load := range loads {
		sent := 0
		send := func(done func(error)) { sent++; load.producers[sent%len(load.producers)](done) }
		latencies, err := atRate(send, rate, during(r.Sample/2, rate))
		r.check("produce to stretched Kafka", err)
		load.p50, load.p99 = append(load.p50, latencies.median()), append(load.p99, latencies.quantile(0.99))
	}
}

func (r run) addStretched(loads []*stretchedLoad, prefix string) {
	for _, load := range loads {
		peer := "Kafka, 1 producer"
		if n := len(load.producers); n > 1 {
			peer = fmt.Sprintf("Kafka, %d producers", n)
		}
		r.add(newRow("wan", prefix+"client p50", "ms", load.p50).of(peer).over("RTT", milliseconds(r.RTT)))
		r.add(newRow("wan", prefix+"client p99", "ms", load.p99).of(peer).over("RTT", milliseconds(r.RTT)))
	}
}

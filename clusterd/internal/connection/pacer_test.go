package connection

import (
	"testing"
	"time"
)

// pacedProducer runs a producer against a pacer for a simulated minute. Each ack is ready 56 ms after its request. The
// producer sends one request per millisecond while its window allows, and waits for all acks after each burst.
func pacedProducer(window, burst int) (meanDelay, lastLongestGap time.Duration) {
	const latency = 56 * time.Millisecond
	var (
		p               pacer
		inFlight        []time.Time
		lastSend, until time.Time
		held            bool
		sent            int
		delays          time.Duration
	)
	for ms := range int64(60_000) {
		now := time.UnixMilli(ms)
		if len(inFlight) < window && (sent%burst != 0 || len(inFlight) == 0) {
			if ms > 59_000 {
				lastLongestGap = max(lastLongestGap, now.Sub(lastSend))
			}
			inFlight, lastSend, sent = append(inFlight, now), now, sent+1
		}
		for len(inFlight) > 0 && now.Sub(inFlight[0]) >= latency {
			if !held {
				until = now.Add(p.delay(inFlight[0], now))
			}
			if now.Before(until) {
				held = true
				break
			}
			p.sent(len(inFlight), held, now)
			delays += now.Sub(inFlight[0]) - latency
			inFlight, held = inFlight[1:], false
		}
	}
	return delays / time.Duration(sent), lastLongestGap
}

func TestPacingSpreadsASteadyProducersRequests(t *testing.T) {
	// Unpaced, five requests leave within 5 ms and none for the next 52.
	if delay, gap := pacedProducer(producerWindow, 1<<30); gap > 14*time.Millisecond || delay > 100*time.Microsecond {
		t.Errorf("requests are up to %s apart, and acks were delayed by %s on average", gap, delay)
	}
}

func TestPacingBacksOffFromAProducerThatFlushes(t *testing.T) {
	for _, burst := range []int{5, 6, 10, 50, 120, 500} {
		if delay, _ := pacedProducer(producerWindow, burst); delay > time.Millisecond {
			t.Errorf("bursts of %d requests: acks were delayed by %s on average", burst, delay)
		}
	}
}

func TestOtherWindowsAreNotPaced(t *testing.T) {
	for _, window := range []int{1, 4, 6, 100} {
		if delay, _ := pacedProducer(window, 1<<30); delay != 0 {
			t.Errorf("window of %d: acks were delayed by %s on average", window, delay)
		}
	}
}

package connection

import "time"

const (
	// producerWindow is how many requests an idempotent producer may have in flight.
	producerWindow = 5
	// gapsPerLatency is above producerWindow, so that pacing never limits the request rate. It is not much above,
	// because all the time that the gaps leave over can collect in one of them.
	gapsPerLatency = 5.2
	maxGap         = 50 * time.Millisecond
	// Below minLatency, timers are too coarse and a shared fsync saves more than pacing.
	minLatency = 14 * time.Millisecond

	// These count responses to a full window.
	minPause, maxPause = 4, 1024
	steadyRun          = 100
)

// pacer spreads a busy producer's requests over the round trip to a mirror.
//
// Such a producer sends a request whenever an ack frees a place in its window. Acks that leave together therefore keep
// its requests together, and its records wait in the client for up to a round trip. Delaying a few acks once moves the
// requests apart, and later acks are spaced without further delay.
//
// A producer that waits for all its acks, as in a flush, only loses time. It sends nothing while an ack is held, or
// lets its window drain. Each time that happens, pacing pauses for twice as long.
type pacer struct {
	latency time.Duration // follows the fastest recent ack
	next    time.Time     // the next ack waits until then
	full    int           // responses to a full window since the last pause began
	pause   int           // how many of them are not paced
	delayed bool          // an ack was held since then
	wide    bool          // the client's window is larger than producerWindow
}

// delay returns how long to hold an ack that is ready.
func (p *pacer) delay(arrived, now time.Time) time.Duration {
	if latency := now.Sub(arrived); p.latency == 0 {
		p.latency, p.pause = latency, minPause
	} else {
		p.latency = min(latency, p.latency+p.latency/64)
	}
	return max(p.next.Sub(now), 0)
}

// sent follows delay when the ack leaves. inFlight includes its request.
func (p *pacer) sent(inFlight int, held bool, now time.Time) {
	p.delayed = p.delayed || held
	switch {
	case p.wide || inFlight > producerWindow:
		p.wide = true
	case inFlight == producerWindow:
		p.full++
		if held {
			now = p.next // a late timer must not widen the gaps
		}
		if p.full > p.pause && p.latency >= minLatency {
			p.next = now.Add(min(time.Duration(float64(p.latency)/gapsPerLatency), maxGap))
		}
	case held || p.delayed && inFlight == 1:
		if p.full >= p.pause+steadyRun {
			p.pause = 0
		} else {
			p.pause = min(max(2*p.pause, minPause), maxPause)
		}
		p.full, p.delayed = 0, false
	}
}

// pace waits until a finished ack may leave. It returns false if the connection has failed.
func (w *writer) pace(r *Request) bool {
	delay := w.pacer.delay(r.arrived, w.env.Now())
	if delay > 0 {
		if !w.flush() {
			return false
		}
		w.env.WaitFor(delay, w.done)
	}
	w.pacer.sent(len(w.queue)+1, delay > 0, w.env.Now())
	return true
}

package fetcher

import (
	"context"
	"fmt"
	"io"
	"time"

	"lockstep/actors/core"
	"lockstep/protocol/perr"
)

const (
	// silenceLimit is how long a source may send nothing, beyond the fetch wait, before its connection is replaced.
	silenceLimit = 5 * time.Second
	// maxThrottle bounds the pause that one response can ask for.
	maxThrottle = 5 * time.Minute
)

// silenceError is the cause of a request that was cancelled because the source sent nothing.
type silenceError struct{ limit time.Duration }

func (e silenceError) Error() string {
	return fmt.Sprintf("stalled: no response from the source for %s; check the source and the link to it", e.limit)
}

// watchdog reads from a connection and restarts its timer whenever bytes arrive.
type watchdog struct {
	reader io.Reader
	timer  *time.Timer
	limit  time.Duration
}

func (w watchdog) Read(p []byte) (int, error) {
	defer w.timer.Reset(w.limit)
	return w.reader.Read(p)
}

// watchSilence returns a context that ends when the connection delivers nothing for limit. Unlike a deadline, it lets a
// large response finish on a slow link.
func (c *conn) watchSilence(ctx context.Context, limit time.Duration) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(limit, func() { cancel(silenceError{limit}) })
	c.reader = watchdog{c.nc, timer, limit}
	return ctx, func() {
		timer.Stop()
		c.reader = c.nc
		cancel(nil)
	}
}

// obeyThrottle pauses the fetcher for as long as the source's quota demands (KIP-219). It runs after the response has
// been processed, so that a long pause is reported with its reason.
func (f *fetcher) obeyThrottle(m fetched, now time.Time) {
	pause := min(time.Duration(m.resp.ThrottleTimeMs)*time.Millisecond, maxThrottle)
	if pause <= 0 {
		return
	}
	f.until, f.noStreamUntil = now.Add(pause), now.Add(pause+streamRetry)
	f.mirror.count.throttled.Add(1)
	if pause < silenceLimit {
		return
	}
	text := fmt.Sprintf("the source throttles this mirror for %s: raise its consumer_byte_rate quota there", pause)
	for id, q := range m.flight.asked {
		f.mirror.reports.failed(id, q.session, q.sent, perr.ThrottlingQuotaExceeded, text)
	}
}

// retryLeaderless reports the partitions that have no live leader at the source. No fetcher reads them, so nothing
// else would report them or refresh the metadata before its regular interval.
func (m *mirrorRun) retryLeaderless(now time.Time) {
	for _, t := range m.topics {
		for i := range t.Partitions {
			id := core.PartitionID{Topic: t.Topic, Index: i}
			if leader, known := m.leaders[id]; known && m.brokers[leader.broker] != "" {
				continue
			}
			m.reports.failed(id, t.Session, m.home().Now().Mono, perr.LeaderNotAvailable,
				"the source lists no leader for this partition: check its brokers, and that the mirror's user may describe the topic")
			m.next = now.Add(min(m.config.FetchBackoff, m.config.MetadataRefresh))
		}
	}
}

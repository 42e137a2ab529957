package fetcher

import (
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

// silenceLimit is how long a source may send nothing, beyond the fetch wait, before its connection is replaced.
const silenceLimit = 5 * time.Second

// silenceError is the cause of a request that was cancelled because the source sent nothing.
type silenceError struct{ limit time.Duration }

func (e silenceError) Error() string {
	return fmt.Sprintf("stalled: no response from the source for %s; check the source and the link to it", e.limit)
}

// watchedConn fails a read when nothing arrives for a while. This notices a dead link long before the request's
// deadline, which has to leave time for a large response on a slow link.
type watchedConn struct {
	net.Conn
	env      shell.Env
	silence  time.Duration // 0: not watched
	deadline time.Time
}

// watch sets the limits for the next response. Only the reading goroutine may call it.
func (c *watchedConn) watch(silence, total time.Duration) {
	c.silence, c.deadline = silence, c.env.Now().Add(total)
}

func (c *watchedConn) Read(p []byte) (int, error) {
	if c.silence == 0 {
		return c.Conn.Read(p)
	}
	now := c.env.Now()
	limit := min(c.silence, c.deadline.Sub(now))
	if err := c.SetReadDeadline(now.Add(limit)); err != nil {
		return 0, err
	}
	n, err := c.Conn.Read(p)
	if limit == c.silence && errors.Is(err, os.ErrDeadlineExceeded) {
		err = silenceError{limit}
	}
	return n, err
}

// retryLeaderless reports the partitions that have no live leader at the source. No fetcher reads them, so nothing
// else would report them or refresh the metadata before its regular interval.
func (m *mirrorRun) retryLeaderless(now time.Time) {
	for _, t := range m.topics {
		for i := range t.Partitions {
			id := core.PartitionID{Topic: t.Topic, Index: i}
			if leader, known := m.leaders[id]; known && m.brokers[leader.broker] != "" || !m.owns(id) {
				continue
			}
			m.reports.failed(id, t.Session, m.home().Now().Mono, perr.LeaderNotAvailable,
				"the source lists no leader for this partition: check its brokers, and that the mirror's user may describe the topic")
			m.next = now.Add(min(m.config.FetchBackoff, m.config.MetadataRefresh))
		}
	}
}

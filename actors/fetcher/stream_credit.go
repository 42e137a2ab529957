package fetcher

import (
	"errors"
	"slices"
	"time"

	"lockstep/protocol/messages"
)

// Sync and async subscriptions have separate byte limits, so a backlog cannot use up the credit that acks depend on.
const (
	asyncLane = iota
	syncLane
	laneCount
)

// subscriptionNumber encodes the lane, so that records for an ended subscription are charged as the source charged them.
func subscriptionNumber(serial int64, sync bool) int64 {
	if sync {
		return serial<<1 | syncLane
	}
	return serial << 1
}

func laneOf(subscription int64) int { return int(subscription & 1) }

// credit bounds the record bytes that are between the source and the local disks.
type credit struct {
	lanes      [laneCount]lane
	deliveries []*delivery // not released yet
	backlog    backlogWindow
}

// lane counts record bytes from the start of the stream.
type lane struct {
	window     int64
	received   int64
	released   int64
	granted    int64 // the limit last sent
	maxGranted int64
}

// delivery is what one response brought in one lane.
type delivery struct {
	lane    int
	bytes   int64
	transit time.Duration
	arrived time.Time
	appends int // not answered yet
}

// charge is the credit that one append holds. It is zero outside a stream.
type charge struct {
	sub      *subscription
	delivery *delivery
	bytes    int64
}

// deliveryTimeout is when a lane stops waiting for an append, so that a hung volume does not stop the partitions on
// other volumes. The credit of each partition still bounds the memory.
const deliveryTimeout = time.Second

var errCreditExceeded = errors.New("the source sent more records than the fetch stream allowed")

func newCredit(c Config) credit {
	l := lane{window: 2 * int64(c.FetchMaxBytes)}
	return credit{lanes: [laneCount]lane{l, l}, backlog: backlogWindow{least: int64(c.BacklogMinBytes)}}
}

// grant returns the limit for the next request.
func (l *lane) grant() int64 {
	l.granted = l.released + l.window
	l.maxGranted = max(l.maxGranted, l.granted)
	return l.granted
}

// owed reports whether the source is, or will soon be, waiting for credit that is available.
func (c *credit) owed() bool {
	return slices.ContainsFunc(c.lanes[:], func(l lane) bool { return l.released+l.window-l.granted > l.window/4 })
}

// receive charges a response. A lane without records has a nil delivery.
func (c *credit) receive(resp *messages.FetchResponse, transit time.Duration, now time.Time) (deliveries [laneCount]*delivery, err error) {
	var sizes [laneCount]int64
	for _, t := range resp.Responses {
		for i := range t.Partitions {
			sizes[laneOf(t.Partitions[i].Subscription)] += int64(len(t.Partitions[i].Records))
		}
	}
	for i, size := range sizes {
		if size == 0 {
			continue
		}
		if c.lanes[i].received >= c.lanes[i].maxGranted {
			return deliveries, errCreditExceeded
		}
		c.lanes[i].received += size
		deliveries[i] = &delivery{lane: i, bytes: size, transit: transit, arrived: now}
		c.deliveries = append(c.deliveries, deliveries[i])
	}
	return deliveries, nil
}

// expire releases the deliveries that are written, discarded or overdue.
func (c *credit) expire(rtt time.Duration, now time.Time) {
	c.deliveries = slices.DeleteFunc(c.deliveries, func(d *delivery) bool {
		if d.appends > 0 && now.Sub(d.arrived) < deliveryTimeout {
			return false
		}
		c.lanes[d.lane].released += d.bytes
		if d.lane == asyncLane {
			c.backlog.observe(d, rtt, now)
		}
		return true
	})
}

func (c charge) hold() {
	if c.bytes > 0 {
		c.delivery.appends++
	}
}

// release returns the credit of an append that has been answered.
func (f *fetcher) release(c charge) {
	if c.bytes == 0 {
		return
	}
	c.delivery.appends--
	if sub := c.sub; sub.active() {
		sub.released += c.bytes
		f.stream.update(sub, sub.released-sub.granted >= int64(f.mirror.config.PartitionBytes))
	}
}

// recentMin is the smallest sample of the current period and the one before it.
type recentMin struct {
	current, previous time.Duration
	since             time.Time
}

func (m *recentMin) observe(sample, period time.Duration, now time.Time) {
	switch {
	case m.since.IsZero():
		*m = recentMin{sample, sample, now}
	case now.Sub(m.since) >= period:
		*m = recentMin{sample, m.current, now}
	default:
		m.current = min(m.current, sample)
	}
}

func (m *recentMin) value() time.Duration { return min(m.current, m.previous) }

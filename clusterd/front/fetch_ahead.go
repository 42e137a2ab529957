package front

import (
	"time"

	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/connection"
	"lockstep/journal"
)

// A consumer that is behind sends its next fetch only after it has decoded a response. The connection uses that time to
// read and verify the batches that follow, so that the consumer does not wait for it.

const (
	readAheadBytes = 8 << 20 // for one connection
	readAheadTTL   = time.Second
	// Reading ahead stops while responses hold this much memory, so that it does not make them smaller.
	readAheadBelow = connection.ResponseLimit / 4
)

// logRange is the batches of a partition from an offset on that fit into maxBytes.
type logRange struct {
	replica  *broker.Replica
	from     core.Offset
	maxBytes int
}

// prefetch is the result of broker.Replica.Prefetch.
type prefetch = func(below core.Offset) []journal.StoredBatch

// readAhead belongs to whoever removes it from its connection: the writer, for the next fetch, or the timer.
type readAhead struct {
	ranges  map[logRange]prefetch
	memory  connection.Scratch
	charged int64 // to Memory.Responses
	expiry  shell.Timer
}

// planReadAhead reads ahead once the response is sent. If the limit of the whole response may have cut it short, the
// next fetch is likely to read other partitions. Mirrors keep several fetches in flight instead.
func (a *answer) planReadAhead() {
	conn, next, room := a.from.conn, a.next, readAheadBytes
	for i, r := range next {
		if room -= r.maxBytes; room < 0 || a.budget < r.maxBytes {
			next = next[:i]
			break
		}
	}
	if conn != nil && a.mirror == nil && len(next) > 0 {
		a.slot.WhenIdle = func() { conn.prefetch(next) }
	}
}

func (c *clientConn) prefetch(ranges []logRange) {
	responses := &c.front.memory.Responses
	ahead := &readAhead{ranges: map[logRange]prefetch{}}
	buffer := func(length int) []byte {
		responses.Force(int64(length))
		ahead.charged += int64(length)
		return ahead.memory.Get(length)
	}
	for _, r := range ranges {
		if responses.Held() >= readAheadBelow {
			break
		}
		ahead.ranges[r] = r.replica.Prefetch(r.from, r.maxBytes, buffer)
	}
	if ahead.charged == 0 {
		return
	}
	c.readAhead.Store(ahead)
	ahead.expiry = c.front.env.AfterFunc(readAheadTTL, func() {
		if c.readAhead.CompareAndSwap(ahead, nil) {
			responses.Give(ahead.charged)
		}
	})
}

// claimReadAhead gives this attempt what was read ahead. What it does not use is dropped.
func (a *answer) claimReadAhead() {
	if a.from.conn == nil {
		return
	}
	if ahead := a.from.conn.readAhead.Swap(nil); ahead != nil {
		ahead.expiry.Stop()
		a.front.memory.Responses.Give(ahead.charged)
		a.slot.Adopt(ahead.memory)
		a.prefetched = ahead.ranges
	}
}

func (a *answer) readOrTake(r logRange, below core.Offset) ([]journal.StoredBatch, error) {
	if take := a.prefetched[r]; take != nil {
		delete(a.prefetched, r)
		if list := take(below); len(list) > 0 {
			return list, nil
		}
	}
	return r.replica.ReadInto(r.from, below, r.maxBytes, a.slot.Scratch)
}

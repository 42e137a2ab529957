package fetcher

import (
	"maps"
	"slices"
	"time"

	"lockstep/actors/bus/facts"
	"lockstep/actors/core"
	"lockstep/protocol/messages"
)

// subscription is a cursor's standing fetch in a stream. Whatever would change the request of an ordinary fetch, other
// than its offset, ends the subscription. The next one has a new number, which fences the responses still in flight.
type subscription struct {
	cursor   *cursor
	id       core.PartitionID
	number   int64
	asked    asked // sent is 0 until the source has been told
	logStart core.Offset

	queued   bool // in stream.updates
	refresh  bool // the next update asks for a refresh
	answered bool
	settled  bool // the last response left nothing to wait for

	idle   idleState
	covers []*subscription // idle ones that wait for its next entry

	released int64 // record bytes that are durable here
	granted  int64 // released, as last sent to the source

	due     int64 // tick of the next refresh; 0: none is scheduled
	backoff int64 // ticks between refreshes while not settled
}

// partitionCredit is how many times fetch.max.bytes one partition may have between the source and the local disk.
const partitionCredit = 8

func (sub *subscription) active() bool { return sub.cursor.sub == sub }

// question is what a response answers. The source composed it after both the request and the subscription were sent.
func (sub *subscription) question(sent int64) asked {
	q := sub.asked
	q.offset, q.sent = sub.cursor.received, max(q.sent, sent)
	return q
}

// subscribeReady subscribes the cursors that may be read, and probes for those whose sync fetches were refused.
func (f *fetcher) subscribeReady(now time.Time) {
	var ready []*cursor
	for _, c := range f.pending {
		// A probe waits for a response, or on a long link probes would replace every subscription before it brings data.
		probes := c.sub != nil && c.sub.answered && !c.sub.asked.sync && c.readsSync(now)
		if probes || c.sub == nil && c.reading() && !now.Before(c.until) {
			ready = append(ready, c)
		}
	}
	slices.SortFunc(ready, compareCursors)
	s := f.stream
	for _, c := range ready {
		sync := c.readsSync(now)
		if sync && c.refuse.active() {
			f.mirror.count.probes.Add(1)
		}
		s.subscriptions++
		c.sub = &subscription{cursor: c, id: c.ID, number: subscriptionNumber(s.subscriptions, sync), logStart: c.logStart,
			asked: asked{session: c.Session, epoch: c.adopted, attempt: c.attempt, sync: sync, wait: f.mirror.config.FetchWait, registration: c.Epoch}}
		s.update(c.sub, true)
		f.review(c)
	}
	if len(ready) > len(f.pending) {
		f.pending = maps.Collect(maps.All(f.pending)) // a walk over a map costs as much as at its largest
	}
}

// review must follow every change to a cursor that may be subscribed. It ends a subscription that no longer fits.
func (f *fetcher) review(c *cursor) {
	switch sub := c.sub; {
	case sub == nil:
	case sub.asked.attempt != c.attempt, !c.reading(), sub.asked.registration != c.Epoch, sub.asked.sync != c.Sync && !c.refuse.active(),
		sub.asked.sync && sub.logStart != c.logStart:
		f.unsubscribe(c)
	case !c.refuse.active():
		delete(f.pending, c.ID)
	}
}

func (f *fetcher) unsubscribe(c *cursor) {
	if c.sub != nil {
		f.stream.refresh(c.sub.covers...)
		c.sub, f.pending[c.ID] = nil, c
		f.stream.forgotten, f.stream.urgent = append(f.stream.forgotten, c.ID), true
	}
}

// update puts a subscription into the next request.
func (s *stream) update(sub *subscription, urgent bool) {
	if !sub.queued {
		sub.queued, s.updates = true, append(s.updates, sub)
	}
	s.urgent = s.urgent || urgent
}

func (f *fetcher) addUpdate(req *messages.FetchRequest, sub *subscription) (size int) {
	c, m := sub.cursor, f.mirror
	switch {
	case sub.asked.sent == 0:
		sub.asked.sent = f.mono()
		size = addPartition(req, c, m.config.PartitionBytes, false)
		if sub.asked.sync {
			size += addReplicas(req, m, c)
		}
	case sub.asked.sync && (f.stream.inBand || !sub.settled || sub.refresh):
		// Floors that acks may wait for go this way even while NATS seems to be up.
		if floor := c.currentFloor(m); floor.Epoch != 0 {
			if !streamReportsDurableFloor {
				floor.Floor = c.received
			}
			facts.AddFloor(req.MirrorReplicaInfo.Floors, c.ID, floor)
			size = floorBytes
		}
	}
	req.Stream.Updates = append(req.Stream.Updates, messages.FetchRequestStreamUpdate{
		Subscription: sub.number, Limit: sub.released + partitionCredit*int64(m.config.PartitionBytes), Refresh: sub.refresh, Idle: sub.coveredNumbers()})
	sub.queued, sub.refresh, sub.granted = false, false, sub.released
	return size + updateBytes + 8*len(sub.covers)
}

// receiveSubscribed handles one partition of a response. c is nil if this fetcher does not read that partition.
func (f *fetcher) receiveSubscribed(c *cursor, p *messages.FetchResponsePartition, sent int64, d *delivery, now time.Time) {
	if c == nil || c.sub == nil || c.sub.number != p.Subscription && fenceSubscriptions {
		f.mirror.count.stale.Add(1)
		return
	}
	sub := c.sub
	sub.answered = true
	f.mirror.count.answers.Add(1)
	q := sub.question(sent)
	q.charge = charge{sub: sub, delivery: d, bytes: int64(len(p.Records))}
	f.receivePartition(c, q, p, now)
	if p.ErrorCode != 0 {
		f.unsubscribe(c)
	}
	if f.review(c); sub.active() {
		f.scheduleRefresh(sub, p, now)
		f.noteIdle(sub, q, p.Evidence)
		f.renewCovered(sub, q, p)
	}
}

package front

import (
	"cmp"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
	"lockstep/protocol/batch"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// subscriptions are the partitions of a stream. An idle one is parked in its partition actor and is on no list, so a
// response costs only what has changed.
type subscriptions struct {
	byNumber    map[int64]*subscription
	byPartition map[core.PartitionID]*subscription
	sync, async lane
	refreshes   []*subscription
}

// lane is a round-robin queue of subscriptions that share a byte limit.
type lane struct {
	ready       []*subscription
	sent, limit int64
}

type subscription struct {
	id          core.PartitionID
	next        askedPartition // what the mirror would ask for if it had every response
	lane        *lane
	report      report // only in the sync lane
	sent, limit int64
	parked      parked
	failure     perr.Code
	queued      bool // in lane.ready
	refresh     bool // to be listed even without records
	removed     bool
	idle        []int64    // subscriptions to confirm with the refresh
	basis       entryBasis // of its last entry
}

// apply takes over the changes that a request carries.
func (s *subscriptions) apply(r *messages.FetchRequest, reports map[core.PartitionID]report) {
	if s.byNumber == nil {
		s.byNumber, s.byPartition = map[int64]*subscription{}, map[core.PartitionID]*subscription{}
	}
	s.sync.limit, s.async.limit = r.Stream.SyncLimit, r.Stream.AsyncLimit
	for _, t := range r.ForgottenTopicsData {
		for _, index := range t.Partitions {
			s.remove(s.byPartition[core.PartitionID{Topic: t.TopicId, Index: index}])
		}
	}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			sub := &subscription{id: core.PartitionID{Topic: t.TopicId, Index: p.Partition}, next: p, lane: &s.async}
			if report, ok := reports[sub.id]; ok {
				sub.lane, sub.report = &s.sync, report
			}
			s.remove(s.byPartition[sub.id])
			s.remove(s.byNumber[p.Subscription])
			s.byPartition[sub.id], s.byNumber[p.Subscription] = sub, sub
			s.requestRefresh(sub)
		}
	}
	for _, update := range r.Stream.Updates {
		sub := s.byNumber[update.Subscription]
		if sub == nil {
			continue // ended by an error that the mirror had not seen yet
		}
		sub.limit = update.Limit
		if update.Refresh {
			sub.idle = update.Idle
			s.requestRefresh(sub)
		}
		if update.Refresh || sub.parked.replica == nil {
			s.enqueue(sub)
		}
	}
}

func (s *subscriptions) requestRefresh(sub *subscription) {
	if !sub.refresh {
		sub.refresh, s.refreshes = true, append(s.refreshes, sub)
	}
}

func (s *subscriptions) enqueue(sub *subscription) {
	if !sub.queued && !sub.removed && sub.sent < sub.limit {
		sub.queued, sub.lane.ready = true, append(sub.lane.ready, sub)
	}
}

func (s *subscriptions) remove(sub *subscription) {
	if sub == nil {
		return
	}
	sub.removed = true
	delete(s.byNumber, sub.next.Subscription)
	delete(s.byPartition, sub.id)
	if p := sub.parked; p.replica != nil {
		p.replica.Unpark(p.ref)
	}
	// A lane without credit is not drained, so removed subscriptions would pile up in it.
	if l := sub.lane; len(l.ready) > 2*len(s.byNumber) {
		l.ready = slices.DeleteFunc(l.ready, func(queued *subscription) bool { return queued.removed })
	}
}

// compose fills a response: first the records that acks wait for, then other records, then refreshes.
func (s *mirrorStream) compose(q *fetch, resp *messages.FetchResponse) {
	if len(s.sync.ready)+len(s.async.ready)+len(s.refreshes) == 0 {
		return
	}
	a := &answer{fetch: q, img: q.front.broker.Image(), resp: resp}
	q.failed = map[place]perr.Code{}
	budget := max(min(int(q.req.MaxBytes), q.front.maxFetch), 1)
	if !q.slot.Unthrottled {
		budget = q.from.limitFetch(a.img, budget)
		q.slot.ResponseBytes = q.front.memory.Responses.Grant(answerCopies*int64(budget), answerCopies*leastAnswer)
		budget = int(q.slot.ResponseBytes / answerCopies)
	}
	size := s.drain(a, &s.sync, budget)
	size += s.drain(a, &s.async, budget-size)
	for _, sub := range s.refreshes {
		if sub.refresh && !sub.removed {
			s.serve(a, sub, false)
		}
	}
	s.refreshes = nil
	q.hold(size)
	q.front.traffic.fetched(resp, a.topicID, true)
}

// drain serves a lane's subscriptions, each at most once, and returns the size of their records. A lane with credit
// sends its first batch whatever the budget, so neither lane can starve the other.
func (s *mirrorStream) drain(a *answer, l *lane, budget int) int {
	if l.sent >= l.limit {
		return 0
	}
	a.bytes, a.budget = 0, int(min(int64(max(budget, 1)), l.limit-l.sent))
	ready := l.ready
	l.ready = nil
	var again []*subscription
	for ; len(ready) > 0 && a.budget > 0; ready = ready[1:] {
		sub, before := ready[0], a.bytes
		if sub.removed {
			continue
		}
		w, ok := s.serve(a, sub, true)
		behind := ok && core.Offset(sub.next.FetchOffset) < w.beyond
		if behind && before > 0 && a.bytes == before {
			break // its next batch does not fit, and goes first in the next response
		}
		sub.queued = false
		if behind && a.bytes > before {
			again = append(again, sub)
		} else if ok {
			s.park(sub, w)
		}
	}
	l.ready = ready
	for _, sub := range again {
		s.enqueue(sub)
	}
	l.sent += int64(a.bytes)
	return a.bytes
}

// serve reads one subscription, with all the checks of an ordinary fetch, and lists it if there is anything to say.
// ok reports that it read for records and can continue after w.
func (s *mirrorStream) serve(a *answer, sub *subscription, records bool) (w watch, ok bool) {
	out := messages.NewFetchResponsePartition()
	out.PartitionIndex, out.Subscription, out.Records = sub.id.Index, sub.next.Subscription, []byte{}
	a.watches, a.failed[0], sub.next.NoRecords = a.watches[:0], sub.failure, !records
	delete(a.mirror.reports, sub.id)
	if sub.lane == &s.sync {
		a.mirror.reports[sub.id] = sub.report
	}
	basis := a.basisOf(sub)
	if topic, code := a.front.topicFor(a.from, access.Read, a.img, "", sub.id.Topic, true); code != perr.None {
		a.refuse(&out, code)
	} else {
		a.partition(0, topic, &sub.next, &out)
	}
	if out.ErrorCode != 0 || out.DivergingEpoch.EndOffset >= 0 {
		s.remove(sub)
	}
	if sub.removed || sub.refresh || len(out.Records) > 0 {
		sub.refresh = false
		s.confirmIdle(a, sub, basis, &out)
		sub.advance(out.Records)
		appendPartition(a.resp, sub.id.Topic, out)
	}
	if sub.removed || len(a.watches) == 0 {
		return watch{}, false
	}
	return a.watches[0], true
}

func (sub *subscription) advance(records []byte) {
	sub.sent += int64(len(records))
	for len(records) > 0 {
		b, rest, err := batch.Parse(records)
		if err != nil {
			return // the mirror rejects these bytes and subscribes again
		}
		sub.next.FetchOffset, sub.next.LastFetchedEpoch, records = b.LastOffset()+1, b.LeaderEpoch, rest
	}
}

func (s *mirrorStream) park(sub *subscription, w watch) {
	if sub.parked.replica != nil {
		return
	}
	request := partition.ParkFetch{Until: w.until, Beyond: w.beyond}
	sub.parked = parked{w.replica, shell.Ask(w.replica, request, func(_ partition.WakeFetch, failed *shell.Failed) {
		s.wake(wakeup{sub, cmp.Or(failed, &shell.Failed{}).Code})
	})}
}

func appendPartition(resp *messages.FetchResponse, topic core.TopicID, p answeredPartition) {
	if n := len(resp.Responses); n == 0 || resp.Responses[n-1].TopicId != topic {
		resp.Responses = append(resp.Responses, messages.FetchResponseTopic{TopicId: topic})
	}
	last := &resp.Responses[len(resp.Responses)-1]
	last.Partitions = append(last.Partitions, p)
}

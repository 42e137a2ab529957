package fetcher

import (
	"cmp"
	"slices"
	"time"

	"lockstep/actors/bus/facts"
	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
)

// Of a topic's idle partitions only one is refreshed in full. The source confirms with that entry which of the others
// are unchanged, and one report renews them all. Whatever it does not confirm gets a refresh of its own.

// idleState describes the last entry of a subscription that has nothing to wait for.
type idleState struct {
	ok    bool
	asked int64        // when the request left that the entry answered
	local *image.Topic // the destination's topic then; a progress report also states its ISR and settings
}

func (f *fetcher) localTopic(id core.TopicID) *image.Topic {
	if f.image == nil {
		return nil
	}
	return f.image.Topics[id]
}

func (f *fetcher) noteIdle(sub *subscription, q asked, e *messages.PartitionEvidence) {
	c := sub.cursor
	sub.idle = idleState{}
	if sub.settled && c.phase == fetching && !c.refuse.active() && e != nil && (!q.sync || e.FloorAccepted >= e.GateStart && facts.Covers(c.next, e)) {
		sub.idle = idleState{ok: true, asked: q.sent, local: f.localTopic(c.ID.Topic)}
	}
}

// refreshDue queues the refreshes whose time has come.
func (f *fetcher) refreshDue(now time.Time) {
	s := f.stream
	due := s.schedule.due(now)
	slices.SortStableFunc(due, func(a, b *subscription) int { return slices.Compare(a.id.Topic[:], b.id.Topic[:]) })
	for len(due) > 0 {
		topic := due[0].id.Topic
		local, failedAt := f.localTopic(topic), max(f.mirror.reports.lastFailed(topic), f.mirror.all.reportsLostAt.Load())
		idle := due[:0] // overwrites only what has been read
		for ; len(due) > 0 && due[0].id.Topic == topic; due = due[1:] {
			if sub := due[0]; sub.idle.ok && sub.idle.local == local && sub.idle.asked > failedAt {
				idle = append(idle, sub)
			} else {
				s.refresh(sub)
			}
		}
		if len(idle) > 0 {
			// Taking turns gives every partition a full refresh now and then.
			oldest := slices.MinFunc(idle, func(a, b *subscription) int { return cmp.Compare(a.idle.asked, b.idle.asked) })
			oldest.covers = append(oldest.covers, slices.DeleteFunc(idle, func(sub *subscription) bool { return sub == oldest })...)
			s.refresh(oldest)
		}
	}
}

func (s *stream) refresh(subs ...*subscription) {
	for _, sub := range subs {
		sub.refresh = true
		s.update(sub, true)
	}
}

func (sub *subscription) coveredNumbers() []int64 {
	numbers := slices.Grow([]int64(nil), len(sub.covers))
	for _, other := range sub.covers {
		numbers = append(numbers, other.number)
	}
	return numbers
}

// renewCovered handles the subscriptions that were waiting for this entry of sub.
func (f *fetcher) renewCovered(sub *subscription, q asked, p *messages.FetchResponsePartition) {
	if len(sub.covers) == 0 {
		return
	}
	report := mirror.ReportIdle{Topic: sub.id.Topic, Session: q.session, Asked: q.sent, Partitions: make([]mirror.IdlePartition, 0, len(sub.covers))}
	unchanged := p.Unchanged
	for _, other := range sub.covers {
		confirmed := len(unchanged) > 0 && unchanged[0] == other.number
		if confirmed {
			unchanged = unchanged[1:]
		}
		alike := other.asked.session == q.session && other.asked.sync == q.sync && other.asked.registration == q.registration
		if !confirmed && renewOnlyConfirmed || !alike || !sub.idle.ok || !other.idle.ok || !other.active() {
			f.stream.refresh(other)
			continue
		}
		report.Partitions = append(report.Partitions, mirror.IdlePartition{Index: other.id.Index, SourceEpoch: other.asked.epoch})
		f.stream.schedule.set(other, sub.due)
	}
	if sub.covers = nil; len(report.Partitions) == 0 {
		return
	}
	if q.sync && core.LeaderEpoch(p.Evidence.SourceEpoch) == q.epoch {
		report.Evidence = facts.Evidence(sub.id, q.sent, p.Evidence)
	}
	f.mirror.home().Tell(f.mirror.name, report)
}

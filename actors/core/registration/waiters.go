package registration

import (
	"cmp"
	"slices"

	"lockstep/actors/core"
)

// waiter is an answer that waits for the leaders of a topic.
type waiter interface {
	waits() (ref core.RequestID, topic core.TopicID, deadline int64)
}

func (w FenceAwaited) waits() (core.RequestID, core.TopicID, int64) {
	return w.Answer.Ref, w.Answer.Topic, w.Deadline
}

func (w UngatingAwaited) waits() (core.RequestID, core.TopicID, int64) {
	return w.Answer.Ref, w.Key.Topic, w.Deadline
}

// waiters finds them by topic and by request. The zero value is empty.
type waiters[W waiter] struct {
	byTopic map[core.TopicID][]W // oldest first
	topics  map[core.RequestID][]core.TopicID
}

func (l *waiters[W]) add(w W) {
	if l.byTopic == nil {
		l.byTopic, l.topics = map[core.TopicID][]W{}, map[core.RequestID][]core.TopicID{}
	}
	ref, topic, _ := w.waits()
	l.byTopic[topic], l.topics[ref] = append(l.byTopic[topic], w), append(l.topics[ref], topic)
}

func (l *waiters[W]) remove(answered core.RequestID) {
	for _, topic := range l.topics[answered] {
		left := slices.DeleteFunc(l.byTopic[topic], func(w W) bool { ref, _, _ := w.waits(); return ref == answered })
		if l.byTopic[topic] = left; len(left) == 0 {
			delete(l.byTopic, topic)
		}
	}
	if delete(l.topics, answered); len(l.topics) == 0 {
		*l = waiters[W]{}
	}
}

// due lists those whose deadline has passed, oldest first.
func (l *waiters[W]) due(now core.Now) (list []W) {
	for _, all := range l.byTopic {
		for _, w := range all {
			if _, _, deadline := w.waits(); deadline <= now.Mono {
				list = append(list, w)
			}
		}
	}
	slices.SortStableFunc(list, func(a, b W) int {
		refA, topicA, dueA := a.waits()
		refB, topicB, dueB := b.waits()
		return cmp.Or(cmp.Compare(dueA, dueB), cmp.Compare(refA, refB), compareTopics(topicA, topicB))
	})
	return list
}

package metasync

import (
	"container/list"
	"sync"

	"github.com/google/uuid"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/image"
)

// maxChanges bounds the change log. A reader that falls further behind gets a complete response.
const maxChanges = 100_000

type changeKind int8

const (
	groupChanged changeKind = iota
	topicChanged
	policyChanged
	brokerSettingsChanged
	groupSettingsChanged
)

// change names something that changed. The log holds no values: the feed reads them from the owning actor, which
// replies only with durable state.
type change struct {
	kind   changeKind
	name   string
	policy controller.PolicyKey
}

type logEntry struct {
	change
	sequence int64
}

// cursor is a position in the change log of one process.
type cursor struct {
	feed     uuid.UUID
	sequence int64
}

// changeLog keeps the latest change of each key, oldest first.
type changeLog struct {
	mu         sync.Mutex
	head       cursor
	dropped    int64 // sequence of the newest entry that was evicted
	capacity   int
	entries    list.List // of *logEntry
	byKey      map[change]*list.Element
	topicNames map[core.TopicID]string // a deletion names only the id
	copiedBy   map[core.TopicID]core.MirrorName
	counted    changeCount
}

func newChangeLog(feed uuid.UUID, capacity int) *changeLog {
	return &changeLog{head: cursor{feed: feed}, capacity: capacity, byKey: map[change]*list.Element{}, topicNames: map[core.TopicID]string{},
		copiedBy: map[core.TopicID]core.MirrorName{}}
}

func (l *changeLog) record(c change) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(c)
}

// add must be called with mu held.
func (l *changeLog) add(c change) {
	l.head.sequence++
	if e := l.byKey[c]; e != nil {
		e.Value.(*logEntry).sequence = l.head.sequence
		l.entries.MoveToBack(e)
		return
	}
	l.byKey[c] = l.entries.PushBack(&logEntry{c, l.head.sequence})
	if l.entries.Len() > l.capacity {
		oldest := l.entries.Remove(l.entries.Front()).(*logEntry)
		delete(l.byKey, oldest.change)
		l.dropped = oldest.sequence
	}
}

// since lists what changed after from. ok is false if the log cannot tell. The reader then gets all the changes that
// the log has, because a deletion that it missed cannot be told from what a restore has lost.
func (l *changeLog) since(from cursor) (changes []change, head cursor, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	ok = from.feed == l.head.feed && from.sequence >= l.dropped && from.sequence <= l.head.sequence
	if !ok && newFeedNamesDeletions {
		from.sequence = 0
	} else if !ok {
		return nil, l.head, false
	}
	for e := l.entries.Back(); e != nil && e.Value.(*logEntry).sequence > from.sequence; e = e.Prev() {
		changes = append(changes, e.Value.(*logEntry).change)
	}
	return changes, l.head, ok
}

// GroupEvent implements broker.MetadataSync.
func (l *changeLog) GroupEvent(ev group.Event) {
	var name string
	switch ev := ev.(type) {
	case group.OffsetsStored:
		name = ev.Group
	case group.OffsetsRemoved:
		name = ev.Group
	case group.TxnOffsetsStored:
		name = ev.Group
	case group.TxnOffsetsSettled:
		name = ev.Group
	case group.GroupDeleted:
		name = ev.Group
	// The first member gives a group its protocol type. That does not count as a change that a restore can lose.
	case group.AssignmentCommitted:
		l.record(change{kind: groupChanged, name: ev.Group})
		return
	case group.ConsumerChanged:
		l.record(change{kind: groupChanged, name: ev.Group})
		return
	case group.GroupConfigured:
		l.record(change{kind: groupSettingsChanged})
		return
	default:
		return
	}
	l.record(change{kind: groupChanged, name: name})
	l.counted.due.Store(true)
}

// ControllerEvent implements broker.MetadataSync.
func (l *changeLog) ControllerEvent(ev controller.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, key := range controller.ChangedPolicies(ev) {
		l.add(change{kind: policyChanged, policy: key})
	}
}

// Published implements broker.MetadataSync.
func (l *changeLog) Published(facts []image.Fact) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, fact := range facts {
		switch f := fact.(type) {
		case image.TopicChanged:
			if former, known := l.topicNames[f.Topic.ID]; known && former != f.Topic.Name {
				l.add(change{kind: topicChanged, name: former})
			}
			l.topicNames[f.Topic.ID] = f.Topic.Name
			l.add(change{kind: topicChanged, name: f.Topic.Name})
		case image.TopicGone:
			l.add(change{kind: topicChanged, name: l.topicNames[f.ID]})
			delete(l.topicNames, f.ID)
		case image.MirrorTopicChanged:
			l.noteCopy(f)
		case image.SettingsChanged:
			l.add(change{kind: brokerSettingsChanged})
		default: // the feed carries nothing of it
		}
	}
}

// noteCopy lists a topic that becomes a copy or stops being one, which the feed states too. It needs mu.
func (l *changeLog) noteCopy(f image.MirrorTopicChanged) {
	by, was := l.copiedBy[f.ID]
	switch is := f.Topic.State != image.MirrorStopped && f.Topic.State != image.MirrorNone; {
	case is && !was:
		l.copiedBy[f.ID] = f.Topic.Mirror
	case !is && was && by == f.Topic.Mirror:
		delete(l.copiedBy, f.ID)
	default:
		return
	}
	if name, exists := l.topicNames[f.ID]; exists {
		l.add(change{kind: topicChanged, name: name})
	}
}

package transaction

import (
	"slices"

	"lockstep/actors/core"
)

// TopicClasses classifies topics from one immutable metadata image, so that Decide stays pure.
type TopicClasses interface {
	// Gated reports whether the topic has a SYNC mirror.
	Gated(core.TopicID) bool
	Compacted(core.TopicID) bool
}

// orderCommit splits the markers of a commit into stages, each of which waits for the one before.
//
// A destination that cannot resolve transactions aborts one in every partition whose marker had not been mirrored. If the
// application's progress survived while its output was aborted, it would skip that input. So gated output commits first, then
// compacted topics (Streams changelogs, Connect source offsets), then group offsets. An interrupted commit is reprocessed instead.
// Without classes, as after a restart, every topic counts as gated output.
func (l *live) orderCommit(r *TransactionRecord, classes TopicClasses, now int64) {
	var output, state, groups []Target
	gated := classes == nil
	for _, target := range r.targets() {
		switch topic := target.Partition.Topic; {
		case target.Group != "":
			groups = append(groups, target)
		case classes == nil || !classes.Gated(topic) && !isTakenOver(classes, topic):
			output = append(output, target)
		case classes.Compacted(topic):
			state, gated = append(state, target), true
		default:
			output, gated = append(output, target), true
		}
	}
	if gated && commitProgressLast {
		var read []Target
		if len(groups) > 0 && len(r.Partitions) > 0 && markersCarryOffsets {
			read = []Target{{Offsets: true}}
		}
		// While no topic has its mirror yet, a marker that named one would cause a false warning in the failback.
		if l.carried = (carried{}); classes != nil && slices.ContainsFunc(r.Partitions, func(p PartitionRecord) bool { return classes.Gated(p.Topic) }) {
			l.carried.unprotected = r.unprotectedTopic(classes)
		}
		l.stages = slices.DeleteFunc([][]Target{read, output, state, groups}, func(stage []Target) bool { return len(stage) == 0 })
		l.nextStage(now)
	}
}

// nextStage makes the markers of the next stage due, and reports whether there was one.
func (l *live) nextStage(now int64) bool {
	if len(l.stages) == 0 {
		return false
	}
	l.owe(l.stages[0], now)
	l.stages = l.stages[1:]
	return true
}

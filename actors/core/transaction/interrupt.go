package transaction

import (
	"maps"
	"slices"

	"lockstep/actors/core"
)

// interruptCommit handles a topic that became a mirror while the commit still owed it a marker. The cluster that took
// over has aborted the transaction wherever the marker had not arrived, and the topic will confirm markers without
// writing them. So the producer must not be told of success, and its offsets must not skip the aborted input.
func (t *turn) interruptCommit(topic core.TopicID) {
	owed := slices.AppendSeq(slices.Concat(t.stages...), maps.Keys(t.due))
	if failInterruptedCommit && !t.record.Interrupted && slices.ContainsFunc(owed, func(at Target) bool { return at.Partition.Topic == topic }) {
		t.happen(CommitInterrupted{ID: t.id})
	}
}

package metasync

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/transaction"
	"lockstep/protocol/records"
	"lockstep/testkit/testenv"
)

func TestLoggedOffsetsOfADivergedTopic(t *testing.T) { // X16
	input, output := core.TopicID{1}, core.TopicID{2}
	logs := []transaction.Log{{Partition: transaction.PartitionRecord{Topic: output},
		Notes: []partition.TxnNote{{Offsets: []records.TransactionNoteOffset{{TopicId: input}}}}}}
	for name, c := range map[string]struct {
		input, output mirroredTopic
		count         bool
	}{
		"the output went on following": {input: mirroredTopic{foreign: true}},
		"the output diverged too":      {input: mirroredTopic{foreign: true}, output: mirroredTopic{foreign: true}, count: true},
		"the source was never alone":   {input: mirroredTopic{foreign: true, TopicDescription: mirror.TopicDescription{Phase: mirror.Stopping, HasSettings: true}}, count: true},
		"only the output diverged":     {output: mirroredTopic{foreign: true}, count: true},
	} {
		kept := withoutForeignOffsets(logs, map[core.TopicID]*mirroredTopic{input: &c.input, output: &c.output})
		if counts := len(kept[0].Notes[0].Offsets) == 1; counts != c.count || len(logs[0].Notes[0].Offsets) != 1 {
			t.Errorf("%s: the offset counts: %t; the logs are now %+v", name, counts, logs)
		}
	}
}

func TestLogThatWasCopiedFromAnotherClusterGivesNoOffsets(t *testing.T) { // X16
	f, output := newFeedSource(t), core.TopicID{7}
	f.copyFromSilentSource(output)
	for source, count := range map[core.ClusterID]bool{"west": true, "north": false} {
		r := newRunner(f.Service, "inputs")
		r.mirror.SourceCluster = source
		logs := []transaction.Log{{Partition: transaction.PartitionRecord{Topic: output},
			Notes: []partition.TxnNote{{Offsets: []records.TransactionNoteOffset{{TopicId: core.TopicID{1}}}}}}}
		if dropped := r.dropOffsetsOfOtherSources(t.Context(), logs); dropped == count || (len(logs[0].Notes[0].Offsets) == 1) != count {
			t.Errorf("a mirror of %s takes %+v from a log that came from west", source, logs[0].Notes[0].Offsets)
		}
	}
}

func TestLogThatKeptItsOwnTailGivesNoOffsetsOfARejoinedTopic(t *testing.T) { // X16
	f, input, output := newFeedSource(t), core.TopicID{1}, core.TopicID{7}
	f.copyFromSilentSource(output)
	for name, c := range map[string]struct {
		input, output checkpoint
		rejoins       int32
		count         bool
	}{
		"the output was always a copy":        {input: checkpoint{RejoinedAt: 5}, count: true},
		"its rejoin has cut nothing yet":      {input: checkpoint{RejoinedAt: 5}, rejoins: 1},
		"it opened before its rejoin":         {input: checkpoint{RejoinedAt: 5}, output: checkpoint{OpenedAt: 9, KeptOwnTail: true}},
		"the input was never writable before": {rejoins: 1, count: true},
	} {
		r := newRunner(f.Service, "dr")
		r.topics["copy"] = &mirroredTopic{Topic: output, Session: 1 << 40, Rejoins: c.rejoins}
		testenv.Must(t, r.store.update(t.Context(), edits{
			topicKey(input):  func(saved *checkpoint) { *saved = c.input },
			topicKey(output): func(saved *checkpoint) { *saved = c.output },
		}))
		logs := r.withoutAbandonedOffsets([]transaction.Log{{Partition: transaction.PartitionRecord{Topic: output, Name: "copy"},
			Notes: []partition.TxnNote{{Offsets: []records.TransactionNoteOffset{{TopicId: input}}}}}})
		if counts := len(logs[0].Notes[0].Offsets) == 1; counts != c.count {
			t.Errorf("%s: the offset counts: %t", name, counts)
		}
	}
}

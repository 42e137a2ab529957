package transaction

import (
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
)

// gatedSet has the topics with a SYNC mirror.
type gatedSet []core.TopicID

func (s gatedSet) Gated(id core.TopicID) bool { return slices.Contains(s, id) }
func (gatedSet) Compacted(core.TopicID) bool  { return false }

func TestOpenTransactionIsNamedOnceAllItsTopicsAreGated(t *testing.T) { // X29
	w, first, second := newWorld(t), part(1, 0), part(2, 0)
	p := w.init(sink.id)
	w.do(AddPartitions{Ref: w.next(), ID: p.id, ProducerID: p.pid, Epoch: p.epoch, Partitions: []PartitionRecord{first, second}, Topics: gatedSet{}})
	if w.do(NameOpen{Topics: gatedSet{first.Topic}}); len(w.named) > 0 {
		t.Fatalf("it is named although one topic has no SYNC mirror: %+v", w.named)
	}
	w.restart()
	both := gatedSet{first.Topic, second.Topic}
	w.do(NameOpen{Topics: both})
	if w.do(NameOpen{Topics: both}); len(w.named) != 2 {
		t.Fatalf("got %+v, want one record for each partition", w.named)
	}

	copyOf := func(at PartitionRecord) Log {
		return Log{Partition: at, Opening: true, Armed: true, Open: []partition.OpenTxn{{ProducerID: p.pid, Epoch: p.epoch}},
			Notes: []partition.TxnNote{{TransactionNote: *w.named[0].Note}}}
	}
	for want, other := range map[Phase]Log{Ongoing: copyOf(second), PrepareAbort: {Partition: second, Opening: true}} {
		if found, _ := Resolve([]Log{copyOf(first), other}); found[0].Record.phase() != want {
			t.Errorf("beside the log %+v it is %v, want %v", other, found[0].Record.phase(), want)
		}
	}

	ref := w.next()
	w.do(AddPartitions{Ref: ref, ID: p.id, ProducerID: p.pid, Epoch: p.epoch, Partitions: []PartitionRecord{part(3, 0)}, Topics: both})
	if added, _ := reply[PartitionsAnswered](w, ref); added.Unannounced == nil || !added.Note.Partial {
		t.Errorf("a topic without a SYNC mirror is not announced: %+v", added)
	}
}

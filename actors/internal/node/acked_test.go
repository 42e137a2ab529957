package node_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"lockstep/actors/core"
	"lockstep/journal"
	"lockstep/journal/memory"
)

// slowSync is a volume that can hold back the completion of the next append to a partition.
type slowSync struct {
	journal.Volume
	holdNext atomic.Bool
	held     chan func()
}

func (v *slowSync) Append(s journal.Stream, entries []core.Entry, done journal.Done) journal.Seq {
	if !strings.HasPrefix(string(s), "partition/") || !v.holdNext.Swap(false) {
		return v.Volume.Append(s, entries, done)
	}
	return v.Volume.Append(s, entries, func(seq journal.Seq, err error) { v.held <- func() { done(seq, err) } })
}

func TestAckDoesNotWaitForTheSyncOfNewerBatches(t *testing.T) {
	volume := &slowSync{Volume: memory.New(memory.Options{}), held: make(chan func(), 1)}
	r := &rig{t: t, control: memory.New(memory.Options{}), stores: []journal.Volume{volume}}
	r.start()
	id := r.create("orders")
	leader := r.leader(id)
	registration := r.gate(id)
	first := r.send(leader, -1, "synced")
	r.eventually("the first batch is synced", func() bool { return leader.View().LEO == 1 })
	volume.holdNext.Store(true)
	second := r.send(leader, -1, "not synced")
	finishSync := <-volume.held
	defer finishSync()

	r.floor(id, registration, 1, 1)
	r.eventually("the first batch is answered", func() bool { return len(first) == 1 })
	r.wantAck(first)
	if v := leader.View(); v.Coming != 1 || v.LEO != 1 || len(second) != 0 {
		t.Fatalf("Coming %d, LEO %d, %d responses to the unsynced batch; want 1, 1, 0", v.Coming, v.LEO, len(second))
	}
}

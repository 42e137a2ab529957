package node_test

import (
	"slices"
	"sync/atomic"
	"testing"

	"lockstep/actors/core"
	"lockstep/journal"
	"lockstep/journal/memory"
)

// cachingVolume counts the batches that should not stay in its page cache.
type cachingVolume struct {
	*memory.Journal
	uncached atomic.Int32
}

func (v *cachingVolume) AppendUncached(s journal.Stream, entries []core.Entry, done journal.Done) journal.Seq {
	if slices.ContainsFunc(entries, func(e core.Entry) bool { return e.Kind == core.EntryBatch }) {
		v.uncached.Add(1)
	}
	return v.Append(s, entries, done)
}

func TestOnlyTheLeaderKeepsBatchesCached(t *testing.T) {
	r := &rig{t: t, control: memory.New(memory.Options{})}
	for range 3 {
		r.stores = append(r.stores, &cachingVolume{Journal: memory.New(memory.Options{})})
	}
	r.start()
	id := r.create("orders")
	leader := r.leader(id)
	r.mustAck(leader, "a")
	for i, store := range r.stores {
		replica, _ := r.replica(core.ReplicaID(i+1), id)
		if uncached := store.(*cachingVolume).uncached.Load() > 0; uncached == (replica == leader) {
			t.Errorf("broker %d: uncached is %t, leader is %t", i+1, uncached, replica == leader)
		}
	}
}

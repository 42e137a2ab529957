package node

import (
	"math/rand/v2"
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/shell"
)

func TestReplicaTableBehavesLikeAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	table, want := newReplicaTable(), map[core.PartitionID]*Replica{}
	for step := range 2000 {
		id := core.PartitionID{Topic: core.TopicID{byte(random.IntN(3))}, Index: random.Int32N(5) - 1}
		if got := table.get(id); got != want[id] {
			t.Fatalf("step %d: %v has the replica %p, want %p", step, id, got, want[id])
		}
		if id.Index >= 0 && random.IntN(2) == 0 {
			want[id] = &Replica{id: id}
			table.put(want[id])
		} else {
			delete(want, id)
			table.remove(id)
		}
		listed := slices.Collect(table.all(shell.Env{}))
		if table.count != len(want) || len(listed) != len(want) || slices.ContainsFunc(listed, func(r *Replica) bool { return want[r.id] != r }) {
			t.Fatalf("step %d: the table counts %d replicas and lists %d, want the %d that were put", step, table.count, len(listed), len(want))
		}
	}
	for r := range table.all(shell.Env{}) {
		table.remove(r.id)
	}
	if len(table.topics) != 0 {
		t.Errorf("%d topics are left without a replica", len(table.topics))
	}
}

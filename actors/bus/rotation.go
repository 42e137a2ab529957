package bus

import (
	"maps"
	"slices"

	"lockstep/actors/core"
)

// partitionsPerSweep bounds the idle partitions that one sweep looks at. Their floors and evidence also travel with
// fetches, so a large mirror needs no more repeats over NATS than a small one.
const partitionsPerSweep = 128

// rotation visits the keys of a map in turns.
type rotation[V any] struct{ left []core.PartitionID }

func (r *rotation[V]) sweep(all map[core.PartitionID]V, visit func(core.PartitionID, V)) {
	if len(r.left) == 0 {
		r.left = slices.SortedFunc(maps.Keys(all), comparePartitions)
	}
	n := min(len(r.left), partitionsPerSweep)
	for _, id := range r.left[:n] {
		if v, ok := all[id]; ok {
			visit(id, v)
		}
	}
	r.left = r.left[n:]
}

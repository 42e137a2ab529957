package node

import (
	"lockstep/actors/core/partition"
	"lockstep/journal"
	"lockstep/protocol/batch"
)

// A follower asks for the next part of its leader's log before the last one is on disk. These limits on the copied bytes
// that wait for the volume keep a slow disk from filling the heap. The partition machine repeats what is skipped.
const (
	pauseCopyingBytes  = 64 << 20
	discardCopiesBytes = 4 * pauseCopyingBytes // every partition may have one more response in flight
)

func (r *Replica) receiveCatchUp(copied partition.Replicate) {
	n, size := r.node, int64(sizeOf(copied.Batches))
	n.followerThrottle.charge(transfer{r.id, n.id}, copied.Batches)
	if n.copyBacklog.Load() >= discardCopiesBytes {
		return
	}
	n.copyBacklog.Add(size)
	r.partition.Tell(copied)
	// An append without entries writes nothing, and completes after all earlier writes.
	r.store.Append(bootsStream, nil, func(journal.Seq, error) { n.copyBacklog.Add(-size) })
}

func sizeOf(batches []batch.Batch) (size int) {
	for _, b := range batches {
		size += len(b.Bytes)
	}
	return size
}

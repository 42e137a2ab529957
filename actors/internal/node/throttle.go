package node

import (
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/internal/throttle"
	"lockstep/protocol/batch"
)

// throttleRetry is how long a throttle waits for budget, or for the result of a read, before it looks again.
const throttleRetry = 200 * time.Millisecond

// transfer is the catch-up of one follower.
type transfer struct {
	id       core.PartitionID
	follower core.ReplicaID
}

// catchUpThrottle is one side of Kafka's replication throttle. Bytes are charged after they were read, so throttled
// reads take turns. Its state belongs to the broker's io goroutine, on which all reads run.
type catchUpThrottle struct {
	node   *Node
	side   string // "leader" or "follower"
	bucket throttle.Bucket
	queue  []transfer
	reads  map[transfer]func(maxBytes int) // the newest of each queued transfer; nil if it is obsolete
	busy   bool
	turn   int // invalidates older timers
}

// applies exempts followers in the ISR, as Kafka does, because acks wait for them.
func (t *catchUpThrottle) applies(to transfer) bool {
	img := t.node.Image()
	p, known := img.Partition(to.id)
	if !known || slices.Contains(p.ISR, to.follower) {
		return false
	}
	list, set := img.Topics[to.id.Topic].Config[t.side+".replication.throttled.replicas"]
	return set && controller.NamesReplica(list, to.id.Index, t.node.id)
}

func (t *catchUpThrottle) take(bytes int) (available int64) {
	n := t.node
	return t.bucket.Take(int64(bytes), n.Layers(n.Image(), nil).Number(t.side+".replication.throttled.rate"), n.system.Clock.Now().Mono)
}

// admit runs read as soon as the throttle allows it.
func (t *catchUpThrottle) admit(to transfer, read func(maxBytes int)) {
	t.node.io.Post(func() {
		if !t.applies(to) {
			t.cancel(to)
			read(catchUpBytes)
			return
		}
		if t.reads == nil {
			t.reads = map[transfer]func(int){}
		}
		if _, queued := t.reads[to]; !queued {
			t.queue = append(t.queue, to)
		}
		if t.reads[to] = read; !t.busy {
			t.next()
		}
	})
}

// charge accounts for the result of a read.
func (t *catchUpThrottle) charge(to transfer, batches []batch.Batch) {
	if !t.applies(to) {
		return
	}
	size := sizeOf(batches)
	t.node.io.Post(func() {
		t.take(size)
		t.cancel(to) // a retry would read the same batches again
		t.next()
	})
}

func (t *catchUpThrottle) cancel(to transfer) {
	if t.reads[to] != nil {
		t.reads[to] = nil
	}
}

func (t *catchUpThrottle) next() {
	t.turn++
	if t.busy = len(t.queue) > 0; !t.busy {
		return
	}
	if room, read := t.take(0), t.reads[t.queue[0]]; room > 0 || read == nil {
		delete(t.reads, t.queue[0])
		if t.queue = t.queue[1:]; read == nil {
			t.next()
			return
		}
		read(int(min(room, catchUpBytes)))
	}
	turn := t.turn
	t.node.system.After(throttleRetry, func() {
		t.node.io.Post(func() {
			if t.turn == turn {
				t.next()
			}
		})
	})
}

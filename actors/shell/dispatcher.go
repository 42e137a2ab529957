package shell

import "sync"

// activationsPerWorker is how many mailboxes a goroutine runs before it ends, which lets other goroutines have a turn.
const activationsPerWorker = 32

// dispatcher queues mailbox activations, so that waking all actors at once does not cost a goroutine and a stack for each.
// While the queue is not empty, a fresh worker is always on its way. An actor that blocks therefore holds up no other.
type dispatcher struct {
	mu       sync.Mutex
	queue    []func()
	starting bool // a worker has been started and has taken nothing yet
}

// Throughput is how many messages a mailbox handles before it yields; 300 is protoactor's default.
func (*dispatcher) Throughput() int { return 300 }

// Schedule implements actor.Dispatcher.
func (d *dispatcher) Schedule(run func()) {
	d.mu.Lock()
	d.queue = append(d.queue, run)
	d.unlock()
}

// unlock releases d.mu and starts a worker if the queue needs one.
func (d *dispatcher) unlock() {
	start := len(d.queue) > 0 && !d.starting
	d.starting = d.starting || start
	d.mu.Unlock()
	if start {
		go d.work()
	}
}

func (d *dispatcher) work() {
	growStack(0) // far cheaper than copying a deep stack several times in the middle of a decision
	for n := range activationsPerWorker {
		d.mu.Lock()
		if n == 0 {
			d.starting = false
		}
		if len(d.queue) == 0 {
			d.mu.Unlock()
			return
		}
		run := d.queue[0]
		d.queue[0], d.queue = nil, d.queue[1:]
		d.unlock()
		run()
	}
}

// growStack has a frame that needs a 16 KiB stack, the largest size that the runtime caches per processor.
// The variable index keeps the compiler from removing the frame.
//
//go:noinline
func growStack(i int) byte {
	var frame [8 << 10]byte
	return frame[i]
}

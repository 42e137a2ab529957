package shell

// dispatcher starts a goroutine per mailbox activation, like protoactor's default, but grows its stack first.
// Growing an empty stack once is far cheaper than copying a deep one several times in the middle of a decision.
type dispatcher struct{}

// Throughput is how many messages a mailbox handles before it yields; 300 is protoactor's default.
func (dispatcher) Throughput() int { return 300 }

// Schedule implements actor.Dispatcher.
func (dispatcher) Schedule(run func()) {
	go func() {
		growStack(0)
		run()
	}()
}

// growStack has a frame that needs a 16 KiB stack, the largest size that the runtime caches per processor.
// The variable index keeps the compiler from removing the frame.
//
//go:noinline
func growStack(i int) byte {
	var frame [8 << 10]byte
	return frame[i]
}

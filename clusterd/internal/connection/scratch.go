package connection

import (
	"math/bits"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/messages"
)

// maxScratchBits bounds the pooled memory of one response at 16 MiB. A render function may discard much of what it
// reads, and pooled buffers cannot be collected until it is done.
const maxScratchBits = 24

// scratchPools has buffers of 1<<i bytes at index i.
var scratchPools [maxScratchBits + 1]sync.Pool

// Scratch is the pooled memory that a response refers to. It is not safe for concurrent use.
type Scratch struct {
	buffers []*[]byte
	bytes   int
}

// Scratch returns length bytes with arbitrary content. Only the render function may call it. The memory is reused once
// the response is written, or the render function has returned false.
func (s *Slot) Scratch(length int) []byte { return s.scratch.Get(length) }

// Adopt makes memory that was filled earlier part of the slot's. Only the render function may call it.
func (s *Slot) Adopt(memory Scratch) {
	s.scratch.buffers, s.scratch.bytes = append(s.scratch.buffers, memory.buffers...), s.scratch.bytes+memory.bytes
}

// Get returns length bytes with arbitrary content.
func (s *Scratch) Get(length int) []byte {
	class := bits.Len(uint(max(length, 1) - 1))
	if s.bytes+1<<class > 1<<maxScratchBits {
		return make([]byte, length)
	}
	buf, ok := scratchPools[class].Get().(*[]byte)
	if !ok {
		buf = new(make([]byte, 1<<class))
	}
	s.buffers, s.bytes = append(s.buffers, buf), s.bytes+len(*buf)
	return (*buf)[:length:length]
}

func (s *Scratch) release() {
	for _, buf := range s.buffers {
		scratchPools[bits.TrailingZeros(uint(len(*buf)))].Put(buf)
	}
	*s = Scratch{}
}

// sizeHint estimates the encoded size of a fetch response, so that its buffer grows once instead of once per partition.
func sizeHint(response kmsg.Response) (bytes int) {
	const perEntry = 128
	if fetch, ok := response.(*messages.FetchResponse); ok {
		for i := range fetch.Responses {
			for j := range fetch.Responses[i].Partitions {
				bytes += perEntry + len(fetch.Responses[i].Partitions[j].Records)
			}
		}
	}
	return bytes
}

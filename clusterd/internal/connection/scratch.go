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

// scratch is the pooled memory that a response refers to. Only the writer's goroutine uses it.
type scratch struct {
	buffers []*[]byte
	bytes   int
}

// Scratch returns length bytes with arbitrary content. Only the render function may call it. The memory is reused once
// the response is encoded, or the render function has returned false.
func (s *Slot) Scratch(length int) []byte {
	class := bits.Len(uint(max(length, 1) - 1))
	if s.scratch.bytes+1<<class > 1<<maxScratchBits {
		return make([]byte, length)
	}
	buf, ok := scratchPools[class].Get().(*[]byte)
	if !ok {
		buf = new(make([]byte, 1<<class))
	}
	s.scratch.buffers, s.scratch.bytes = append(s.scratch.buffers, buf), s.scratch.bytes+len(*buf)
	return (*buf)[:length:length]
}

func (s *scratch) release() {
	for _, buf := range s.buffers {
		scratchPools[bits.TrailingZeros(uint(len(*buf)))].Put(buf)
	}
	*s = scratch{}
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

package journal

import "lockstep/actors/core"

// PackedReader is implemented by Volumes that can read into the caller's memory.
type PackedReader interface {
	// ReadPacked is ReadBatches, but the batches lie back to back in one buffer, so do not append to their Bytes.
	// buffer must return a slice of the given length, with any content. It is called again if the read is retried.
	ReadPacked(s Stream, from core.Offset, max int, buffer func(length int) []byte) ([]StoredBatch, error)
}

// Prefetcher is implemented by Volumes that can read batches before they are needed.
type Prefetcher interface {
	// Prefetch is ReadPacked. Later, without reading, current reports whether the same call would return the same batches.
	Prefetch(s Stream, from core.Offset, max int, buffer func(length int) []byte) (batches []StoredBatch, current func() bool, err error)
}

// Concat returns the bytes of the batches as one read-only slice. It copies them into a new buffer unless they already
// lie back to back.
func Concat(batches []StoredBatch, buffer func(length int) []byte) []byte {
	if len(batches) == 0 {
		return []byte{}
	}
	first, total, packed := batches[0].Bytes, 0, true
	for _, b := range batches {
		end := total + len(b.Bytes)
		packed = packed && total < end && end <= cap(first) && &first[:end][total] == &b.Bytes[0]
		total = end
	}
	if packed {
		return first[:total:total]
	}
	joined := buffer(total)[:0]
	for _, b := range batches {
		joined = append(joined, b.Bytes...)
	}
	return joined
}

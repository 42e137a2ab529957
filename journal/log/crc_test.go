package log

import (
	"hash/crc32"
	"math/rand/v2"
	"testing"
)

func TestASharedCRCEqualsThePlainOne(t *testing.T) {
	source := rand.NewChaCha8([32]byte{1})
	random, data := rand.New(source), make([]byte, 4<<20)
	_, _ = source.Read(data) // never fails
	sizes := []int{0, sharedCRCMin - 1, sharedCRCMin, len(data)}
	for range 20 {
		sizes = append(sizes, random.IntN(len(data)))
	}
	for _, size := range sizes {
		for _, header := range []uint32{0, random.Uint32(), random.Uint32()} {
			if got, want := appendCRC(header, data[:size]), crc32.Update(header, castagnoli, data[:size]); got != want {
				t.Errorf("%d bytes after CRC %08x: got %08x, want %08x", size, header, got, want)
			}
		}
	}
}

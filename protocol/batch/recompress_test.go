package batch

import (
	"bytes"
	"slices"
	"testing"

	"lockstep/protocol/perr"
	"lockstep/testkit/decoding"
)

func TestRecompressChangesOnlyTheCodec(t *testing.T) {
	const transactional = 0x10
	want := Build(Batch{ProducerID: 7, ProducerEpoch: 2, BaseSequence: 11, Attributes: transactional}, someRecords(100, 800))
	for from := None; from <= Zstd; from++ {
		sent := compressed(t, want, from, true)
		for _, to := range []Compression{{None, 0}, {Snappy, 0}, {Gzip, -1}, {Gzip, 1}, {LZ4, 1}, {LZ4, 9}, {LZ4, 17}, {Zstd, -131072}, {Zstd, 3}, {Zstd, 22}} {
			stored, bad := sent.Recompress(to, Rules{})
			if bad != nil || stored.Codec() != to.Codec || Validate(stored) != nil {
				t.Fatalf("%s to %v: %s, %v, %v", from, to, stored.Codec(), bad, Validate(stored))
			}
			if from == to.Codec && !bytes.Equal(stored.Bytes, sent.Bytes) {
				t.Errorf("%s was rewritten in its own codec", from)
			}
			if back, bad := stored.Recompress(Compression{}, Rules{}); bad != nil || !bytes.Equal(back.Bytes, want.Bytes) {
				t.Errorf("%s to %v changed the batch: %v", from, to, bad)
			}
		}
	}
}

func TestRecompressKeepsToTheSizeLimits(t *testing.T) {
	b := Build(plain, []Record{{Value: make([]byte, 2000)}})
	if _, bad := compressed(t, b, Gzip, false).Recompress(Compression{}, Rules{MaxBytes: 1000}); bad == nil || bad.Code != perr.MessageTooLarge {
		t.Errorf("growing past max.message.bytes: %v", bad)
	}
	if stored, bad := b.Recompress(Compression{Codec: Gzip}, Rules{MaxDecompressed: 1000}); bad != nil || stored.Codec() != None {
		t.Errorf("a batch too large to decompress was stored as %s: %v", stored.Codec(), bad)
	}
}

// streamedZstd writes the frame header of a streaming compressor, with a window and no content size, and one raw block.
func streamedZstd(b Batch, windowLog byte) Batch {
	records := b.Bytes[HeaderLen:]
	block := len(records)<<3 | 1
	frame := []byte{0x28, 0xb5, 0x2f, 0xfd, 0, (windowLog - 10) << 3, byte(block), byte(block >> 8), byte(block >> 16)}
	p := slices.Concat(b.Bytes[:HeaderLen], frame, records)
	p[posAttributes+1] |= byte(Zstd)
	return resealed(p)
}

func TestStreamedZstdOfTheHighestLevels(t *testing.T) {
	want := Build(plain, someRecords(10, 100))
	for level, windowLog := range map[int]byte{21: 26, 22: 27} {
		b := streamedZstd(want, windowLog)
		var bad *Invalid
		if allocated := decoding.Allocated(func() { _, bad = Produced(b.Bytes, Rules{Version: 9}) }); bad != nil || allocated > 8<<20 {
			t.Fatalf("level %d: %v, %d bytes allocated", level, bad, allocated)
		}
		if got, bad := b.Recompress(Compression{}, Rules{}); bad != nil || !bytes.Equal(got.Bytes, want.Bytes) {
			t.Errorf("level %d decodes to other records: %v", level, bad)
		}
		if _, bad := Produced(b.Bytes, Rules{Version: 9, MaxDecompressed: 500}); bad == nil || bad.Code != perr.MessageTooLarge {
			t.Errorf("level %d past the limit: %v", level, bad)
		}
	}
	if _, bad := Produced(streamedZstd(want, 28).Bytes, Rules{Version: 9}); bad == nil {
		t.Error("accepted a window that libzstd consumers refuse")
	}
}

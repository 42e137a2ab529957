package front

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/protocol/batch"
	"lockstep/protocol/perr"
)

func TestLeaderRecompressesToTheTopicCodec(t *testing.T) {
	h := newHouse(t, 1)
	for name, want := range map[string]batch.Codec{"producer": batch.Gzip, "uncompressed": batch.None, "snappy": batch.Snappy, "lz4": batch.LZ4, "zstd": batch.Zstd} {
		topic := h.create(name, 1, 1, map[string]*string{"compression.type": &name})
		records := values(strings.Repeat("v", 500), 50)
		h.produce(name, records, kgo.ProducerBatchCompression(kgo.GzipCompression()))
		stored, _, err := batch.Parse(h.fetch(fetchRequest(1<<20, ask{topic: [16]byte(topic.ID)}), 13)[0].Records)
		if err != nil || stored.Codec() != want {
			t.Errorf("%s: stored as %s, %v", name, stored.Codec(), err)
		}
		wantEqual(t, name, h.consume(name, len(records)), sortedValues(records))
	}
}

func TestGrowthByRecompressionIsBounded(t *testing.T) {
	h := newHouse(t, 1)
	h.create("t", 1, 1, map[string]*string{"compression.type": new("uncompressed")})
	b, bad := batch.Build(batch.Batch{ProducerID: 7}, []batch.Record{{Value: make([]byte, 10_000)}}).Recompress(batch.Compression{Codec: batch.Gzip}, batch.Rules{})
	if bad != nil {
		t.Fatal(bad)
	}
	budget := &h.memory.Recompressed
	budget.Force(ProcessBytes)
	if got := h.produceOnce("t", 9, -1, b.Bytes); perr.Code(got.ErrorCode) != perr.RequestTimedOut {
		t.Errorf("with no memory left: %s", perr.Code(got.ErrorCode))
	}
	budget.Give(ProcessBytes)
	for range 2 { // the second is a duplicate
		if got := h.produceOnce("t", 9, -1, b.Bytes); got.ErrorCode != 0 || got.BaseOffset != 0 || budget.Held() != 0 {
			t.Errorf("retry: %s at offset %d, %d bytes still held", perr.Code(got.ErrorCode), got.BaseOffset, budget.Held())
		}
	}
}

package front

import (
	"fmt"
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/protocol/batch"
	"lockstep/protocol/records"
)

// given describes the response to a fetch of partition 0: its batches, with a star for a note, then the HW and the LSO.
func (h *house) given(a ask, version int16, isolation int8) string {
	h.t.Helper()
	r := fetchRequest(1<<20, a)
	r.Topics[0].Topic, r.IsolationLevel = "t", isolation
	part := h.fetch(r, version)[0]
	var text strings.Builder
	for rest := part.Records; len(rest) > 0; {
		b, next, err := batch.Parse(rest)
		if err != nil || batch.Validate(b) != nil {
			h.t.Fatalf("batch at %d: %v, %v", b.BaseOffset, err, batch.Validate(b))
		}
		fmt.Fprint(&text, b.BaseOffset)
		if _, noted := b.TransactionNote(); noted {
			text.WriteString("*")
		}
		text.WriteString(" ")
		rest = next
	}
	return fmt.Sprintf("%send %d stable %d", &text, part.HighWatermark, part.LastStableOffset)
}

func TestOnlyMirrorsSeePrivateBatches(t *testing.T) {
	h := newHouse(t, 1)
	id := h.fill("t", 1, 10)
	r := h.leaderOf(core.PartitionID{Topic: id})
	note := records.TransactionNote{TransactionalId: "secret", ProducerId: 7, Number: 1}
	announce := func() {
		h.asked(r, func(ref core.RequestID) partition.Command { return partition.AnnounceOffsets{Ref: ref, Note: note} })
	}
	want := func(from int64, isolation int8, consumer, mirror string) {
		t.Helper()
		waitFor(t, "the high watermark", func() bool { v := h.leaderOf(r.ID()).View(); return v.Confirms && v.HW == v.LEO })
		for version, want := range map[int16]string{4: consumer, 18: consumer, 20: mirror} {
			if got := h.given(ask{topic: id, offset: from}, version, isolation); got != want {
				t.Errorf("version %d from %d: %q, want %q", version, from, got, want)
			}
		}
	}
	wantOffsets := func(isolation int8, latest, newest, afterFirst int64) {
		t.Helper()
		first := h.listOffset("t", 0).Timestamp
		if got := h.listOffsetAt("t", 7, isolation, askLatest, askMaxTimestamp, first+1); got[0].Offset != latest || got[1].Offset != newest || got[2].Offset != afterFirst {
			t.Errorf("offsets %+v, want %d, %d and %d", got, latest, newest, afterFirst)
		}
	}

	announce()
	announce()
	want(0, 0, "0 end 1 stable 1", "0 1* 2* end 3 stable 3")
	want(1, 0, "end 1 stable 1", "1* 2* end 3 stable 3")
	want(3, 0, "end 3 stable 3", "end 3 stable 3")
	wantOffsets(0, 1, 0, -1)

	h.inTxn(r, 7, 0, "open")
	want(1, 0, "3 end 4 stable 1", "1* 2* 3 end 4 stable 3")
	want(1, 1, "end 4 stable 1", "1* 2* end 4 stable 3")
	wantOffsets(1, 1, 0, -1)
	if got := h.given(ask{topic: id, offset: 1, maxBytes: 1}, 11, 0); got != "3 end 4 stable 1" {
		t.Errorf("one batch at a time: %q", got)
	}

	h.asked(r, func(ref core.RequestID) partition.Command {
		return partition.WriteMarker{Ref: ref, Epoch: r.View().Epoch, ProducerID: 7, Commit: true, Note: &note}
	})
	announce()
	for range 2 { // from memory, then from the disk
		want(0, 1, "0 3 4 end 5 stable 5", "0 1* 2* 3 4* 5* end 6 stable 6")
		wantOffsets(1, 5, 4, 4)
		h.restart()
	}
}

// KafkaJS and Sarama 1.28 repeat a fetch that brought no record. Compaction keeps an empty batch for each producer.
func TestOneBatchAtATimePassesEmptiedProducers(t *testing.T) {
	h := compacting(t, 1)
	h.create("t", 1, 1, compacted())
	const producers = skipReads + 6
	for producer := range int64(producers) {
		b := batch.Build(batch.Batch{ProducerID: producer}, []batch.Record{{Timestamp: stamps.Add(1), Key: []byte("a"), Value: []byte("old")}})
		if got := h.produceOnce("t", 9, -1, b.Bytes); got.ErrorCode != 0 {
			t.Fatalf("producer %d: %+v", producer, got)
		}
	}
	c := h.client()
	h.put(c, "t", "a=new")
	end := h.put(c, "t", "end=1")
	h.becomes("t", end, fmt.Sprintf("%d:a=new %d:end=1", producers, end))
	if got, want := h.given(ask{topic: h.topic("t"), maxBytes: 1}, 11, 1), fmt.Sprintf("%d end %d stable %[2]d", producers, end+1); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

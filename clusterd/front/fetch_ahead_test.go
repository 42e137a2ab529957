package front

import (
	"bytes"
	"sync/atomic"
	"testing"

	"lockstep/actors/core"
	"lockstep/journal"
	"lockstep/journal/journaltest"
	"lockstep/journal/volume"
	"lockstep/protocol/messages"
	"lockstep/testkit/testenv"
)

// countingVolume counts the disk reads that a fetch has to wait for.
type countingVolume struct {
	*volume.Volume
	reads atomic.Int64
}

func (v *countingVolume) ReadPacked(s journal.Stream, from core.Offset, max int, buffer func(int) []byte) ([]journal.StoredBatch, error) {
	v.reads.Add(1)
	return v.Volume.ReadPacked(s, from, max, buffer)
}

func TestCatchUpFetchesAreReadAhead(t *testing.T) {
	testenv.Waits(t)
	v, err := volume.Open(volume.Options{Dir: t.TempDir(), Cluster: "dc1", Broker: 1, SegmentBytes: 4 << 20})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(v.Abandon)
	h, disk := newHouse(t, 1), &countingVolume{Volume: v}
	h.disk = disk
	h.restart()
	const batches, batchBytes = 12, 100 << 10
	id := h.fill("t", batches, batchBytes)
	h.restart() // empties the tail cache
	waitFor(t, "the leader", func() bool { return h.listOffset("t", askLatest).Offset == batches })
	streams, err := v.Streams("partition/")
	if err != nil || len(streams) != 1 {
		t.Fatalf("streams %v: %v", streams, err)
	}

	c := dial(t, h.addrs[0])
	fetch := func(what string, offset core.Offset, maxBytes int32) (reads int64) {
		t.Helper()
		before, req := disk.reads.Load(), fetchRequest(50<<20, ask{topic: id, offset: int64(offset), maxBytes: maxBytes})
		sendRequest(t, c, 1, req, 13)
		_, body := readResponse(t, c)
		got := decodeStrictly(t, req, body).(*messages.FetchResponse).Responses[0].Partitions[0].Records
		want, err := v.ReadBatches(streams[0], offset, int(maxBytes))
		if err != nil || !bytes.Equal(got, journal.Concat(want, func(n int) []byte { return make([]byte, n) })) {
			t.Fatalf("%s: the %d bytes of the response are not those of the log (error %v)", what, len(got), err)
		}
		// The response has been written, so what is held once its charge is returned was read ahead.
		waitFor(t, "the read-ahead", func() bool { return h.fronts[0].inFlight() == 0 && h.memory.Responses.Held() > 0 })
		return disk.reads.Load() - before
	}
	const two = 2*batchBytes + 1000
	fetch("the first fetch", 0, two)
	if reads := fetch("the next fetch", 2, two); reads != 0 {
		t.Errorf("the next fetch waited for %d reads", reads)
	}
	fetch("a seek", 1, two)
	fetch("a lower limit", 3, two/2)
	other, err := v.ReadBatches(streams[0], 4, 0)
	if err != nil {
		t.Fatal(err)
	}
	rewritten := journaltest.Replace(4, 4, 0)
	rewritten.Payload = bytes.ReplaceAll(other[0].Bytes, []byte("xxxx"), []byte("yyyy"))
	journaltest.Append(t, v, streams[0], rewritten)
	fetch("a batch that was replaced after it was read ahead", 4, two/2)
	waitFor(t, "the unused read-ahead to expire", func() bool { return h.memory.Responses.Held() == 0 })
}

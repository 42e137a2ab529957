package volume

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"reflect"
	"testing"

	"lockstep/actors/core"
	"lockstep/journal"
	"lockstep/journal/journaltest"
	"lockstep/journal/log"
)

func dirtyBuffer(length int) []byte { return bytes.Repeat([]byte{0xee}, length)[:length:length] }

func TestReadPackedEqualsReadBatches(t *testing.T) {
	v := mustOpen(t, newRig(t, 1).options()[0])
	defer v.Abandon()
	const batches = 200
	random := rand.New(rand.NewPCG(1, 2))
	for offset := range core.Offset(batches) {
		gap := journaltest.Event(string(make([]byte, 1+random.IntN(2)*random.IntN(6000))))
		journaltest.Append(t, v, part, journaltest.Batch(offset, offset, random.IntN(3000)), gap)
	}
	for from := range core.Offset(batches) {
		limit := random.IntN(40_000)
		want, wantErr := v.ReadBatches(part, from, limit)
		got, err := v.ReadPacked(part, from, limit, dirtyBuffer)
		if err := errors.Join(err, wantErr); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("offset %d, limit %d: the reads differ (error %v)", from, limit, err)
		}
		// A nil buffer function shows that packed batches are not copied.
		if !bytes.Equal(journal.Concat(got, nil), journal.Concat(want, dirtyBuffer)) {
			t.Fatalf("offset %d: the concatenations differ", from)
		}
		if len(got) > 2 {
			joined := journal.Concat([]journal.StoredBatch{got[0], got[2]}, dirtyBuffer)
			if !bytes.Equal(joined, append(want[0].Bytes, want[2].Bytes...)) {
				t.Fatalf("offset %d: Concat did not skip the batch that was left out", from)
			}
		}
	}
}

func TestReadPackedVerifiesEveryBatch(t *testing.T) {
	g := newRig(t, 1)
	v := mustOpen(t, g.options()[0])
	defer v.Abandon()
	journaltest.Append(t, v, part, journaltest.Batch(0, 0, 900), journaltest.Batch(1, 1, 900), journaltest.Batch(2, 2, 900))
	segment := log.SegmentName(1)
	g.dirs[0].Flip(segment, int64(bytes.Index(g.dirs[0].Bytes(segment), []byte("batch 1-1"))), 1)
	var damage *log.Damage
	if got, err := v.ReadPacked(part, 0, 1<<20, dirtyBuffer); !errors.As(err, &damage) {
		t.Fatalf("read %d batches, error %v", len(got), err)
	}
}

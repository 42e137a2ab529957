package audit

import (
	"bytes"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/journal"
	"lockstep/journal/log"
	"lockstep/journal/volume"
	"lockstep/testkit/testenv"
)

// The volume's own index is the reference: both must see the same after truncation, compaction, trims and recycling.
func TestReaderAgreesWithTheVolume(t *testing.T) {
	const batches, ledger = journal.Stream("partition/t/0/1"), journal.Stream("ledger/t/0")
	options := volume.Options{Dir: t.TempDir(), Cluster: "east", Broker: 1, SegmentBytes: 128 << 10, Durability: log.OS, Retention: -1}
	v, err := volume.Open(options)
	testenv.Must(t, err)
	defer func() { testenv.Must(t, v.Close()) }()
	random := rand.New(rand.NewPCG(1, 2))
	write := func(s journal.Stream, op core.IndexOp, base core.Offset, size int) {
		done := make(chan error, 1)
		payload := bytes.Repeat([]byte{byte(random.Uint32())}, size)
		v.Append(s, []core.Entry{{Kind: core.EntryBatch, Op: op, Base: base, Last: base + 1, Payload: payload}}, func(_ journal.Seq, err error) { done <- err })
		testenv.Must(t, <-done)
	}
	var end core.Offset
	for round := range 8 {
		for step := range 100 {
			write(ledger, core.IndexNone, 0, 20)
			switch earlier := max(0, end-2*core.Offset(1+random.IntN(5))); {
			case step%13 == 12:
				end = earlier
				write(batches, core.IndexTruncate, end, 1)
			case step%2 == 1 && end > 0:
				write(batches, core.IndexReplace, earlier, 10)
			default:
				write(batches, core.IndexAdd, end, 1+random.IntN(12_000))
				end += 2
			}
			if step == 50 {
				v.Snapshot(batches, []byte("state"), nil)
				v.Snapshot(ledger, []byte("state"), nil)
			}
		}
		_, err = v.Trim(ledger, math.MaxInt64)
		testenv.Must(t, err)
		testenv.Must(t, v.Clean())
		if round%2 == 1 {
			_, err = WriteIndexes(t.Context(), options.Dir, 0)
			testenv.Must(t, err)
		}
		if round == 6 {
			testenv.Must(t, v.Close())
			options.Rebuild = true
			v, err = volume.Open(options)
			testenv.Must(t, err)
		}

		r, err := Open(t.Context(), options.Dir, ReadOptions{})
		testenv.Must(t, err)
		defer r.Close()
		if len(r.Problems) > 0 || round%2 == 1 && r.segments[0].built != nil {
			t.Fatalf("round %d: problems %q, or a stored index was not used", round, r.Problems)
		}
		if round%3 == 0 {
			r.Preload("partition/t/", "ledger/")
		}
		s, err := r.Stream(batches)
		testenv.Must(t, err)
		got, err := s.Batches(end/3, end+10)
		testenv.Must(t, err)
		want, err := v.ReadBatches(batches, end/3, math.MaxInt32)
		testenv.Must(t, err)
		if !slices.EqualFunc(got, want, func(f Frame, b journal.StoredBatch) bool {
			entry, err := s.Read(f)
			return err == nil && f.Base == b.Base && bytes.Equal(entry.Payload, b.Bytes)
		}) {
			t.Fatalf("round %d: the %d batches differ from the volume's %d", round, len(got), len(want))
		}

		var read, replayed []journal.Seq
		s, err = r.Stream(ledger)
		testenv.Must(t, err)
		testenv.Must(t, s.Entries(s.Dropped+1, s.Last, func(seq journal.Seq, _ core.Entry) error { read = append(read, seq); return nil }))
		restored := false
		testenv.Must(t, v.Replay(ledger, func([]byte) error { restored = true; return nil },
			func(seq journal.Seq, _ core.Entry) error { replayed = append(replayed, seq); return nil }))
		if len(read) != 49 || !slices.Equal(read, replayed) || !restored {
			t.Fatalf("round %d: a trim must leave the snapshot (%v) and the 49 entries after it: read %v, replayed %v", round, restored, read, replayed)
		}
	}
}

func FuzzSegmentIndex(f *testing.F) {
	builder := newIndexBuilder(log.SegmentHeader{Number: 1, First: 1})
	builder.add(&log.GroupHeader{}, &log.Record{Type: log.RecordEntry, Stream: "a", Seq: 7, Index: 1})
	f.Add(builder.encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		x := segmentIndex{io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))}
		head, _ := x.head()
		_ = x.seek(int(head.Streams), "", func(name journal.Stream, s slot) bool {
			return nil == x.frames(1, s, func(frame Frame) {
				if name != "a" || frame.Seq != 7 {
					t.Fatalf("a changed index passed its checksums: %s %+v", name, frame)
				}
			})
		})
	})
}

func TestDamagedIndexNeverHidesAStream(t *testing.T) {
	builder, names := newIndexBuilder(log.SegmentHeader{Number: 1, First: 1}), []journal.Stream{"", "a/1", "a/10", "a/2", "b"}
	for _, name := range names {
		builder.add(&log.GroupHeader{}, &log.Record{Stream: name})
	}
	for i := range builder.encode() {
		data := builder.encode()
		data[i] ^= 0x21
		x := segmentIndex{io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))}
		for _, name := range names {
			found := false
			if err := x.seek(len(names), name, func(s journal.Stream, _ slot) bool { found = s == name; return false }); err == nil && !found {
				t.Fatalf("damage to byte %d hides stream %q", i, name)
			}
		}
	}
}

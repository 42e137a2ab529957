package volume

import (
	"bytes"
	"errors"
	"testing"

	"lockstep/actors/core"
	"lockstep/journal/journaltest"
	"lockstep/journal/vfs"
)

// preallocatingFS adds Preallocate to a write barrier and counts the calls.
type preallocatingFS struct {
	vfs.FS
	err   error
	calls int
}

type preallocatingFile struct {
	vfs.File
	dir *preallocatingFS
}

func (d *preallocatingFS) Create(name string) (vfs.File, error) {
	f, err := d.FS.Create(name)
	return preallocatingFile{f, d}, err
}

func (f preallocatingFile) Preallocate(size int64) error {
	if f.dir.calls++; f.dir.err != nil {
		return f.dir.err
	}
	return f.WriteAt([][]byte{{0}}, size-1)
}

func TestBulkLoadThenSmallWritesSurviveAPowerLoss(t *testing.T) {
	const segmentBytes = 1 << 20
	for _, refusal := range []error{nil, errors.ErrUnsupported} {
		g := newRig(t, 1)
		options, dir := g.options()[0], &preallocatingFS{FS: g.dirs[0], err: refusal}
		options.SegmentBytes, options.LogDir = segmentBytes, dir
		v, err := Open(options)
		if err != nil {
			t.Fatal(err)
		}
		var written []core.Entry
		for _, phase := range []struct {
			batches, bytes int
			preallocates   bool
		}{{140, 8 << 10, false}, {10, 300 << 10, true}, {250, 8 << 10, false}} {
			dir.calls = 0
			for range phase.batches {
				offset := core.Offset(len(written))
				written = append(written, journaltest.Batch(offset, offset, phase.bytes))
				journaltest.Append(t, v, part, written[offset])
			}
			// The choice follows the previous segment, so one call may belong to the phase before.
			if dir.calls > 1 != phase.preallocates {
				t.Errorf("batches of %d bytes: %d segments were preallocated", phase.bytes, dir.calls)
			}
		}
		v.Abandon()
		g.crash(func() bool { return false }, true)
		options.LogDir, options.BootID = g.dirs[0], "after the power loss"
		if v, err = Open(options); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(v.Abandon)
		got, err := v.ReadBatches(part, 0, 1<<30)
		if err != nil || len(got) != len(written) {
			t.Fatalf("read %d of %d batches: %v", len(got), len(written), err)
		}
		for i := range got {
			if !bytes.Equal(got[i].Bytes, written[i].Payload) {
				t.Fatalf("batch %d differs", i)
			}
		}
		segments, _ := v.log.Segments()
		for _, n := range segments {
			if size := v.log.SegmentBytes(n); size != segmentBytes {
				t.Errorf("segment %d has %d bytes", n, size)
			}
		}
	}
}

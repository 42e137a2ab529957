package volume

import (
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"lockstep/actors/core"
	"lockstep/journal"
	"lockstep/journal/journaltest"
	"lockstep/journal/vfs"
	"lockstep/testkit/testenv"
)

const neighbour = journal.Stream("partition/neighbour/0/broker-1")

// interleave gives part two thirds of every segment and neighbour the rest.
func interleave(t *testing.T, v *Volume, batches core.Offset) {
	t.Helper()
	for offset := range batches {
		v.Append(neighbour, []core.Entry{journaltest.Batch(offset, offset, 1000)}, nil)
		v.Append(part, []core.Entry{journaltest.Batch(offset, offset, 2000)}, nil)
	}
	flush(t, v)
}

func flush(t *testing.T, v *Volume) {
	t.Helper()
	testenv.Must(t, errors.Join(appended(v, journaltest.Event("flush")), v.behind.drain()))
}

func expectBatches(t *testing.T, v *Volume, want int) {
	t.Helper()
	if got, err := v.ReadBatches(part, 0, 1<<30); err != nil || len(got) != want {
		t.Errorf("read %d batches, want %d: %v", len(got), want, err)
	}
}

func bytesAfterClean(t *testing.T, v *Volume) (total int64) {
	t.Helper()
	flush(t, v)
	testenv.Must(t, v.Clean())
	numbers, _ := v.log.Segments()
	for _, n := range numbers {
		total += v.log.SegmentBytes(n)
	}
	return total
}

func reopenWith(t *testing.T, v *Volume, o Options) *Volume {
	t.Helper()
	v = reopen(t, v, o)
	t.Cleanup(v.Abandon)
	return v
}

func TestDropFreesSharedSegments(t *testing.T) {
	v, _, o := faulty(t)
	o.SegmentBytes = 256 << 10
	v = reopenWith(t, v, o)
	interleave(t, v, 1000)
	before := bytesAfterClean(t, v)
	v.Drop(neighbour, nil)
	if freed := before - bytesAfterClean(t, v); freed < 750_000 {
		t.Errorf("dropping 1,000,000 bytes freed %d", freed)
	}
	o.Rebuild = true
	v = reopenWith(t, v, o)
	expectBatches(t, v, 1000)
	if streams, err := v.Streams(string(neighbour)); err != nil || len(streams) > 0 {
		t.Errorf("the rebuild restored %v: %v", streams, err)
	}
}

func TestFullVolumeReclaimsTrimmedRecordsThenRests(t *testing.T) {
	v, disk, o := faulty(t)
	o.SegmentBytes, o.Reserve = 256<<10, 64<<20
	v = reopenWith(t, v, o)
	interleave(t, v, 1000)
	v.Append(neighbour, []core.Entry{{Op: core.IndexTrim, Base: 1000}}, nil)
	v.Snapshot(neighbour, []byte("empty"), nil)
	before := bytesAfterClean(t, v)
	disk.Set(vfs.Faults{Free: 1 << 20})
	v.log.CheckSpace()
	if freed := before - bytesAfterClean(t, v); freed < 750_000 {
		t.Errorf("trimming 1,000,000 bytes freed %d", freed)
	}
	bytesAfterClean(t, v) // the segment that was active during the first pass
	bytesAfterClean(t, v)
	groups, _ := v.log.Groups()
	if err := v.MakeRoom(100_000); err != nil {
		t.Errorf("compaction was refused: %v", err)
	}
	if err := v.MakeRoom(8 << 20); !errors.Is(err, journal.ErrFull) {
		t.Errorf("compaction beyond the free space: %v", err)
	}
	if now, _ := v.log.Groups(); now != groups {
		t.Errorf("wrote %d groups with nothing to reclaim", now-groups)
	}
	expectBatches(t, v, 1000)
}

// limitedFS fails like a process with a low descriptor limit.
type limitedFS struct {
	vfs.FS
	left atomic.Int64
}

type limitedFile struct {
	vfs.File
	dir *limitedFS
}

func (d *limitedFS) Open(name string) (vfs.File, error)   { return d.count(d.FS.Open, name) }
func (d *limitedFS) Create(name string) (vfs.File, error) { return d.count(d.FS.Create, name) }

func (d *limitedFS) count(open func(string) (vfs.File, error), name string) (vfs.File, error) {
	if d.left.Add(-1) < 0 {
		return nil, errors.New("descriptor limit exceeded")
	}
	f, err := open(name)
	return limitedFile{f, d}, err
}

func (f limitedFile) Close() error {
	f.dir.left.Add(1)
	return f.File.Close()
}

func TestDescriptorUseDoesNotGrowWithSegments(t *testing.T) {
	v, disk, o := faulty(t)
	dir := &limitedFS{FS: disk}
	dir.left.Store(14)
	o.LogDir, o.Rebuild = dir, true
	v = reopenWith(t, v, o)
	interleave(t, v, 200)
	v = reopenWith(t, v, o)
	var readers sync.WaitGroup
	for range 32 {
		readers.Go(func() { expectBatches(t, v, 200) })
	}
	readers.Wait()
	if err := v.Close(); err != nil || dir.left.Load() != 14 {
		t.Errorf("%d descriptors leaked: %v", 14-dir.left.Load(), err)
	}
}

func TestDescriptorShortageDoesNotPoisonVolume(t *testing.T) {
	v, disk, _ := faulty(t)
	disk.Set(vfs.Faults{CreateAt: 1, Err: syscall.EMFILE})
	written := make(chan error, 20)
	for offset := range core.Offset(cap(written)) {
		v.Append(part, []core.Entry{journaltest.Batch(offset, offset, 4000)}, func(_ journal.Seq, err error) { written <- err })
	}
	for v.log.Waiting() == 0 && v.Err() == nil {
		runtime.Gosched()
	}
	disk.Set(vfs.Faults{})
	for range cap(written) {
		testenv.Must(t, <-written)
	}
	expectBatches(t, v, cap(written))
}

package log

import (
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/journal/vfs"
	"lockstep/testkit/testenv"
)

const spiedSegmentBytes = 512 << 10

// spiedLog is a log on real files. It notes what the log does with them, on the writer's goroutine or the test's.
type spiedLog struct {
	*Log
	t       *testing.T
	free    int64
	created int
	lastEnd int64 // of the last write
	evicted []extent
}

type spiedFile struct {
	vfs.File
	spy   *spiedLog
	dirty bool
}

type spiedFS struct {
	vfs.FS
	spy *spiedLog
}

func newSpiedLog(t *testing.T) *spiedLog {
	dir, err := vfs.NewReal(t.TempDir())
	testenv.Must(t, err)
	s := &spiedLog{t: t, free: 1 << 40}
	s.Log, _, err = Open(Options{Dir: spiedFS{dir, s}, Cluster: "here", Broker: 1, SegmentBytes: spiedSegmentBytes, Foreground: true})
	testenv.Must(t, err)
	t.Cleanup(s.Abandon)
	return s
}

func (d spiedFS) Free() (int64, error) { return d.spy.free, nil }

func (d spiedFS) Create(name string) (vfs.File, error) {
	d.spy.created++
	f, err := d.FS.Create(name)
	return &spiedFile{File: f, spy: d.spy}, err
}

func (d spiedFS) Open(name string) (vfs.File, error) {
	f, err := d.FS.Open(name)
	return &spiedFile{File: f, spy: d.spy}, err
}

func (f *spiedFile) WriteAt(buffers [][]byte, off int64) error {
	f.dirty, f.spy.lastEnd = true, off+int64(len(slices.Concat(buffers...)))
	return f.File.WriteAt(buffers, off)
}

func (f *spiedFile) Sync() error { f.dirty = false; return nil }

func (f *spiedFile) Evict(off, length int64) {
	if f.dirty {
		f.spy.t.Error("evicted before the sync")
	}
	f.spy.evicted = append(f.spy.evicted, extent{off, off + length})
}

func sized(bytes int, uncached bool) Record {
	return Record{Type: RecordEntry, Stream: "s", Entry: core.Entry{Payload: make([]byte, bytes)}, Uncached: uncached}
}

// group writes records together, and returns when the writer has finished with them.
func (s *spiedLog) group(records ...Record) []Record {
	testenv.Must(s.t, s.await(&Item{Records: records}))
	testenv.Must(s.t, s.await(&Item{chore: func(*writer) error { return nil }}))
	return records
}

// fillSegments begins n segments.
func (s *spiedLog) fillSegments(n int) {
	for range n {
		s.group(sized(spiedSegmentBytes*2/3, false))
	}
}

func (s *spiedLog) retireAll() {
	numbers, _ := s.Segments()
	for _, n := range numbers[:len(numbers)-1] {
		testenv.Must(s.t, s.Retire(n))
	}
}

func TestOnlyLargeUncachedFramesAreEvicted(t *testing.T) {
	s := newSpiedLog(t)
	r := s.group(sized(evictMin, true), sized(evictMin, true), sized(evictMin, false), sized(evictMin/2, true), sized(evictMin, true))
	end := func(i int) int64 { return r[i].Pos.Offset + int64(r[i].Pos.Length) }
	if want := []extent{{r[0].Pos.Offset, end(1)}, {r[4].Pos.Offset, end(4)}}; !slices.Equal(s.evicted, want) {
		t.Errorf("evicted %v, want %v", s.evicted, want)
	}
}

func TestWritesIntoARecycledSegmentEndWithAPage(t *testing.T) {
	s := newSpiedLog(t)
	s.fillSegments(2)
	s.retireAll()
	s.fillSegments(2)
	var written []Record
	for range 3 {
		written = append(written, s.group(sized(1000, false))...)
		if s.lastEnd%pageBytes != 0 {
			t.Errorf("a write ends at %d", s.lastEnd)
		}
	}
	for _, r := range written {
		_, err := s.Read(r.Pos)
		testenv.Must(t, err)
	}
}
